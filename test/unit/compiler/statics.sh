#!/bin/bash
# Checks that a library of workers shares no static data of its own types with other libraries. The
# loader binds each "unique" symbol to its first definition, even across RTLD_LOCAL.
#
#   statics.sh COMPILER [FLAG...]
set -euo pipefail
here=$(dirname "$0")
library=$(mktemp)
trap 'rm -f "$library"' EXIT

# An optimiser would only remove such symbols.
"$@" -std=c++23 -Wall -Werror -fPIC -shared -I "$here/../../../cnode/include" "$here/statics.cc" \
  -o "$library"
symbols=$(nm --dynamic "$library")
grep -q OwnState <<<"$symbols"
! grep -E ' u .*[0-9]Own' <<<"$symbols" | c++filt
