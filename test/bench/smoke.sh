#!/bin/bash
# Runs each row of the benchmarks for a moment, and fails if one fails, hangs or prints no figure.
# The figures mean nothing at these sizes, so a row's output is shown only if it fails.
#
#   test/bench/smoke.sh BUILD_DIRECTORY [ROW...]
set -euo pipefail

export BENCH_SCALE=100 BENCH_ROUNDS=1 BENCH_MS=100 BENCH_DELAY_MS=2 BENCH_UPDATES=1
export BENCH_ACTIVE=100 BENCH_STORED=1000 BENCH_CHILDREN=500 BENCH_FAULTS=3
unset EARLIER BENCH_PARTS
# Most of the time goes to starting BEAMs, which is cheaper with few threads that do not spin.
export ERL_FLAGS="+S 1 +SDio 2 +P 32768 +Q 4096 +sbwt none +sbwtdcpu none +sbwtdio none"
export ERL_CRASH_DUMP_SECONDS=0
# The slowest row takes under a minute on an idle machine.
export BENCH_LIMIT_S=400
# A row waits for about half of its time.
at_once=$((2 * $(nproc)))

# shellcheck source=test/bench/rows.sh
. "$(dirname "$0")/rows.sh"

postgres_rows="rows pooler database growth timers pending undue thirty import distance"
needs_postgres() { [[ " $postgres_rows " = *" $1 "* ]]; }

run_row() { if [ "$1" = native ]; then run_native; else run_on_beam "$1"; fi; }

check_row() {
  local log=$dir/$1.log began=$SECONDS
  if run_row "$1" >"$log" 2>&1 </dev/null && grep -q '[0-9]' "$log"; then
    echo "ok $1 ($((SECONDS - began)) s)"
    touch "$dir/$1.passed"
  else
    printf 'FAILED %s\n%s\n' "$1" "$(tail -n 40 "$log" | cut -c 1-2000)"
  fi
}

# The longest row is the last in the list, and would otherwise run alone at the end.
started=()
for row in $(tr ' ' '\n' <<<"$rows" | tac); do
  if needs_postgres "$row" && ! why=$(../postgres.sh --bin 2>&1); then
    printf 'the benchmark %s\t%s\n' "$row" "$why" >>"${SKIP_REPORT:-/dev/stdout}"
    [ -z "${REQUIRE_TEST_TOOLS:-}" ]
    continue
  fi

  # epmd is a job too.
  while [ "$(jobs -rp | wc -l)" -gt "$at_once" ]; do wait -n || true; done
  check_row "$row" &
  started+=("$row")
done
for job in $(jobs -p); do [ "$job" = "$epmd_pid" ] || wait "$job"; done

passed=$(find "$dir" -maxdepth 1 -name '*.passed' | wc -l)
echo "$passed of ${#started[@]} rows passed in $SECONDS s."
[ "$passed" = "${#started[@]}" ]
