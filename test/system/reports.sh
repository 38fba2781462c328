#!/bin/bash
# A run that fails or is cut off has to end with its causes. These runs fail on purpose.
set -euo pipefail
root=$(cd "$(dirname "$0")/../.." && pwd)
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
unset STOP_AT PASSED_TESTS
cd "$work"

expect() {
  tail -n 100 log | grep -qE "$1" ||
    { echo "FAILED: the last 100 lines lack /$1/:" && tail -n 100 log | sed 's/^/| /' && exit 1; }
}

# Many tests pass after a suite has failed.
{
  echo "add_test(suite $root/test/system/ct/suite.sh failing_cases)"
  for n in $(seq 200); do echo "add_test(passing_$n true)"; done
} >CTestTestfile.cmake
"$root/test/with-verdict" ctest --output-on-failure >log || true
line_of() { grep -n "$1" "$root/test/system/ct/support/failing_cases.erl" | cut -d : -f 1; }
expect "badmatch,lost"
expect "at failing_cases.erl:$(line_of 'kept = ')"
expect 'got,false,from,\[17,3\]'
expect "at failing_cases.erl:$(line_of for_up_to)"
expect "third_[0-9]+.log: .*the disk is on fire"
expect "repeat: test/system/ct/run.sh failing_cases:inner:a_wait"
expect "make test ONLY=suite"
expect "^FAILED: 200 passed, 1 failed"

# One test fails, and the next one outlasts the run.
cat >CTestTestfile.cmake <<'END'
add_test(failing sh -c "echo 7 was lost; exit 1")
add_test(hanging sh -c "echo waiting for 8; touch waits; sleep 600")
END
rm -rf Testing
"$root/test/with-verdict" ctest --output-on-failure >log &
until [ -e waits ]; do sleep 0.1; done
kill $!
wait $! || true
expect "^==== failing"
expect "still running when the run ended: hanging"

STOP_AT=$(($(date +%s) + 3)) "$root/test/with-verdict" ctest --output-on-failure >log || true
expect "stopped at its time limit"
expect "^FAILED: 0 passed"
