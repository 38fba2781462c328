#!/bin/bash
# Checks what a compiler says about the mistakes in fields.txt and errors.txt.
#
#   diagnostics.sh COMPILER [FLAG...]
set -euo pipefail
export LC_ALL=C
here=$(cd "$(dirname "$0")" && pwd)
include=$here/../../../cnode/include
compile=("$1" -std=c++23 "${@:2}")
if ! command -v "$1" >/dev/null; then
  printf 'compiler diagnostics\t%s is not installed\n' "$1" >>"${SKIP_REPORT:-/dev/stderr}"
  exit 77
fi
dir=$(mktemp -d)
trap 'rm -rf "$dir"' EXIT
cd "$dir"

fail() {
  cat said
  echo "FAILED: $1"
  exit 1
}

# An installed header is a system header, in which a compiler suppresses warnings.
sed -nE 'h; s,^(SR_\w+)\((\w+).*// (omits|uncounted).*,\3 \1 \2,p
  g; s,^SR_\w+\((\w+).* ambiguous$,ambiguous \1,p' "$here/fields.txt" | sort >expected
for flag in -I -isystem; do
  "${compile[@]}" -Wall -Wextra -Wpedantic -Wshadow -Wconversion -Werror "$flag" "$include" \
    -fsyntax-only -x c++ "$here/fields.txt" 2>said && fail "fields.txt compiles with $flag"
  sed -nE '/(error|warning): /{
    s/.*error: .*(SR_\w+) does not list every field of (\w+).*/omits \1 \2/
    s/.*error: .*(SR_\w+) cannot count the fields of (\w+).*/uncounted \1 \2/
    s/.*warning: .*optional in (\w+) has different values.*/ambiguous \1/;p}' said | sort |
    diff expected - || fail "fields.txt has other diagnostics with $flag"
done

printf '#include <supervisorring/%s.h>\n' durable expected >prelude.h
echo 'using namespace supervisorring;' >>prelude.h
"${compile[@]}" -isystem "$include" -x c++-header prelude.h -o prelude.h.gch
awk '/^== / { file = "line" NR ".cpp"; sub(/^==/, "//") } file { print >file }' "$here/errors.txt"
for program in line*.cpp; do
  remedy=$(sed -n '1s|^// ||p' "$program")
  if "${compile[@]}" -isystem "$include" -include prelude.h -Wfatal-errors -fsyntax-only \
    "$program" 2>said; then
    fail "$program of errors.txt compiles"
  fi
  # An error of clang can have several lines, which end at the quoted source.
  [[ $(sed -n '/error: /,${/^ *[0-9]* |/q;p}' said) = *"$remedy"* ]] ||
    fail "the first error for $program of errors.txt lacks: $remedy"
done
