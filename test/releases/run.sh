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

# Release 0.8 and later ones have a table of their commands.
commands_in() {
  if [ -f "$1/commands/table.h" ]; then
    grep -oP '^ *\{"\K[a-z]+' "$1/commands/table.h"
  else
    grep -ozP 'add_subcommand\(\s*"\K[a-z]+' -rh "$1" | tr '\0' '\n'
  fi
}

check_commands() {
  local word help="" cli
  cli=$(find cnode -type d -name cli)
  while read -r word; do
    help+=$("$root/priv/ringnode" "$word" --help)
    grep -q "Usage: .*ringnode $word" <<<"$help" || { echo "ringnode $word is gone"; return 1; }
  done < <(commands_in "$cli")
  [ -n "$help" ]
  while read -r word; do
    grep -qE -- "^ *$word\\b" <<<"$help" || { echo "the flag $word is gone"; return 1; }
  done < <(grep -ozP 'add_(option|flag)\(\s*"\K--[a-z-]+' -rh "$cli" | tr '\0' '\n')
}

# The earlier releases all had the CMake version 0.1.0, which their users may ask for.
check_cmake() {
  mkdir "$dir/cmake"
  cmake --install "$build" --prefix "$dir/installed" >/dev/null
  printf '%s\n' 'cmake_minimum_required(VERSION 3.25)' 'project(user CXX)' \
    'find_package(supervisorring 0.1 REQUIRED)' >"$dir/cmake/CMakeLists.txt"
  cmake -S "$dir/cmake" -B "$dir/cmake/build" -DCMAKE_PREFIX_PATH="$dir/installed" >/dev/null
  echo "find_package(supervisorring 0.1) finds this release"
}

check_cmake
while read -r -u 3 release commit; do
  if ! git -C "$root" cat-file -e "$commit^{commit}" 2>/dev/null; then
    printf 'test-releases\tThe history of this checkout lacks release %s.\n' "$release" \
      >>"${SKIP_REPORT:-/dev/stdout}"
    continue
  fi
  mkdir "$dir/$release"
  cd "$dir/$release"
  git -C "$root" archive "$commit" README.md cnode erl | tar -x
  check_cpp
  check_beam
  check_commands
  echo "$release: its examples compile, and its exports, commands and flags exist"
done 3<test/releases/commits.txt
