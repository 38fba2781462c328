#!/bin/bash
# Compiles the Common Test suites and what their nodes run.
set -euo pipefail
cd "$(dirname "$0")/../.."
# Each release of OTP adds warnings, so they are errors only in CI.
ERL_COMPILER_OPTIONS="[${REQUIRE_TEST_TOOLS:+warnings_as_errors}]" \
  rebar3 ct --compile_only --readable false
(cd test/legacy && MIX_ENV=prod mix compile)
elixir -e 'IO.write(:code.lib_dir(:elixir))' >_build/test/elixir_lib
# The suites of one run share the C++ workers that they compile.
rm -rf _build/test/workers
# OTP 29 does not load everything that OTP 25 compiles. The suites cannot be compiled again,
# since they send funs to their nodes, so some of them cannot run there.
if [ -d _build/otp/29 ]; then
  mkdir -p _build/otp/29/ebin
  _build/otp/29/bin/erl -noshell -eval '
    Options = [{outdir, "_build/otp/29/ebin"}, warnings_as_errors, nowarn_undefined_behaviour],
    up_to_date = make:files(filelib:wildcard("erl/*/*.erl"), Options), halt().' |
    sed '/^Recompile/d'
fi
