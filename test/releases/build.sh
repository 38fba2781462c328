#!/bin/sh
# Builds an earlier release from git's history in _build/releases/COMMIT, unless that was done
# before, and prints that directory. It prints nothing if this checkout lacks the commit.
#
#   build.sh [COMMIT]    The default is the last release in commits.txt.
set -eu
root=$(cd "$(dirname "$0")/../.." && pwd)
commit=${1:-$(sed -n '$s/.* //p' "$root/test/releases/commits.txt")}
target=$root/_build/releases/$commit
[ ! -f "$target/built" ] || exec echo "$target"
if ! git -C "$root" cat-file -e "$commit^{commit}" 2>/dev/null; then
  printf 'the upgrade from %s\tThis checkout lacks that commit: run "git fetch --unshallow".\n' \
    "$commit" >>"${SKIP_REPORT:-/dev/stderr}"
  exit
fi

echo "Building $commit in $target, which takes some minutes the first time." >&2
mkdir -p "$target"
cd "$target"
git -C "$root" archive "$commit" | tar -x
# Variables that are meant for this tree's build must not reach it.
unset MAKEFLAGS BUILD SUPERVISORRING_NO_BUILD SUPERVISORRING_RINGNODE
# Light optimisation is enough for the tests' load. The hook of rebar3 would also make `priv`, but
# in a new session, which loses the priority of .ci/in-background.
{
  cmake --preset release -DCMAKE_BUILD_TYPE=None -DCMAKE_CXX_FLAGS='-Og -w' \
    -DSUPERVISORRING_TESTS=OFF && make priv && make erl
} >build.log 2>&1 || { cat build.log >&2; exit 2; }
touch built
echo "$target"
