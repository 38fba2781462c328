#!/bin/sh
# Runs Debian's PostgreSQL server or PgBouncer for a test, in the foreground. Killing this process
# kills all of the server's processes. POSTGRES_BIN names the programs of another PostgreSQL.
#
#   postgres.sh DIRECTORY PORT [ADDRESS]                     creates the directory if it is missing
#   postgres.sh --standby PRIMARY DIRECTORY PORT [ADDRESS]   follows the server on the port PRIMARY
#   postgres.sh --pooler SERVER DIRECTORY PORT [ADDRESS]     pools its transactions
#   postgres.sh --bin                                        prints where the programs are, or fails
#
# The database `postgres` belongs to the user `ring`, whose password is `sesame`.
set -eu

bin=$(find "${POSTGRES_BIN:-/usr/lib/postgresql}" -name initdb -printf '%h\n' 2>/dev/null |
  sort -V | tail -n 1)
pooler=/usr/sbin/pgbouncer
if [ -z "$bin" ] || [ ! -x "$pooler" ]; then
  echo "PostgreSQL or PgBouncer is not installed; \`make test-tools\` installs them." >&2
  exit 1
fi
role=--primary
case $1 in
  --bin) exec echo "$bin" ;;
  --standby | --pooler) role=$1 upstream=$2 && shift 2 ;;
esac
directory=$1 port=$2 address=${3:-127.0.0.1}

# Both programs refuse to run as root.
set -- unshare --user --map-user=1000 --map-group=1000

if [ "$role" = --pooler ]; then
  mkdir -p "$directory"
  echo '"ring" "sesame"' >"$directory/users"
  # With round robin, consecutive transactions of a client get different connections.
  cat >"$directory/ini" <<END
[databases]
postgres = host=127.0.0.1 port=$upstream
[pgbouncer]
listen_addr = $address
listen_port = $port
unix_socket_dir =
auth_type = scram-sha-256
auth_file = $directory/users
pool_mode = transaction
server_round_robin = 1
server_login_retry = 1
END
  exec "$@" "$pooler" "$directory/ini"
fi

if [ ! -d "$directory" ] && [ "$role" = --standby ]; then
  "$@" "$bin/pg_basebackup" -d "postgres://ring:sesame@127.0.0.1:$upstream" -D "$directory" \
    --write-recovery-conf --checkpoint fast --no-sync
elif [ ! -d "$directory" ]; then
  echo sesame >"$directory.password"
  "$@" "$bin/initdb" -D "$directory" -U ring --pwfile "$directory.password" -A scram-sha-256 \
    -E UTF8 --locale C --no-sync >/dev/null
  echo "host all,replication all all scram-sha-256" >"$directory/pg_hba.conf"
fi
exec "$@" --ipc --pid --fork --kill-child "$bin/postgres" -D "$directory" -p "$port" \
  -h "$address" -c unix_socket_directories= -c dynamic_shared_memory_type=mmap
