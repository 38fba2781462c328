#!/bin/sh
# Small user projects that have this repository as a dependency, each way there is, built as
# releases and run. Offline: git is asked by a file:// URL, the program is the one in priv/.
#
#   test/install/dependency/run.sh WAY...      Each way is a function below.
set -eu
here=$(cd "$(dirname "$0")" && pwd)
root=$(cd "$here/../../.." && pwd)
build="${BUILD:-$root/_build/release}"
dir=$(mktemp -d)
trap 'rm -rf "$dir"' EXIT

export HEX_OFFLINE=1 MIX_ENV=prod XDG_STATE_HOME="$dir/state"
export SUPERVISORRING_RINGNODE="$root/priv/ringnode"
unset SUPERVISORRING_NO_BUILD
export SUPERVISORRING_URL="file://$dir/supervisorring"

# What git has of the working tree, as it is now, as a repository of one commit.
make_repository() {
  [ ! -d "$dir/supervisorring" ] || return 0
  mkdir "$dir/supervisorring"
  (cd "$root" && git ls-files -z | xargs -0 tar -c) | tar -x -C "$dir/supervisorring"
  (cd "$dir/supervisorring" && git init -q -b main && git add -A &&
    git -c user.name=test -c user.email=test@localhost commit -qm "as it is")
}

# A machine that is only slow must not reach this limit, which includes compiling C++.
limit_s=900

# Ends the test after a command that has exited with the status $1.
fail() {
  case $1 in
    124 | 137) why="timed out after $limit_s s" ;;
    *) why="exited with $1" ;;
  esac
  shift
  echo "FAILED: $* $why. Its output ends with:"
  tail -n 25 "$dir/log"
  exit 1
}

# One step of a project, quiet when it succeeds.
step() {
  timeout "$limit_s" "$@" >"$dir/log" 2>&1 || fail $? "$@"
}

# What IEx shows with `h`.
documented() {
  step "$@"
  grep -q '^documented$' "$dir/log" || { cat "$dir/log"; echo "no documentation: $*"; exit 1; }
}

# The project prints what it found in its release.
check() {
  step "$@"
  grep -q '^supervisorring works$' "$dir/log" || fail 0 "$@"
}

# Runs a member until the shell command $1 succeeds. It then has to leave on SIGTERM with status 0.
run_until() {
  condition=$1
  shift
  timeout --preserve-status $((2 * limit_s)) "$@" >>"$dir/log" 2>&1 &
  member=$!
  step sh -c "until $condition; do kill -0 $member || exit; sleep 0.2; done"
  kill "$member"
  wait "$member" || fail $? "$@"
}

# The machine that runs the program $1 may lack this compiler. A static binary passes too.
has_own_runtime() {
  ! ldd "$1" 2>&1 | grep -E 'libstdc|libgcc' | grep -v "=> $dir/" ||
    { echo "FAILED: $1 needs these libraries of the system"; exit 1; }
}

rebar_release() {
  step rebar3 release
  test -x _build/default/rel/rebar_user/lib/supervisorring-*/priv/ringnode
  has_own_runtime _build/default/rel/rebar_user/lib/supervisorring-*/priv/ringnode
  check _build/default/rel/rebar_user/bin/rebar_user -noshell
  documented erl -noshell -pa _build/default/lib/*/ebin _build/default/checkouts/*/ebin -eval \
    '{ok, {docs_v1, _, _, _, _, _, Docs}} = code:get_doc(supervisorring),
     {_, _, _, #{}, _} = lists:keyfind({function, find, 2}, 1, Docs),
     io:format("documented~n"), halt().'
}

rebar_checkouts() {
  cp -r "$here/rebar_user" "$dir/rebar_checkouts" && cd "$dir/rebar_checkouts"
  mkdir _checkouts && ln -s "$root" _checkouts/supervisorring
  rebar_release
}

mix_release() {
  step mix deps.get
  documented mix run --no-start -e \
    '{:docs_v1, _, _, _, %{}, _, _} = Code.fetch_docs(Supervisorring); IO.puts("documented")'
  step mix release
  test -x _build/prod/rel/mix_user/lib/supervisorring-*/priv/ringnode
  check _build/prod/rel/mix_user/bin/mix_user eval 'MixUser.check()'
}

readme() { follow readme; }
elixir_tutorial() { follow elixir_tutorial; }
erlang_tutorial() { follow erlang_tutorial; }
cpp_tutorial() { follow cpp_tutorial; }

# Follows a page by the script $1.exs. Its node names and `make install` stay within the namespaces.
follow() {
  page=$1
  set -- --net --mount --pid --fork --kill-child --mount-proc
  [ "$(id -u)" = 0 ] || set -- --map-root-user "$@"
  if ! unshare "$@" true 2>"$dir/log"; then
    printf '%s\t%s\n' "$page" "$(cat "$dir/log")" >>"${SKIP_REPORT:-/dev/stdout}"
    [ -z "${REQUIRE_TEST_TOOLS:-}" ]
    return
  fi
  mkdir "$dir/$page" && cd "$dir/$page" && ln -s "$root" supervisorring
  # The page installs into an empty /usr/local, where GCC and CMake may have been.
  tools=$dir/$page-tools && mkdir "$tools"
  # shellcheck disable=SC2016
  env -i HOME="$PWD" TMPDIR="$PWD" PATH="/usr/local/bin:$tools:$PATH:/usr/sbin" LANG=C.UTF-8 \
    ${LD_LIBRARY_PATH:+"LD_LIBRARY_PATH=$LD_LIBRARY_PATH"} MIX_OS_CONCURRENCY_LOCK=0 \
    ERL_FLAGS="${ERL_FLAGS:-}" timeout --signal KILL "$limit_s" unshare "$@" sh -ec '
      ip link set lo up
      mount --bind /usr/local/bin "$1"
      for folder in bin include lib share; do mount -t tmpfs none "/usr/local/$folder"; done
      elixir "$0"; exit' "$here/$page.exs" "$tools" >"$dir/log" 2>&1 || fail $? "$page.exs"
}

# A git dependency. Its program comes from a file, and then from a URL that the project's
# configuration names. With another checksum it is refused.
mix_git() {
  make_repository
  serve_program
  cp -r "$here/mix_user" "$dir/mix_git" && cd "$dir/mix_git"
  step mix deps.get
  step mix deps.compile
  step cmp "$SUPERVISORRING_RINGNODE" deps/supervisorring/priv/ringnode
  rm deps/supervisorring/priv/ringnode
  unset SUPERVISORRING_RINGNODE
  configure "$another_sum"
  refused mix deps.compile
  configure "$sum"
  step mix deps.compile
  mix_release
}

configure() {
  mkdir -p config
  echo "import Config
    config :supervisorring, prebuilt: [ringnode: \"$address\", ringnode_sha256: \"$1\"]
    " >config/config.exs
}

# A git dependency of rebar3, where variables name the URL and the checksum.
rebar_git() {
  make_repository
  serve_program
  cp -r "$here/rebar_user" "$dir/rebar_git" && cd "$dir/rebar_git"
  export SUPERVISORRING_RINGNODE="$address" SUPERVISORRING_RINGNODE_SHA256="$another_sum"
  refused rebar3 compile
  export SUPERVISORRING_RINGNODE_SHA256="$sum"
  rebar_release
}

refused() {
  ! "$@" >"$dir/log" 2>&1 || { echo "accepted another program: $*"; exit 1; }
  grep -q "has the SHA-256 .*, expected" "$dir/log" || { cat "$dir/log"; exit 1; }
}

# By HTTP on a port that is free, until the test ends: $address, which has $sum.
serve_program() {
  program=$(ls "$build"/cnode/program/cli/ringnode-*-linux-*)
  sum=$(sha256sum "$program" | cut -d ' ' -f 1)
  another_sum=$(echo another | sha256sum | cut -d ' ' -f 1)
  served=$(mktemp -d -p "$dir")
  mkdir "$served/www" && cp "$program" "$served/www/ringnode"
  erl -noshell -eval '
    {ok, _} = application:ensure_all_started(inets), [Dir] = init:get_plain_arguments(),
    {ok, Server} = inets:start(httpd, [{port, 0}, {bind_address, {127, 0, 0, 1}},
        {server_name, "test"}, {server_root, Dir}, {document_root, Dir ++ "/www"}]),
    [{port, Port}] = httpd:info(Server, [port]),
    ok = file:write_file(Dir ++ "/port", integer_to_list(Port)).' -extra "$served" &
  trap "kill $!" EXIT
  until [ -s "$served/port" ]; do sleep 0.1; done
  address="http://127.0.0.1:$(cat "$served/port")/ringnode"
}

# What `make install` installs: a program and a unit test by find_package, and workers that
# `ringnode` loads.
cmake_user() {
  installed="$dir/installed"
  step cmake --install "$build" --prefix "$installed"
  has_own_runtime "$installed/bin/ringnode"
  cp -r "$here/cmake_user" "$dir" && cd "$dir/cmake_user"
  step cmake -B build -DCMAKE_PREFIX_PATH="$installed"
  step cmake --build build
  step build/counter_test
  step "$installed/bin/ringnode" workers build/libei_user.so
  step epmd -daemon
  export RELEASE_COOKIE="cookie_$$"
  check build/program "program_$$@127.0.0.1"
  step g++ -std=c++23 -fPIC -shared -I "$installed/include" counter.cpp -o libcounter.so
  run_until "'$installed/bin/ringnode' status --name workers_$$@127.0.0.1" \
    "$installed/bin/ringnode" run --name "workers_$$@127.0.0.1" --workers ./libcounter.so
}

# Three C nodes and their client, built against what `make install` installs.
cluster_example() {
  cp -r "$root/cnode/examples/cluster" "$dir" && cd "$dir/cluster"
  step cmake --install "$build" --prefix "$PWD/installed"
  step cmake -B build -DCMAKE_PREFIX_PATH="$PWD/installed"
  step cmake --build build -j 2
  step epmd -daemon
  step "$here/cluster.sh" installed/bin/ringnode
}

# The example that streams, built against what `make install` installs.
zstd_example() {
  "$root/scripts/setup" libzstd-dev zstd
  mkdir "$dir/zstd" && cd "$dir/zstd"
  step cmake --install "$build" --prefix "$PWD"
  step g++ -std=c++23 -fPIC -shared -I include "$root/cnode/examples/compressor.cpp" -lzstd \
    -o libcompressor.so
  check elixir -pa "$root/_build/default/lib/supervisorring/ebin" "$here/compress.exs" \
    "$PWD/bin/ringnode" "$PWD/libcompressor.so" "$PWD/bin/ringnode"
  zstd -dc compressed.zst | cmp - bin/ringnode
}

# The program for every Linux has libpq within it, and registers as a member in the database.
static_postgres() {
  if ! bin=$("$root/test/postgres.sh" --bin 2>"$dir/log"); then
    printf 'static_postgres\t%s\n' "$(cat "$dir/log")" >>"${SKIP_REPORT:-/dev/stdout}"
    [ -z "${REQUIRE_TEST_TOOLS:-}" ]
    return
  fi
  port=$((20000 + $$ % 10000))
  url="postgres://ring:sesame@localhost:$port/postgres"
  "$root/test/postgres.sh" "$dir/database" "$port" >"$dir/database.log" 2>&1 &
  server=$!
  trap 'kill -KILL "$server"' EXIT
  # shellcheck disable=SC2016
  step sh -c 'until "$0/pg_isready" -d "$1"; do sleep 0.2; done' "$bin" "$url"
  step epmd -daemon
  export RELEASE_COOKIE="cookie_$$"
  run_until "'$bin/psql' -XAt -d $url -c 'select 1 / count(*) from supervisorring.members'" \
    "$build"/cnode/program/cli/ringnode-*-linux-* run --name "static_$$@127.0.0.1" \
    --data-dir "$dir/static" --store "$url"
}

for way in "$@"; do
  start=$(date +%s)
  ("$way")
  echo "$way: works ($(($(date +%s) - start)) s)"
done
