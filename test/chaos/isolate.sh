#!/bin/sh
# Runs the plan in the current directory with the modules in $1, for at most $2 seconds. The run has
# its own network, mount and PID namespaces, so it reaches nothing else and none of its processes
# outlives the driver.
set -eu

user=
[ "$(id -u)" = 0 ] || user=--map-root-user
export HOME="$PWD" PATH="$PATH:/usr/sbin:/sbin"
unset ERL_EPMD_ADDRESS ERL_EPMD_PORT RELEASE_COOKIE SUPERVISORRING_STORE
(umask 077 && echo chaos >.erlang.cookie)

# The shell stays as process 1, where it reaps the port programs of killed members.
exec timeout --signal KILL "$2" \
  unshare ${user:+"$user"} --net --mount --pid --fork --kill-child --mount-proc \
  sh -c 'ip link set lo up && "$@"; exit' sh \
  elixir --erl "+S 1 -name driver@127.0.0.1 -dist_listen false -start_epmd false" \
  -pz "$1" -e 'Chaos.Driver.main()'
