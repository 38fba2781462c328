#!/bin/sh
# The packages of a release in a fresh Debian: installed, started as the unit says, upgraded and
# removed. story.sh has the steps.
#
#   test/install/packages/run.sh [FOLDER]   where `make release` has put them; else this only makes
#                                           the fresh Debian, for a run without the network
#
# The fresh Debian is a folder in $SYSTEMS, kept for the next run; what happens there is forgotten.
# Needs root. systemd does not run in a folder, so its part is played by ./systemctl.
set -eu
here=$(cd "$(dirname "$0")" && pwd)
release=$(cd "${1:-.}" && pwd)
suite=$(sed -n 's/^VERSION_CODENAME=//p' /etc/os-release)
fresh="${SYSTEMS:-/var/cache/supervisorring}/fresh-$suite"
# What apt will want from the network, which the test does not have.
needs="erlang-base libsqlite3-dev libssl-dev"

report() {
  printf '%s\tSkipped: %s\n' "$1" "$2" >>"${SKIP_REPORT:-/dev/null}"
}
skip() {
  report test/install/packages "$*"
  echo "packages: skipped, $*"
  exit 0
}
grep -q '^ID=debian' /etc/os-release || skip "this is no Debian"
[ "$(id -u)" = 0 ] || skip "only root can install them"
"$here/../../../scripts/setup" debootstrap
command -v debootstrap >/dev/null || skip "there is no debootstrap"

start=$(date +%s)
dir=$(mktemp -d)
trap 'rm -rf "$dir"' EXIT

step() {
  "$@" >"$dir/log" 2>&1 || { cat "$dir/log"; echo "failed: packages: $1"; exit 1; }
}

install_debian() {
  # shellcheck disable=SC2086
  mkdir -p "$(dirname "$fresh")" && rm -rf "$fresh.new" &&
    unshare --mount debootstrap --variant=minbase "$suite" "$fresh.new" \
      http://deb.debian.org/debian &&
    cp /etc/hosts "$fresh.new/etc/" &&
    unshare --mount chroot "$fresh.new" \
      apt-get -qy --no-install-recommends --download-only install $needs &&
    echo "$needs" >"$fresh.new/needs" && rm -rf "$fresh" && mv "$fresh.new" "$fresh"
}

# By this machine's systemd, if there is one. The program is not installed here.
verify_unit() {
  command -v systemd-analyze >/dev/null ||
    { report "test/install/packages: the unit file" "systemd-analyze is not installed"; return 0; }
  dpkg-deb -x "$release"/ringnode_*.deb "$dir/files"
  unit="$dir/files/usr/lib/systemd/system/ringnode.service"
  sed -i "s|^ExecStart=|&$dir/files|" "$unit"
  systemd-analyze verify --man=no "$unit"
}

tell_story() {
  unshare --mount --net --pid --fork --kill-child sh -euc '
    mount -t tmpfs tmpfs "$1"
    mkdir "$1/changes" "$1/work" "$1/system"
    mount -t overlay overlay "$1/system" -o "lowerdir=$2,upperdir=$1/changes,workdir=$1/work"
    mkdir "$1/system/debs"
    cp "$3"/*.deb "$4/story.sh" "$1/system/debs"
    cp "$4/systemctl" "$1/system/usr/bin"
    mount -t proc proc "$1/system/proc"
    ip link set lo up
    exec env -i LANG=C.UTF-8 PATH=/usr/sbin:/usr/bin:/sbin:/bin \
      chroot "$1/system" sh /debs/story.sh' sh "$dir/debian" "$fresh" "$release" "$here"
}

mkdir "$dir/debian"
[ "$(cat "$fresh/needs" 2>/dev/null)" = "$needs" ] || install_debian >"$dir/log" 2>&1 ||
  skip "no fresh Debian could be made: $(tail -n 1 "$dir/log")"
[ $# -gt 0 ] || exit 0
step verify_unit
step tell_story
echo "packages: works ($(($(date +%s) - start)) s)"
