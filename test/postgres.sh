#!/bin/sh
# Runs Debian's PostgreSQL server for a test, in the foreground. Killing this process kills all of
# the server's processes.
#
#   postgres.sh DIRECTORY PORT [ADDRESS]   creates the directory if it is missing
#   postgres.sh --bin                      prints where the programs are, or fails
#
# The database `postgres` belongs to the user `ring`, whose password is `sesame`.
set -eu

bin=$(find /usr/lib/postgresql -name initdb -printf '%h\n' 2>/dev/null | sort -V | tail -n 1)
if [ -z "$bin" ]; then
  echo "PostgreSQL is not installed; \`make test-tools\` installs it for \`make test\`." >&2
  exit 1
fi
[ "$1" != --bin ] || exec echo "$bin"

# The server refuses to run as root.
set -- "$1" "$2" "${3:-127.0.0.1}" "--user --map-user=1000 --map-group=1000"
if [ ! -d "$1" ]; then
  echo sesame >"$1.password"
  # shellcheck disable=SC2086
  unshare $4 "$bin/initdb" -D "$1" -U ring --pwfile "$1.password" -A scram-sha-256 \
    -E UTF8 --locale C --no-sync >/dev/null
  echo "host all all all scram-sha-256" >"$1/pg_hba.conf"
fi
# shellcheck disable=SC2086
exec unshare $4 --ipc --pid --fork --kill-child "$bin/postgres" -D "$1" -p "$2" -h "$3" \
  -c unix_socket_directories= -c dynamic_shared_memory_type=mmap
