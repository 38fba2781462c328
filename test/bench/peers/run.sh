#!/bin/sh
# Compares this project with other distributed supervisors: the same children on three BEAM nodes
# of one machine. The libraries take turns in every round, and the result is a table of medians.
# Only figures of one run are comparable.
#
#   PEERS=DIR [EARLIER=DIR] [ROWS="..."] [ROUNDS=5] test/bench/peers/run.sh [LIBRARY...]
#
#   LIBRARY  ours, earlier, process_hub, horde, swarm or distributed_supervisor; the default is all
#   PEERS    DIR/ebin has a directory of compiled modules for each other library and each dependency
#   EARLIER  a second checkout of this project, which is measured as `earlier`
#   ROWS     groups of rows; the default is all:
#              starts   start rate, memory, lookups and calls
#              moves    duration of a failover, a join and a graceful stop
#              updates  lost updates and failed calls during a join and a graceful stop
#
# Build each checkout with `make erl` first. The figures of every round go to standard error.
set -eu
root=$(cd "$(dirname "$0")/../../.." && pwd)
PEERS=$(cd "${PEERS:?a directory with the other libraries, compiled}" && pwd)
[ -z "${EARLIER:-}" ] || EARLIER=$(cd "$EARLIER" && pwd)
[ $# -gt 0 ] || set -- ours ${EARLIER:+earlier} process_hub horde swarm distributed_supervisor

BENCH_DIR=$(mktemp -d)
export PEERS BENCH_DIR OURS="$root"
export ERL_EPMD_PORT="${ERL_EPMD_PORT:-4567}" ERL_EPMD_ADDRESS=127.0.0.1
epmd &
epmd_pid=$!
trap 'kill "$epmd_pid" 2>/dev/null || true; rm -rf "$BENCH_DIR"' EXIT
trap 'exit 130' INT TERM

elixirc -pa "$root/_build/default/lib/supervisorring/ebin" -pa "$PEERS/ebin/*" \
  -o "$BENCH_DIR/ebin" "$root/test/bench/peers/member.ex"
elixir --erl "-hidden -start_epmd false -kernel inet_dist_use_interface {127,0,0,1}" \
  --name bench@127.0.0.1 --cookie peers -pa "$BENCH_DIR/ebin" "$root/test/bench/peers/run.exs" "$@"
