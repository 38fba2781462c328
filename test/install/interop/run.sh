#!/bin/sh
# `make test` of the committed tree on other releases of Debian. Then rings of members on several.
#
#   test/install/interop/run.sh [RELEASE...]    The default is forky.
#
# Each release is a folder in $SYSTEMS, kept for the next run; delete it to get newer packages.
# What runs there has processes, mounts and a network of its own, which end with it. Needs root.
set -eu
cd "$(dirname "$0")/../../.."
root=$(pwd)
systems=${SYSTEMS:-/var/cache/supervisorring}
logs="$root/_build/interop"
[ $# -gt 0 ] || set -- forky

# What somebody has who has cloned the repository: a small Debian with git and make.
install_release() {
  [ ! -d "$systems/$1" ] || return 0
  echo "$1: installing Debian in $systems/$1"
  rm -rf "$systems/$1.new"
  unshare --mount debootstrap --variant=minbase --include=git,make "$1" "$systems/$1.new" \
    http://deb.debian.org/debian /usr/share/debootstrap/scripts/sid >"$logs/$1.log"
  cp /etc/hosts "$systems/$1.new/etc/"
  # A mirror that has stopped is good enough.
  echo 'Acquire::Check-Valid-Until "false";' >"$systems/$1.new/etc/apt/apt.conf.d/mirror"
  mv "$systems/$1.new" "$systems/$1"
}

# Runs a command in the release's clone, which has the path of this one. `ip netns` wants / to be a
# mount.
on() {
  release=$1
  shift
  env -i HOME=/root LANG=C.UTF-8 PATH=/usr/sbin:/usr/bin:/sbin:/bin \
    unshare --mount sh -euc 'mount --bind "$0" "$0"
      exec unshare --pid --fork --kill-child --mount-proc --root="$0" --wd="$@"' \
    "$systems/$release" "$root" "$@"
}

# What a run has built there, the next one builds on.
test_release() {
  clone="$systems/$1$root"
  git init -q "$clone"
  git -C "$clone" fetch -q "$root" HEAD
  git -C "$clone" reset -q --hard FETCH_HEAD
  on "$1" scripts/setup debootstrap doxygen doxygen-awesome-css
  on "$1" test/install/packages/run.sh
  echo "$1: make test-all, which takes half an hour or more; see $logs/$1.log"
  on "$1" unshare --net sh -c 'ip link set lo up && nice make -k test-all' >"$logs/$1.log" 2>&1
}

# The releases see this machine's compiled suites, since a function runs only where the module is
# the same, and its data directories, as after an upgrade.
mix_releases() {
  rebar3 ct --compile_only >/dev/null
  for each in "$@"; do on "$each" rebar3 ct --compile_only >/dev/null; done
  RELEASES=$(printf "$systems/%s " "$@") unshare --mount --net --pid --fork --kill-child \
    --mount-proc sh -euc '
      ip link set lo up
      suites="$PWD/_build/test/lib/supervisorring/test"
      for release in $RELEASES; do
        for dir in "$suites" "$PWD/_build/test/logs"; do
          mkdir -p "$dir" "$release$dir"
          mount --bind "$dir" "$release$dir"
        done
      done
      ERL_FLAGS="-pa $suites/system/ct $suites/install/interop" \
        rebar3 ct --suite test/install/interop/releases_SUITE'
}

# What ctest, Common Test, ExUnit and the projects that depend on this one say in a log.
count_tests() {
  awk '/ tests failed out of /                { all += $NF; failed += $4 }
       /^(All|Failed|Skipped|Passed) [0-9]/   { for (i = 1; i < NF; i++) ct[$i] = $(i + 1) }
       /^[0-9]+ tests?, [0-9]+ failures?/     { all += $1; failed += $3 }
       /^Result: [0-9/]+ passed/              { n = split($2, of, "/"); all += of[n] + $4
                                                failed += of[n] - of[1] + $4 }
       /^[a-z_]+: works /                     { all++ }
       /^failed: /                            { all++; failed++ }
       END { failed += ct["Failed"]
             print all + ct["All"] + ct["Passed"] + ct["Failed"] " tests, " failed " failed" \
               (ct["Skipped"] ? ", " ct["Skipped"] " skipped" : "") }' "$1"
}

row() {
  printf '%-8s  %-7s  %-7s  %-7s  %-25s  %s\n' "$@"
}

scripts/setup debootstrap
mkdir -p "$systems" "$logs"
failed=0
: >"$logs/table"
for release in "$@"; do
  install_release "$release"
  test_release "$release" || failed=1
  row "$release" "$(on "$release" sh -c 'cat /usr/lib/erlang/releases/*/OTP_VERSION')" \
    "$(on "$release" elixir --short-version)" "$(on "$release" g++ -dumpfullversion)" \
    "$(count_tests "$logs/$release.log")" "$(date +%F)" >>"$logs/table"
done
mix_releases "$@" >"$logs/ring.log" 2>&1 || failed=1
row "ring" "" "" "" "$(count_tests "$logs/ring.log")" "$(date +%F)" >>"$logs/table"
row release OTP Elixir g++ result date
cat "$logs/table"
exit $failed
