#!/bin/sh
# The benchmarks, side by side in one run.
#
#   test/bench/run.sh BUILD_DIRECTORY [ROW...]      default: all; make bench ROWS="saves idle"
#
# The rows: native, and those of $beam_rows.
# BENCH_UPDATES: the updates of `growth`, a million unless it is given.
# bench_quorum.erl lists the options of its rows, such as EARLIER and BENCH_ROUNDS.
# bench_distance.erl lists the parts of `distance`, from which BENCH_PARTS selects.
set -eu
[ -z "${EARLIER:-}" ] || EARLIER=$(cd "$EARLIER" && pwd)
# test/releases/build.sh optimises little, which would flatter this release.
if grep -qs '^CMAKE_BUILD_TYPE:STRING=None' "${EARLIER:-}/_build/release/CMakeCache.txt"; then
  echo "$EARLIER is not optimised. Run 'make erl' in a new checkout of that release." >&2
  exit 2
fi
build=$(cd "$1" && pwd)
shift
rows="$*"
beam_rows="calls actor_reads actor_saves pooler database growth checkpoints"
beam_rows="$beam_rows handlers saves synced megabyte moves bystander fill"
beam_rows="$beam_rows rewritten transfers idle timers pending isolation"
beam_rows="$beam_rows first receipts undue supervisors waiting thirty children distance"
wanted() { [ -z "$rows" ] || case " $rows " in *" $1 "*) ;; *) return 1 ;; esac; }
cd "$(dirname "$0")"
dir=$(mktemp -d)
epmd_pid=""
cleanup() {
  [ -z "$epmd_pid" ] || kill "$epmd_pid" 2>/dev/null || true
  rm -rf "$dir"
}
trap cleanup EXIT

# An epmd of its own, so that nothing else on the machine is touched.
export ERL_EPMD_PORT=${BENCH_EPMD_PORT:-24369}
epmd=$(command -v epmd || ls /usr/lib/erlang/erts-*/bin/epmd | head -n 1)
"$epmd" -address 127.0.0.1 >/dev/null 2>&1 &
epmd_pid=$!

umask 077
head -c 24 /dev/urandom | od -An -tx1 | tr -d ' \n' >"$dir/cookie"
mkdir "$dir/ebin"
erlc -W0 -o "$dir/ebin" bench*.erl ../ct/support/slow_wire.erl ../../erl/*/*.erl

! wanted distance ||
  "${CXX:-g++}" -std=c++20 -Wall -Wextra -fPIC -shared slow_sync.cpp -o "$dir/slow_sync.so"

export BENCH_SLOW_SYNC="$dir/slow_sync.so"
export BENCH_DIR="$dir" BENCH_EBIN="$dir/ebin"
export BENCH_RINGNODE="$build/cnode/program/cli/ringnode" BENCH_WORKERS="$build/cnode/examples/libcounter.so"
export BENCH_ACTORS="$build/test/bench/bench_actors"
export BENCH_APPLICATION="$PWD/../../erl/supervisorring.app.src" BENCH_ROWS="$rows"

echo "load of the machine: $(cut -d' ' -f1-3 /proc/loadavg) on $(nproc) processors; only figures of one run compare"
echo
if wanted native; then
  echo "== one node, its native children in C++"
  "$build/test/bench/bench_supervision" bench_supervision@127.0.0.1 "$dir/cookie" 100000 2>"$dir/bench_supervision.log" ||
    { tail -n 5 "$dir/bench_supervision.log" >&2; exit 1; }
  echo
fi
# The rows above need no BEAM.
for row in $beam_rows; do
  ! wanted "$row" || break
done
wanted "$row" || exit 0
echo "== with BEAMs (OTP $(erl -noshell -eval 'io:format("~s", [erlang:system_info(otp_release)]), halt().'))"
# Members are killed one by one: no other connection is to go for that.
erl -noshell -kernel prevent_overlapping_partitions false -pa "$dir/ebin" -s bench main
