#!/bin/sh
# Runs tests on the Elixir and OTP that `make newer-otp` installs.
#
#   newest-elixir.sh exunit | shop | workers | readme
set -eu
cd "$(dirname "$0")/../../.."
tools=$PWD/_build/otp
if [ ! -d "$tools/elixir" ]; then
  printf '%s\tThe newer Elixir is missing; "make newer-otp" installs it.\n' "$1 on OTP 29" \
    >>"${SKIP_REPORT:-/dev/stdout}"
  [ -z "${REQUIRE_TEST_TOOLS:-}" ]
  exit 77
fi

export PATH="$tools/elixir/bin:$tools/29/lib/erlang/bin:$PATH"
# Mix waits for its own build lock for ever if the kernel gives it the TCP port of a released one.
# No two builds share a directory here.
export MIX_OS_CONCURRENCY_LOCK=0
elixir --version | grep 'Erlang/OTP 29'

case $1 in
  exunit)
    elixir test/system/elixir/server_test.exs
    # The manual's C++ does not depend on these tools.
    cd test/system/elixir && MIX_BUILD_PATH=$tools/exunit mix test --exclude cpp
    ;;
  # conda-forge's OTP finds OpenSSL by a relative path, which its copy in a release loses.
  shop) LD_LIBRARY_PATH=$tools/29/lib elixir test/install/example/ticket_shop.exs ;;
  workers) LD_LIBRARY_PATH=$tools/29/lib test/install/dependency/workers.sh once ;;
  # Debian's openssl command crashes with those libraries.
  readme)
    PATH=$tools/29/bin:$PATH LD_LIBRARY_PATH=$tools/29/lib test/install/dependency/run.sh readme
    ;;
  *) echo "usage: $0 exunit | shop | workers | readme" >&2 && exit 2 ;;
esac
