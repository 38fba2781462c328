#!/bin/bash
# Checks that what each earlier release offered is still there: its C++ examples compile, and its
# headers, public Erlang exports, commands and flags exist. It takes them from git's history.
set -euo pipefail
cd "$(dirname "$0")/../.."
root=$PWD
build=${BUILD:-$root/_build/release}
dir=$(mktemp -d)
trap 'rm -rf "$dir"' EXIT

# Prints the first C++ example of the README, which is fenced or indented.
readme_example() {
  sed -n '/^ *#include <supervisorring/,/SUPERVISORRING_WORKERS/{p;/SUPERVISORRING_WORKERS/q}' \
    README.md
}

check_cpp() {
  local header
  for header in cnode/include/supervisorring/*.h; do
    [ -f "$root/$header" ] || { echo "$header is gone"; return 1; }
  done
  readme_example >readme.cpp
  grep -q SUPERVISORRING_WORKERS readme.cpp
  printf '%s\n' readme.cpp cnode/examples/{counter,embedded}.cpp |
    xargs -n 1 -P 2 "${CXX:-g++}" -std=c++20 -fsyntax-only -Wno-deprecated-declarations \
      -I "$root/cnode/include" -I "$build/cnode/include"
}

check_beam() {
  elixir -pa "$root/_build/default/lib/supervisorring/ebin" "$root/test/releases/beam.exs"
}

check_commands() {
  local word help=""
  while read -r word; do
    help+=$("$root/priv/ringnode" "$word" --help)
    grep -q "Usage: .*ringnode $word" <<<"$help" || { echo "ringnode $word is gone"; return 1; }
  done < <(grep -ozP 'add_subcommand\(\s*"\K[a-z]+' -rh cnode/cli | tr '\0' '\n')
  [ -n "$help" ]
  while read -r word; do
    grep -qE -- "^ *$word\\b" <<<"$help" || { echo "the flag $word is gone"; return 1; }
  done < <(grep -ozP 'add_(option|flag)\(\s*"\K--[a-z-]+' -rh cnode/cli | tr '\0' '\n')
}

for release in bc717d0 38723a3 6ea0628; do
  if ! git -C "$root" cat-file -e "$release^{commit}" 2>/dev/null; then
    printf 'test-releases\tThis checkout lacks commit %s.\n' "$release" \
      >>"${SKIP_REPORT:-/dev/stdout}"
    continue
  fi
  mkdir "$dir/$release"
  cd "$dir/$release"
  git -C "$root" archive "$release" README.md cnode erl | tar -x
  check_cpp
  check_beam
  check_commands
  echo "$release: its examples compile, and its exports, commands and flags exist"
done
