#!/bin/bash
# Runs workers.exs with the package, as a user who has a C++ compiler but neither Boost nor CMake.
# Its nodes stay within namespaces of its own. It needs `make static`.
#
#   workers.sh [TAG...]    leaves out the tests with these tags
set -euo pipefail
root=$(cd "$(dirname "$0")/../../.." && pwd)
dir=$(mktemp -d)
trap 'rm -rf "$dir"' EXIT
cd "$dir"

namespaces=(--net --mount --pid --fork --kill-child --mount-proc)
[ "$(id -u)" = 0 ] || namespaces+=(--map-root-user)
if ! why=$(unshare "${namespaces[@]}" true 2>&1); then
  printf 'C++ workers in the package\t%s\n' "$why" >>"${SKIP_REPORT:-/dev/stdout}"
  [ -z "${REQUIRE_TEST_TOOLS:-}" ]
  exit 77
fi

tar -xzf "$("$root/scripts/package" "${BUILD:-$root/_build/release}" "$dir")"
touch unpacked
# shellcheck disable=SC2016
env -i HOME="$dir" TMPDIR="$dir" PATH="$PATH:/usr/sbin" LANG=C.UTF-8 ERL_FLAGS="${ERL_FLAGS:-}" \
  ${LD_LIBRARY_PATH:+"LD_LIBRARY_PATH=$LD_LIBRARY_PATH"} MIX_OS_CONCURRENCY_LOCK=0 \
  unshare "${namespaces[@]}" sh -ec '
    ip link set lo up
    mount -t tmpfs none /usr/include/boost
    mount --bind /bin/false "$(command -v cmake)"
    elixir "$0" "$@"; exit' "$root/test/install/dependency/workers.exs" "$@"
