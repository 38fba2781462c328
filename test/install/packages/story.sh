# What an administrator does with the packages. Run by run.sh, in the fresh Debian.
set -eux
export DEBIAN_FRONTEND=noninteractive
cd /debs
mkdir -p /run/systemd/system

status() {
  ringnode status --name cpp1@127.0.0.1
}
# How often the node has left its ring.
left() {
  grep -c 'left the ring' /run/ringnode.log
}

apt-get -qy --no-install-recommends install erlang-base ./*.deb
ls /usr/share/man/man1/ringnode.1.gz /usr/share/bash-completion/completions/ringnode \
  /usr/lib/cmake/supervisorring/supervisorringConfig.cmake \
  /usr/share/doc/supervisorring-doc/html/index.html
echo secret | install -o ringnode -m 600 /dev/stdin /var/lib/ringnode/.erlang.cookie
sed -i 's/^FLAGS=.*/FLAGS="--name cpp1@127.0.0.1"/' /etc/default/ringnode
epmd -daemon
systemctl start ringnode
status | grep 'members: 1 of 1 up'

# The next version restarts the node, and keeps what was configured.
dpkg-deb -R ringnode_*.deb next
sed -i 's/^Version: .*/Version: 99/' next/DEBIAN/control
dpkg-deb -b next next.deb
apt-get -qy install ./next.deb
[ "$(left)" = 1 ]
status | grep 'members: 1 of 1 up'

apt-get -qy remove ringnode
[ "$(left)" = 2 ]
grep cpp1 /etc/default/ringnode
apt-get -qy purge ringnode
[ ! -e /etc/default/ringnode ] && [ ! -e /var/lib/ringnode ]
