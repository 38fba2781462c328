#!/bin/sh
# run.sh BUILD SECONDS: each harness of that build for so long, on one core.
#
# Without entropic=0 libFuzzer weighs its corpus for longer than a whole member runs.
set -eu
mkdir -p "$1/found"
for harness in "$1"/test/sim/fuzz/*_fuzz; do
  corpus="$1/corpus/$(basename "$harness")"
  mkdir -p "$corpus"
  SEEDS="$corpus" "$harness"
  echo "$(basename "$harness"):"
  "$harness" -max_total_time="$2" -max_len=16384 -timeout=20 -entropic=0 -print_final_stats=1 \
    -artifact_prefix="$1/found/$(basename "$harness")-" "$corpus" 2>"$corpus.log" || {
    tail -n 40 "$corpus.log" >&2
    exit 1
  }
  grep -E 'number_of_executed_units|new_units_added' "$corpus.log"
done
