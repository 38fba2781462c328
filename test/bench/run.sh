#!/bin/sh
# The benchmarks, side by side in one run.
#
#   test/bench/run.sh BUILD_DIRECTORY [ROW...]      default: all; make bench ROWS="saves idle"
#
# rows.sh lists the rows.
# BENCH_UPDATES: the updates of `growth`, a million unless it is given.
# BENCH_SCALE divides the sizes and durations that have no option. Titles name the full ones.
# bench_quorum.erl lists the options of its rows, such as EARLIER and BENCH_ROUNDS.
# bench_distance.erl lists the parts of `distance`, from which BENCH_PARTS selects.
set -eu
[ -z "${EARLIER:-}" ] || EARLIER=$(cd "$EARLIER" && pwd)
# test/compat/releases/build.sh optimises little, which would flatter this release.
if grep -qs '^CMAKE_BUILD_TYPE:STRING=None' "${EARLIER:-}/_build/release/CMakeCache.txt"; then
  echo "$EARLIER is not optimised. Run 'make erl' in a new checkout of that release." >&2
  exit 2
fi
# shellcheck source=test/bench/rows.sh
. "$(dirname "$0")/rows.sh"

echo "load of the machine: $(cut -d' ' -f1-3 /proc/loadavg) on $(nproc) processors; only figures of one run compare"
echo
if wanted native; then
  echo "== one node, its native children in C++"
  run_native
  echo
fi
[ "$rows" != native ] || exit 0
echo "== with BEAMs (OTP $(erl -noshell -eval 'io:format("~s", [erlang:system_info(otp_release)]), halt().'))"
run_on_beam "$rows"
