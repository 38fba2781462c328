#!/bin/bash
# Compiles the Common Test suites and what their nodes run, after `make erl`.
#
#   compile.sh [NAME_SUITE...]    The default is all suites.
#   compile.sh --other-suites     only adds the others, so the first ones may be running
set -euo pipefail
shopt -s extglob nullglob
cd "$(dirname "$0")/../../.."
ebin=_build/test/ct

# Compiles those of the files that have changed: compile ERL FOLDER OPTIONS FILE...
compile() {
  mkdir -p "$2"
  "$1" -noshell -pa "$2" -eval "
    Result = make:files(init:get_plain_arguments(), [{outdir, \"$2\"} | $3]),
    halt(case Result of up_to_date -> 0; error -> 1 end)." -extra "${@:4}" | sed '/^Recompile/d'
}

# Each release of OTP adds warnings, so they are errors only in CI.
compile_tests() {
  local options="[debug_info, nowarn_deprecated_catch, nowarn_update_literal,
    {parse_transform, wait_transform}]"
  compile erl $ebin "[]" test/system/ct/support/wait_transform.erl
  # A module finds its data by ?FILE, so the paths have to be absolute.
  ERL_LIBS=_build/default/lib${ERL_LIBS:+:$ERL_LIBS} \
    compile erl $ebin "$options ++ [${REQUIRE_TEST_TOOLS:+warnings_as_errors}]" "${@/#/$PWD/}"
}

if [ "${1:-}" = --other-suites ]; then
  compile_tests test/{system/ct/*,chaos/soak}/*_SUITE.erl
  exit
fi

suites=$(IFS='|' && echo "${*:-*_SUITE}")
# shellcheck disable=SC2086  # It is a pattern.
compile_tests test/{system/ct/*,chaos/soak}/!(*_SUITE).erl \
  test/{system/ct/*,chaos/soak}/@($suites).erl
(cd test/system/legacy && MIX_ENV=prod mix compile)
elixir -e 'IO.write(:code.lib_dir(:elixir))' >_build/test/elixir_lib
# The suites of one run share the C++ workers that they compile.
rm -rf _build/test/workers

# OTP 29 does not load everything that OTP 25 compiles. The suites cannot be compiled again,
# since they send funs to their nodes, so some of them cannot run there.
if [ -d _build/otp/29 ]; then
  compile _build/otp/29/bin/erl _build/otp/29/ebin \
    "[warnings_as_errors, nowarn_undefined_behaviour]" erl/*/*.erl
fi
