#!/bin/bash
# Runs all Common Test suites, or those that are named, three at a time, since they mostly wait for
# their nodes. It prints a line for each, and at the end the output of those that failed. The logs
# are in _build/test/logs/SUITE. NAME_SUITE-29 runs its BEAM nodes on OTP 29 (`make newer-otp`).
set -euo pipefail
cd "$(dirname "$0")/../.."
rebar3 ct --compile_only --readable false
(cd test/legacy && MIX_ENV=prod mix compile)
ELIXIR_LIB=$(elixir -e 'IO.write(:code.lib_dir(:elixir))')
export ELIXIR_LIB
# OTP 29 does not load everything that OTP 25 compiles. The suites cannot be compiled again,
# since they send funs to their nodes, so some of them cannot run there.
if [ -d _build/otp/29 ]; then
  mkdir -p _build/otp/29/ebin
  _build/otp/29/bin/erl -noshell -eval '
    Options = [{outdir, "_build/otp/29/ebin"}, warnings_as_errors, nowarn_undefined_behaviour],
    up_to_date = make:files(filelib:wildcard("erl/*/*.erl"), Options), halt().' |
    sed '/^Recompile/d'
fi

# The hooks and the factor are those of ct_opts in rebar.config.
run_suite() {
  local app=$PWD/_build/test/lib/supervisorring logs=$PWD/_build/test/logs/$1 status=0
  rm -rf "$logs" && mkdir -p "$logs"
  SECONDS=0
  [[ $1 != *-* ]] || export PEER_OTP=${1#*-}
  # The program ct_run would give every node the same name.
  erl +sbwt none +sbwtdcpu none +sbwtdio none -noshell -s ct_run script_start -s erlang halt \
    -no_auto_compile -pa "$app/ebin" "$app/test/ct" -dir "$app/test/ct" -suite "${1%-*}" \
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
if [ $# = 0 ]; then
  # `make test-first-release` builds what that suite needs, and runs it.
  for suite in test/ct/*_SUITE.erl; do
    [[ $suite = */first_release_SUITE.erl ]] || set -- "$@" "$suite"
  done
  [ ! -d _build/otp/29 ] ||
    set -- "$@" {checkpoint,server,calls_in_moves,membership,one_member,server_habits}_SUITE-29 \
      guest_SUITE-29
fi
basename -a -s .erl "$@" | xargs -P "${SUITES_AT_ONCE:-3}" -n 1 bash -c 'run_suite "$@"' _
while read -r suite; do
  tail -n 60 "_build/test/logs/$suite/output" | grep -avE '^(Updating|$)' | cut -c 1-400
  grep -rahE -A 8 '^=result +failed' --include=suite.log "_build/test/logs/$suite" |
    grep -avE '^=(elapsed|ended|=|case|logfile|started)' | cut -c 1-400 || true
  find "_build/test/logs/$suite" -name suite.log -exec \
    awk '$1 == "=case" { name = $2 } /^=result +failed/ { print "FAILED: " name }' {} +
  echo "FAILED: $suite. Its logs are in _build/test/logs/$suite."
done <"$FAILED"
[ ! -s "$FAILED" ]
