#!/bin/sh
# Compiles what has changed and runs one of these commands. README.md lists the options.
#
#   run.sh chaos                    runs seeded random schedules
#   run.sh deploys                  takes the README's release through many deploys
#   run.sh upgrade                  runs a rolling upgrade from the last release, with each store
#   run.sh planted                  checks that a loss is reported when the run stalls or crashes
#   run.sh unit                     tests the checker and the schedules
#   run.sh show DIRECTORY [CHILD]   checks a kept run again, or prints the records of one child
set -eu

here=$(cd "$(dirname "$0")" && pwd)
root=$(cd "$here/../.." && pwd)
built=$(realpath "${BUILT:-$root}")
out=$root/_build/chaos
export CHAOS_OUT="$out" CHAOS_ISOLATE="$here/isolate.sh" LC_ALL=C.UTF-8
export CHAOS_POSTGRES="$root/test/postgres.sh"
export ERL_FLAGS="+sbwt none +sbwtdcpu none +sbwtdio none"
mkdir -p "$out"

digest() {
  cat "$@" | sha256sum | cut -c 1-12
}

# Prints the directory of the compiled modules.
compile_modules() {
  netns=$root/test/system/ct/support/netns.erl
  set -- "$here"/lib/*.ex "$here"/lib/*/*.ex
  target=$out/ebin-$(digest "$netns" "$@")
  if [ ! -d "$target" ]; then
    elixirc -pa "$built/_build/default/lib/supervisorring/ebin" -o "$target.$$" "$@" >&2 || exit
    erlc -o "$target.$$" "$netns" >&2 || exit
    mv "$target.$$" "$target"
  fi
  echo "$target"
}

# Prints the directory of the compiled stand-in for the legacy libraries.
compile_legacy() {
  export MIX_ENV=prod MIX_BUILD_PATH="$out/legacy"
  (cd "$root/test/system/legacy" && mix compile >&2) || exit
  echo "$out/legacy/lib/legacy/ebin"
}

# Prints the path of what it compiles from $1.cpp, whose name ends in $2. Further arguments go to
# the compiler.
compile() {
  source=$here/$1.cpp target=$out/$1-$2
  shift 2
  if [ ! -f "$target" ]; then
    # The cache takes only a command that does not link.
    "$root/scripts/cached" "${CXX:-g++}" -std=c++23 -Wall -Wextra "$@" -c "$source" \
      -o "$target.$$.o" || exit
    "${CXX:-g++}" "$@" "$target.$$.o" -o "$target.$$" || exit
    rm "$target.$$.o"
    mv "$target.$$" "$target"
  fi
  echo "$target"
}

# Prints the path of the C++ children of $2.cpp, compiled with the headers of the checkout $1.
compile_workers() {
  if [ ! -x "$1/priv/ringnode" ] || [ ! -d "$1/_build/default/lib/supervisorring/ebin" ]; then
    echo "$1 is not a built checkout: run 'make erl' there." >&2
    exit 2
  fi
  sources=$(digest "$here/$2.cpp" "$here"/*.h "$1"/cnode/include/supervisorring/*.h)
  compile "$2" "$sources.so" -fPIC -shared -I"$1/cnode/include"
}

# Runs a command of Chaos.CLI.
cli() {
  ebin=$(compile_modules)
  CHAOS_PRELOAD=$(compile machine "$(digest "$here/machine.cpp").so" -fPIC -shared)
  export CHAOS_PRELOAD
  elixir -pz "$ebin" -e 'Chaos.CLI.main(System.argv())' -- "$@"
}

# Runs the command $1 of Chaos.CLI with the C++ children of $2.cpp.
run_class() {
  workers=$(compile_workers "$built" "$2")
  cli "$1" "$built" "$workers"
}

upgrade_from() {
  workers=$(compile_workers "$built" ledger)
  earlier_workers=$(compile_workers "$1" ledger)
  echo "Upgrading from $1, with STORE=$STORE."
  cli upgrade "$built" "$workers" "$1" "$earlier_workers"
}

# Ends the script if the test $1 needs PostgreSQL, and that is missing.
require_store() {
  if [ "${STORE:-}" = postgres ] && ! why=$("$CHAOS_POSTGRES" --bin 2>&1); then
    echo "SKIPPED: $why"
    printf '%s with PostgreSQL\t%s\n' "$1" "$why" >>"${SKIP_REPORT:-/dev/null}"
    [ -n "${SKIP_REPORT:-}" ] && [ -z "${REQUIRE_TEST_TOOLS:-}" ]
    exit
  fi
}

require_client() {
  CHAOS_CLIENT=$(realpath -m "${BUILD:-$root/_build/release}/test/chaos_client")
  export CHAOS_CLIENT
  if [ ! -x "$CHAOS_CLIENT" ]; then
    echo "This class needs a C++ client: run 'make chaos-client'." >&2
    exit 2
  fi
}

# A far member needs a TUN device, which some containers lack. All members are near there.
require_tun() {
  [ "${FAR:-}" != 0 ] && [ ! -w /dev/net/tun ] || return 0
  printf 'chaos with far members\t/dev/net/tun is not writable.\n' >>"${SKIP_REPORT:-/dev/stderr}"
  [ -z "${REQUIRE_TEST_TOOLS:-}" ]
  export FAR=0
}

# Some systems let only root create namespaces. CTest reports the status 77 as a skipped test.
if [ "$(id -u)" != 0 ] && [ "${1:-}" != unit ] && [ "${1:-}" != show ] &&
  ! why=$(unshare --map-root-user --net --mount --pid --fork --mount-proc true 2>&1); then
  printf 'test/chaos\t%s\n' "$why" >>"${SKIP_REPORT:-/dev/stderr}"
  [ -z "${REQUIRE_TEST_TOOLS:-}" ]
  exit 77
fi

case ${1:-} in
  chaos)
    require_store chaos
    case ${CLASS:-} in
      supervisor)
        LEGACY_EBINS=${LEGACY_EBINS:-$(compile_legacy)}
        export LEGACY_EBINS
        run_class supervisor cell
        ;;
      newcomers) run_class newcomers counter ;;
      crashes | overload) run_class "$CLASS" crashes ;;
      *)
        require_client
        require_tun
        CHAOS_DELAY_LINE=$(compile delay_line "$(digest "$here/delay_line.cpp")")
        export CHAOS_DELAY_LINE
        run_class chaos ledger
        ;;
    esac
    ;;
  planted)
    require_client
    run_class planted ledger
    ;;
  deploys)
    for STORE in ${STORE:-embedded postgres}; do
      export STORE
      require_store deploys
      cli deploys "$built"
    done
    ;;
  upgrade)
    earlier=${EARLIER:-$("$root/test/compat/releases/build.sh")}
    [ -n "$earlier" ] || exit 0
    for STORE in ${STORE:-embedded postgres}; do
      export STORE
      require_store test-upgrade
      upgrade_from "$(realpath "$earlier")"
    done
    ;;
  unit)
    ebin=$(compile_modules)
    elixir -pz "$ebin" -r "$here/test/test_helper.exs" -r "$here/test/*_test.exs"
    ;;
  show) cli "$@" ;;
  *)
    echo "usage: $0 chaos | deploys | upgrade | planted | unit | show DIRECTORY [CHILD]" >&2
    exit 2
    ;;
esac
