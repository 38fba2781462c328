#!/bin/sh
# Builds an earlier release from git's history, and prints _build/releases/COMMIT, which is a link
# to it. It prints nothing if this checkout lacks the commit. All checkouts share the build, which
# is in the user's cache.
#
#   build.sh [COMMIT]    The default is the last release in commits.txt.
set -eu
root=$(cd "$(dirname "$0")/../../.." && pwd)
commit=${1:-$(sed -n '$s/.* //p' "$root/test/compat/releases/commits.txt")}
link=$root/_build/releases/$commit
if ! git -C "$root" cat-file -e "$commit^{commit}" 2>/dev/null; then
  printf 'the upgrade from %s\tThis checkout lacks that commit: run "git fetch --unshallow".\n' \
    "$commit" >>"${SKIP_REPORT:-/dev/stderr}"
  exit
fi

build() {
  echo "Building $commit in $target, which takes some minutes the first time." >&2
  rm -rf "$target" && mkdir "$target" && cd "$target"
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
}

# Prints what the result depends on.
inputs() {
  git -C "$root" rev-parse "$commit^{tree}"
  "${CXX:-c++}" --version
  erl -version 2>&1
  cat "$root/test/compat/releases/build.sh"
}

cache=${XDG_CACHE_HOME:-$HOME/.cache}/supervisorring/releases
target=$cache/$commit-$(inputs | cksum | cut -d ' ' -f 1)
mkdir -p "$cache" "$root/_build/releases"
(
  flock 9
  [ -f "$target/built" ] || build 9>&-
  # Tests may be using the link.
  [ "$(readlink "$link")" = "$target" ] || { rm -rf "$link" && ln -s "$target" "$link"; }
) 9>"$target.lock"
echo "$link"
