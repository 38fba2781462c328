#!/bin/bash
# Runs one Common Test suite, after compile.sh. It prints one line, and then what has failed.
#
#   suite.sh NAME_SUITE       The logs are in _build/test/logs/NAME_SUITE.
#   suite.sh NAME_SUITE-29    Its BEAM nodes run OTP 29 (`make newer-otp`).
set -euo pipefail
cd "$(dirname "$0")/../../.."
suite=$1 ebin=$PWD/_build/test/ct logs=$PWD/_build/test/logs/$1 status=0
app=$PWD/_build/default/lib/supervisorring
ELIXIR_LIB=$(<_build/test/elixir_lib)
export ELIXIR_LIB COMPILED_WORKERS=$PWD/_build/test/workers
if [[ $suite = *-* ]]; then
  export PEER_OTP=${suite#*-}
  if [ ! -d "_build/otp/$PEER_OTP" ]; then
    printf '%s\tOTP %s is missing; "make newer-otp" installs it.\n' "$suite" "$PEER_OTP" \
      >>"${SKIP_REPORT:-/dev/stdout}"
    [ -z "${REQUIRE_TEST_TOOLS:-}" ]
    exit 77
  fi
fi

rm -rf "$logs" && mkdir -p "$logs"
# The program ct_run would give every node the same name. The hooks and the factor are those of
# ct_opts in rebar.config.
erl +sbwt none +sbwtdcpu none +sbwtdio none -noshell -s ct_run script_start -s erlang halt \
  -no_auto_compile -pa "$app/ebin" "$ebin" -dir "$ebin" -suite "${suite%-*}" \
  -logdir "$logs" -ct_hooks cluster_hook and skip_report -multiply_timetraps 4 \
  >"$logs/output" 2>&1 </dev/null || status=$?
echo "$suite: $(grep -a 'TEST COMPLETE' "$logs/output" | sed 's/.*COMPLETE, //') ($SECONDS s)"
[ "$status" != 0 ] || exit 0

# In CI, this is all that remains of a failure. The reasons come first, since a long log gets cut.
find "$logs" -name suite.log -exec awk '/^=/ { left = 0 } /^=result +failed/ { left = 40 }
  left-- > 0 { $1 = $1; print substr($0, 1, 400) }' {} +
tail -n 60 "$logs/output" | grep -avE '^(Updating|$)' | cut -c 1-400
find "$logs" -name suite.log -exec \
  awk '$1 == "=case" { name = $2 } /^=result +failed/ { print "FAILED: " name }' {} +
echo "FAILED: $suite. Its logs are in _build/test/logs/$suite."
exit 1
