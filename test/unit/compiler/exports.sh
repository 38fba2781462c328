#!/bin/bash
# Checks that ringnode exports what the public headers declare, and nothing of other libraries.
#
#   exports.sh RINGNODE
set -euo pipefail
export LC_ALL=C
include=$(dirname "$0")/../../../cnode/include
# The headers only mention these names, or use them for something else.
internal='Awaited|ChildStrand|Node|RingMember|ClientNode|ResponseState|write_term'
internal+='|bootstrap|epmd_port|handoff|key_term|later_fields|leave|place|remove|restore|run'
internal+='|common|server|store'

symbols() { nm --demangle --defined-only "$@" | sed -nE 's/^\w+ [TWVu] //p' | sort -u; }
words=$(find "$include" -name '*.h' -exec sed 's|//.*||' {} + | grep -oE '\w+' | sort -u)
missing=$(comm -23 <(nm --demangle "$1" | sed -nE 's/^\w+ T //p' | sort -u) <(symbols -D "$1") |
  sed -nE 's/^supervisorring::(detail::)?(\w+).*/\2/p' | sort -u | grep -Fx "$words" |
  grep -vxE "$internal" || true)
[ -z "$missing" ] || { echo "exports.cmake lacks: $missing"; exit 1; }

foreign='boost|spdlog|fmt::|nlohmann|CLI::|sqlite3_|^ei_|XXH|supervisorring::Driver'
symbols -D "$1" | grep -c '^supervisorring::Term::'
! symbols -D "$1" | grep -E "$foreign"
