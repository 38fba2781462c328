#!/bin/bash
# Compiles the Common Test suites, and runs all or those that are named, three at a time. suite.sh
# says how to name a group or a case.
set -euo pipefail
cd "$(dirname "$0")/../../.."
rebar3 compile
test/system/ct/compile.sh
[ $# -gt 0 ] || set -- test/{system/ct/*,chaos/soak}/*_SUITE.erl
basename -a -s .erl "$@" | xargs -P "${SUITES_AT_ONCE:-3}" -n 1 test/system/ct/suite.sh |
  sed -u '/^running /d'
