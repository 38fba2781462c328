#!/bin/bash
# Runs the tests of the last release, unchanged, against this build. differences.txt lists those
# that may fail.
#
#   tests.sh               runs all parts
#   tests.sh PART...       `guides`, `elixir`, `servers`, `shop`, or a suite such as child_SUITE
#   tests.sh --suites      runs all suites
#   tests.sh --programs    runs `servers`, and each other part in which a line has changed or gone
#
# CTest runs the last two. The remaining parts run anyway as today's tests.
# shellcheck disable=SC2016,SC2317  # xargs calls the functions, and the backticks are Markdown.
set -euo pipefail
cd "$(dirname "$0")/../../.."
read -r release commit < <(tail -n 1 test/compat/releases/commits.txt)
export root=$PWD tree=$PWD/_build/releases/tests BUILD=${BUILD:-$PWD/_build/release}
export SUPERVISORRING_NO_BUILD=1 LC_ALL=C.UTF-8
# The suites may run beside the programs.
[ "${1:-}" != --suites ] || tree=$PWD/_build/releases/suites

# The tree of the release, with links to this checkout in place of the product.
unpack() {
  local path
  rm -rf "$tree" && mkdir -p "$tree"/{_build,logs}
  git archive "$commit" | tar -x -C "$tree"
  public_suites >"$tree/suites"
  for path in erl priv scripts mix.exs rebar.config cnode/include _build/{default,release,otp}; do
    rm -rf "${tree:?}/$path"
    ln -s "$root/$path" "$tree/$path"
  done
}

# Prints the suites that name no internal module, and speak no internal protocol.
public_suites() {
  {
    basename -a -s .erl "$tree"/erl/*/supervisorring_*.erl | grep -vE '_(server|messages)$'
    printf '%s\n' fake supervising_beam raw_peer supervisorring_peer
  } >"$tree/internals"
  grep -LwFf "$tree/internals" "$tree"/test/ct/*/*_SUITE.erl | xargs basename -a -s .erl
}

# Compiles the suites that it reads, and what all suites share.
compile_suites() {
  local ebin=$tree/_build/test/ct suite sources
  mapfile -t sources < <(find "$tree/test/ct" -maxdepth 2 -name '*.erl' ! -name '*_SUITE.erl')
  # A suite may run the cases of another.
  while read -r suite; do sources+=("$tree"/test/ct/*/"$suite".erl); done < <(
    while read -r suite; do
      echo "$suite"
      grep -oP '\w+_SUITE(?=:)' "$tree"/test/ct/*/"$suite".erl || true
    done | sort -u
  )

  mkdir -p "$ebin"
  ERL_LIBS=$root/_build/default/lib${ERL_LIBS:+:$ERL_LIBS} \
    erlc -W0 +debug_info -pa "$ebin" -o "$ebin" "${sources[@]}"
  (cd "$tree/test/legacy" && MIX_ENV=prod mix compile >/dev/null)
  elixir -e 'IO.write(:code.lib_dir(:elixir))' >"$tree/_build/test/elixir_lib"
}

# Prints the code blocks of a page, and any other file whole.
code_of() {
  case $1 in
    *.md) sed -n '/^ *```./,/^ *```$/p' "$1" ;;
    *) cat "$1" ;;
  esac
}

# Prints those of the release's files in which a line of code has changed or gone.
changed() {
  local file today
  git ls-tree -r --name-only "$commit" -- "$@" | while read -r file; do
    # Release 0.10 is the last one with these folders directly below test/.
    today=${file/#test\/elixir/test/system/elixir}
    today=${today/#test\/example/test/install/example}
    [ -f "$today" ] || today=/dev/null
    if grep -q '^<' <(diff <(code_of "$tree/$file") <(code_of "$today")); then
      echo "$file"
    fi
  done
}

changed_programs() {
  echo servers
  [ -z "$(changed README.md guides)" ] || echo guides
  [ -z "$(changed test/elixir/{lib,test/{library,members,user_sup}_test.exs})" ] || echo elixir
  [ -z "$(changed examples test/example)" ] || echo shop
}

run_part() {
  cd "$tree" || return
  case $1 in
    guides) cd test/elixir && mix test test/documents_test.exs ;;
    elixir) cd test/elixir && mix test test/{library,members,user_sup}_test.exs ;;
    servers) elixir test/elixir/server_test.exs ;;
    shop) elixir test/example/ticket_shop.exs ;;
    *) test/ct/suite.sh "$1" ;;
  esac
}

# A part passes if it names the tests that have failed, and all of them are listed.
judge() {
  local log=$tree/logs/$1 failed listed name
  if (run_part "$1") >"$log" 2>&1 </dev/null; then
    echo "$1: passed ($SECONDS s)"
    return
  fi
  failed=$(sed -nE 's/^FAILED: (\w+:\w+)$/\1/p; s/^ +[0-9]+\) //p' "$log")
  listed=$(sed -nE 's/^([^#].*) \| (corrected|time|text|step) \| .+/\1/p' \
    "$root/test/compat/releases/differences.txt")
  if [ -n "$failed" ] && ! grep -qvxF -e "$listed" <<<"$failed"; then
    echo "$1: passed, except as listed: ${failed//$'\n'/, }"
    return
  fi
  tail -n 40 "$log"
  # The listed failures of a suite would crowd out the reason of a new one.
  grep -vxF -e "$listed" <<<"$failed" | while read -r name; do
    find "$tree/_build/test/logs" -path "*/$1/*" -name suite.log \
      -exec grep -A 30 -x "=case *$name" {} + | tr -s ' ' | cut -c 1-400
  done
  echo "$1: FAILED. Its output is in $log."
  return 1
}
export -f run_part judge

# Judges the parts that it reads, $1 at a time.
judge_each() { xargs -r -P "$1" -n 1 bash -c 'judge "$0"'; }

if ! git cat-file -e "$commit^{commit}" 2>/dev/null; then
  printf 'its tests\tThe history of this checkout lacks release %s.\n' "$release" \
    >>"${SKIP_REPORT:-/dev/stdout}"
  exit
fi
unpack
case ${1:-} in
  "") parts=$(printf '%s\n' servers guides elixir shop | cat - "$tree/suites") ;;
  --programs) parts=$(changed_programs) ;;
  --suites) parts=$(<"$tree/suites") ;;
  *) parts=$(printf '%s\n' "$@") ;;
esac
[[ $parts != *_SUITE* ]] || grep _SUITE <<<"$parts" | compile_suites

# These share the machine's epmd and a Mix project, whereas each suite has a cluster of its own.
sed /_SUITE/d <<<"$parts" | judge_each 1 &
status=0
sed -n /_SUITE/p <<<"$parts" | judge_each "${SUITES_AT_ONCE:-3}" || status=1
wait $! || status=1
[ $status != 0 ] || echo "$release: its tests pass against this build"
exit $status
