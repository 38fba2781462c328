#!/bin/bash
# Runs one Common Test suite, after compile.sh. It prints each case as it begins, and the causes of
# each failure. The logs are in _build/test/logs/NAME_SUITE.
#
#   suite.sh NAME_SUITE[:[GROUP:]CASE]    With GROUP: alone, all cases of that group run.
#   suite.sh NAME_SUITE-29                Its BEAM nodes run OTP 29 (`make newer-otp`).
#
# STORE=embedded leaves out the group `postgres`, and STORE=postgres runs only that.
set -euo pipefail
cd "$(dirname "$0")/../../.."
IFS=: read -r suite group case <<<"$1"
[[ $1 = *:*:* ]] || case=$group group=""
ebin=$PWD/_build/test/ct logs=$PWD/_build/test/logs/$suite status=0
# The two stores of a suite may run at the same time.
[ "${STORE:-}" != postgres ] || logs+=-postgres
app=$PWD/_build/default/lib/supervisorring
ELIXIR_LIB=$(<_build/test/elixir_lib)
export ELIXIR_LIB COMPILED_WORKERS=$PWD/_build/test/workers CT_REPORT=$logs/report CT_NAME=$suite
if [[ $suite = *-* ]]; then
  export PEER_OTP=${suite#*-}
  if [ ! -d "_build/otp/$PEER_OTP" ]; then
    printf '%s\tOTP %s is missing; "make newer-otp" installs it.\n' "$suite" "$PEER_OTP" \
      >>"${SKIP_REPORT:-/dev/stdout}"
    [ -z "${REQUIRE_TEST_TOOLS:-}" ]
    exit 77
  fi
fi

rm -rf "$logs" && mkdir -p "$logs" && touch "$CT_REPORT"
# The program ct_run would give every node the same name. The hooks and the factor are those of
# ct_opts in rebar.config. A job in the background would ignore two signals, as would its nodes.
env --default-signal=INT,QUIT \
  erl +sbwt none +sbwtdcpu none +sbwtdio none -noshell -s ct_run script_start -s erlang halt \
  -no_auto_compile -pa "$app/ebin" "$ebin" -dir "$ebin" -suite "${suite%-*}" \
  ${group:+-group "$group"} ${case:+-case "$case"} -logdir "$logs" -multiply_timetraps 4 \
  -ct_hooks cluster_hook and skip_report and failure_report >"$logs/output" 2>&1 </dev/null &
tail -n +1 -f -s 0.2 --pid=$! "$CT_REPORT"
wait $! || status=$?
echo "$suite: $(grep -a 'TEST COMPLETE' "$logs/output" | sed 's/.*COMPLETE, //') ($SECONDS s)"
[ "$status" != 0 ] || exit 0

# Without a failed case, Common Test itself has something to say.
if ! grep -q ^FAILED "$CT_REPORT"; then
  echo "FAILED: $suite exited with $status"
  tail -n 30 "$logs/output" | grep -avE '^(Updating|$)' | cut -c 1-400
fi
echo "The logs are in ${logs#"$PWD/"}."
exit 1
