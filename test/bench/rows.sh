# Sourced by run.sh and smoke.sh, with their arguments: BUILD_DIRECTORY [ROW...]. It compiles the
# benchmarks into a temporary directory, starts an epmd, and defines the functions that run rows.
# shellcheck shell=sh
build=$(cd "$1" && pwd)
shift

beam_rows="calls cnode actor_reads actor_saves pooler database growth checkpoints rows"
beam_rows="$beam_rows beside small cpp_state cpp_saves faults handlers saves synced megabyte moves"
beam_rows="$beam_rows bystander fill rewritten transfers idle timers pending isolation starts"
beam_rows="$beam_rows defaults lease first receipts undue supervisors waiting thirty children"
beam_rows="$beam_rows import casts variants replies maps due bulk"
beam_rows="$beam_rows distance"
rows=${*:-native $beam_rows}
wanted() { case " $rows " in *" $1 "*) ;; *) return 1 ;; esac; }

for row in $rows; do
  case " native $beam_rows " in
    *" $row "*) ;;
    *) echo "There is no row $row. The rows are: native $beam_rows" >&2 && exit 2 ;;
  esac
done

cd "$(dirname "$0")" || exit
dir=$(mktemp -d)
epmd_pid=""
cleanup() {
  [ -z "$epmd_pid" ] || kill "$epmd_pid" 2>/dev/null || true
  rm -rf "$dir"
}
trap cleanup EXIT

# The benchmarks have an epmd of their own, so that they touch nothing else on the machine.
export ERL_EPMD_PORT="${BENCH_EPMD_PORT:-24369}"
epmd=$(command -v epmd || find /usr/lib/erlang -name epmd | head -n 1)
"$epmd" -address 127.0.0.1 >/dev/null 2>&1 &
epmd_pid=$!

umask 077
head -c 24 /dev/urandom | od -An -tx1 | tr -d ' \n' >"$dir/cookie"
mkdir "$dir/ebin"
printf '%s\n' bench*.erl ../system/ct/support/slow_wire.erl ../../erl/*/*.erl |
  xargs -P "$(nproc)" -n 32 erlc -W0 -o "$dir/ebin"
if wanted distance; then
  "${CXX:-g++}" -std=c++23 -Wall -Wextra -fPIC -shared slow_sync.cpp -o "$dir/slow_sync.so"
fi

# A release loads only workers that were compiled with its own headers. The flags are CMake's.
if [ -n "${EARLIER:-}" ] &&
  { wanted beside || wanted small || wanted cpp_state || wanted cpp_saves; }; then
  ../../scripts/cached "${CXX:-g++}" -std=c++23 -O2 -DNDEBUG -fPIC -I"$EARLIER/cnode/include" \
    -c bench_engine.cpp -o "$dir/earlier_engine.o"
  "${CXX:-g++}" -shared "$dir/earlier_engine.o" -o "$dir/earlier_engine.so"
fi

# The application loads the modules of this list when it starts, as a built one does.
modules=$(basename -a -s .erl ../../erl/*/*.erl | sed "s/.*/'&'/" | paste -s -d ,)
sed "s/{modules, \[\]}/{modules, [$modules]}/" ../../erl/supervisorring.app.src >"$dir/ring.app"

export BENCH_EBIN="$dir/ebin" BENCH_APPLICATION="$dir/ring.app"
export BENCH_RINGNODE="$build/cnode/program/cli/ringnode" BENCH_SLOW_SYNC="$dir/slow_sync.so"
export BENCH_WORKERS="$build/cnode/examples/libcounter.so"
export BENCH_ACTORS="$build/test/bench/bench_actors"
export BENCH_ENGINE="$build/test/bench/libbench_engine.so"
export BENCH_EARLIER_ENGINE="$dir/earlier_engine.so"
export BENCH_BY_HAND="$build/test/bench/bench_by_hand"

# A limit of 0 stands for none.
limited() { timeout --foreground --signal KILL "${BENCH_LIMIT_S:-0}" "$@"; }

# The node logs each of its deliberate crashes, so its log is shown only if it fails.
run_native() {
  limited "$build/test/bench/bench_supervision" bench_supervision@127.0.0.1 "$dir/cookie" \
    $((100000 / ${BENCH_SCALE:-1})) 2>"$dir/bench_supervision.log" ||
    { tail -n 5 "$dir/bench_supervision.log" >&2 && return 1; }
}

# Runs the rows $1 from one BEAM, in a directory of their own. Members are killed one by one, which
# must not close the connections of the others.
run_on_beam() {
  own=$(mktemp -d -p "$dir")
  cp "$dir/cookie" "$own"
  limited env BENCH_DIR="$own" BENCH_ROWS="$1" \
    erl -noshell -kernel prevent_overlapping_partitions false -pa "$dir/ebin" -s bench main
}
