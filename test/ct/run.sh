#!/bin/bash
# Runs all Common Test suites, or those that are named, three at a time, since they mostly wait for
# their nodes. It prints a line for each, and at the end the output of those that failed. The logs
# are in _build/test/logs/SUITE.
set -euo pipefail
cd "$(dirname "$0")/../.."
rebar3 ct --compile_only --readable false

# The hooks and the factor are those of ct_opts in rebar.config.
run_suite() {
  local app=$PWD/_build/test/lib/supervisorring logs=$PWD/_build/test/logs/$1 status=0
  rm -rf "$logs" && mkdir -p "$logs"
  SECONDS=0
  # The program ct_run would give every node the same name.
  erl +sbwt none +sbwtdcpu none +sbwtdio none -noshell -s ct_run script_start -s erlang halt \
    -no_auto_compile -pa "$app/ebin" "$app/test/ct" -dir "$app/test/ct" -suite "$1" \
    -logdir "$logs" -ct_hooks cluster_hook and skip_report -multiply_timetraps 4 \
    >"$logs/output" 2>&1 </dev/null || status=$?
  [ "$status" = 0 ] || echo "$1" >>"$FAILED"
  echo "$1: $(grep -a 'TEST COMPLETE' "$logs/output" | sed 's/.*COMPLETE, //') ($SECONDS s)"
}
export -f run_suite
FAILED=$(mktemp)
COMPILED_WORKERS=$(mktemp -d -p "$PWD/_build/test")
export FAILED COMPILED_WORKERS
trap 'rm -rf "$FAILED" "$COMPILED_WORKERS"' EXIT
[ $# -gt 0 ] || set -- test/ct/*_SUITE.erl
basename -a -s .erl "$@" | xargs -P "${SUITES_AT_ONCE:-3}" -n 1 bash -c 'run_suite "$@"' _
while read -r suite; do
  tail -n 60 "_build/test/logs/$suite/output" | grep -avE '^(Updating|$)' | cut -c 1-400
  grep -rahE -A 8 '^=result +failed' --include=suite.log "_build/test/logs/$suite" |
    grep -avE '^=(elapsed|ended|=|case|logfile|started)' | cut -c 1-400 || true
  echo "FAILED: $suite. Its logs are in _build/test/logs/$suite."
done <"$FAILED"
[ ! -s "$FAILED" ]
