#!/bin/sh
# Compiles what has changed and runs one of these commands. README.md lists the options.
#
#   run.sh chaos                    runs seeded random schedules
#   run.sh upgrade                  runs a rolling upgrade from the earlier release
#   run.sh earlier                  only builds that release
#   run.sh unit                     tests the checker and the schedules
#   run.sh show DIRECTORY [CHILD]   checks a kept run again, or prints the records of one child
set -eu

earlier_commit=38723a3
here=$(cd "$(dirname "$0")" && pwd)
root=$(cd "$here/../.." && pwd)
out=$root/_build/chaos
export CHAOS_OUT="$out" CHAOS_ISOLATE="$here/isolate.sh" LC_ALL=C.UTF-8
export CHAOS_POSTGRES="$root/test/postgres.sh"
export ERL_FLAGS="+sbwt none +sbwtdcpu none +sbwtdio none"
mkdir -p "$out"

digest() {
  cat "$@" | sha256sum | cut -c 1-12
}

# Prints the directory of the compiled Elixir modules.
compile_modules() {
  set -- "$here"/lib/*.ex "$here"/lib/*/*.ex
  target=$out/ebin-$(digest "$@")
  if [ ! -d "$target" ]; then
    elixirc -o "$target.$$" "$@" >&2 || exit
    mv "$target.$$" "$target"
  fi
  echo "$target"
}

# Prints the path of the C++ child, compiled with the headers of the checkout $1.
compile_workers() {
  if [ ! -x "$1/priv/ringnode" ] || [ ! -d "$1/_build/default/lib/supervisorring/ebin" ]; then
    echo "$1 is not a built checkout: run 'make erl' there." >&2
    exit 2
  fi
  target=$out/ledger-$(digest "$here/ledger.cpp" "$1"/cnode/include/supervisorring/*.h).so
  if [ ! -f "$target" ]; then
    "${CXX:-g++}" -std=c++20 -Wall -Wextra -fPIC -shared -I"$1/cnode/include" \
      "$here/ledger.cpp" -o "$target.$$" || exit
    mv "$target.$$" "$target"
  fi
  echo "$target"
}

# Builds the earlier release in $1, unless that was done before.
build_earlier() {
  [ ! -f "$1/built" ] || return 0
  if ! git -C "$root" cat-file -e "$earlier_commit^{commit}" 2>/dev/null; then
    echo "SKIPPED: the upgrade test needs commit $earlier_commit, which this checkout lacks."
    echo "Run 'git fetch --unshallow', or set EARLIER to a built checkout of that commit."
    printf 'test-upgrade\tThis checkout lacks commit %s.\n' "$earlier_commit" \
      >>"${SKIP_REPORT:-/dev/null}"
    exit 0
  fi
  echo "Building $earlier_commit in $1, which takes some minutes the first time."
  mkdir -p "$1"
  git -C "$root" archive "$earlier_commit" | tar -x -C "$1"
  # Variables that are meant for this tree's build must not reach that one. It is not optimised,
  # which halves the time.
  if ! (cd "$1" && unset MAKEFLAGS BUILD SUPERVISORRING_NO_BUILD SUPERVISORRING_RINGNODE &&
    cmake --preset release -DCMAKE_BUILD_TYPE=None -DSUPERVISORRING_TESTS=OFF &&
    make erl) >"$1/build.log" 2>&1; then
    cat "$1/build.log" >&2
    exit 2
  fi
  touch "$1/built"
}

built=$(realpath "${BUILT:-$root}")
case ${1:-} in
  chaos)
    if [ "${STORE:-}" = postgres ] && ! why=$("$CHAOS_POSTGRES" --bin 2>&1); then
      echo "SKIPPED: $why"
      printf 'chaos with PostgreSQL\t%s\n' "$why" >>"${SKIP_REPORT:-/dev/null}"
      [ -n "${SKIP_REPORT:-}" ] && [ -z "${REQUIRE_TEST_TOOLS:-}" ]
      exit
    fi
    workers=$(compile_workers "$built")
    set -- chaos "$built" "$workers"
    ;;
  upgrade)
    earlier=$(realpath "${EARLIER:-$out/release-$earlier_commit}")
    [ -n "${EARLIER:-}" ] || build_earlier "$earlier"
    workers=$(compile_workers "$built")
    earlier_workers=$(compile_workers "$earlier")
    set -- upgrade "$built" "$workers" "$earlier" "$earlier_workers"
    ;;
  earlier)
    [ -n "${EARLIER:-}" ] || build_earlier "$out/release-$earlier_commit"
    exit
    ;;
  unit | show) ;;
  *)
    echo "usage: $0 chaos | upgrade | earlier | unit | show DIRECTORY [CHILD]" >&2
    exit 2
    ;;
esac

ebin=$(compile_modules)
if [ "$1" = unit ]; then
  exec elixir -pz "$ebin" -r "$here/test/test_helper.exs" -r "$here/test/*_test.exs"
fi
exec elixir -pz "$ebin" -e 'Chaos.CLI.main(System.argv())' -- "$@"
