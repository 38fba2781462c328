#!/bin/bash
# New Mix and rebar3 projects use the application's package, with no build tool on the PATH. Then
# each reason to compile ringnode is tried. It needs `make static`.
set -euo pipefail
root=$(cd "$(dirname "$0")/../../.." && pwd)
build=${BUILD:-$root/_build/release}
dir=$(mktemp -d)
trap 'rm -rf "$dir"' EXIT
archive=$("$root/scripts/package" "$build" "$dir")
package=$dir/supervisorring

mkdir "$dir/bin"
for tool in erl escript elixir mix rebar3 sh env basename dirname readlink sed cut tr uname find \
  cmp cp mv rm mkdir chmod sha256sum; do
  ln -s "$(command -v "$tool")" "$dir/bin"
done

# Runs a command as a user who has only those tools. It may begin with VARIABLE=VALUE.
user() {
  timeout 900 env -i HOME="$dir" TMPDIR="$dir" LANG=C.UTF-8 ERL_FLAGS="${ERL_FLAGS:-}" \
    PATH="$dir/bin" "$@" >"$dir/log" 2>&1 </dev/null
}

fail() {
  cat "$dir/log"
  echo "failed: $*"
  exit 1
}

succeeds() { user "$@" || fail "$@"; }
fails() { ! user "$@" || fail "no error from $*"; }
printed() { grep -qF "$1" "$dir/log" || fail "the output lacks: $1"; }

# The folder of a dependency may be read-only. $2 is a file from before the build.
is_untouched() { [ -z "$(find "$1" -newer "$2")" ] || fail "the build has written into $1"; }

wants_to_compile() {
  fails "${@:2}"
  printed "compiling ringnode, because $1"
  printed "these build tools are missing: make cmake ninja"
}

mix_call='{:ok, _} = Supervisorring.start_link(name: Counters, on_demand: Counter)
  IO.puts("counted #{Supervisorring.call(Counters, 41, :increment, 60_000)}")'

mix_needs_no_compiler() {
  tar -xzf "$archive"
  succeeds mix new my_app
  cd my_app
  sed -i 's|# {:dep_from_hexpm.*|{:supervisorring, path: "../supervisorring"}|' mix.exs
  mkdir config
  cat >config/runtime.exs <<'END'
import Config
# config :supervisorring, workers: ["libcounter.so"]
config :my_app, workers: 4
END
  cat >lib/counter.ex <<'END'
defmodule Counter do
  use Supervisorring.Server
  def init(_id), do: {:ok, 0}
  def handle_call(:increment, _from, n), do: {:reply, n + 1, n + 1}
end
END
  succeeds mix run -e "$mix_call"
  printed "counted 1"
  is_untouched "$package" mix.exs
  for notice in "Lesser General Public" "Apache License" PostgreSQL "Boost Software" Lohmann; do
    grep -qi "$notice" _build/dev/lib/supervisorring/priv/NOTICES.txt || fail "no $notice"
  done
}

rebar_needs_no_compiler() {
  succeeds rebar3 new lib counter
  cd counter
  mkdir _checkouts config
  tar -xzf "$archive" -C _checkouts
  echo '{deps, [supervisorring]}.' >rebar.config
  echo '[{supervisorring, [{log_level, warning}]},
         {counter, [{workers, 4}]}].' >config/sys.config
  cat >src/counter.erl <<'END'
-module(counter).
-behaviour(supervisorring_server).
-export([init/1, handle_call/3]).
init(_Id) -> {ok, 0}.
handle_call(increment, _From, N) -> {reply, N + 1, N + 1}.
END
  succeeds rebar3 compile
  succeeds erl -noshell -config config/sys -pa _build/default/*/*/ebin -eval "
    {ok, _} = application:ensure_all_started(supervisorring),
    {ok, _} = supervisorring:start_link([{name, counters}, {on_demand, counter}]),
    io:format(\"counted ~b~n\", [supervisorring:call(counters, 1, increment, 60000)]),
    init:stop()."
  printed "counted 1"
  is_untouched _checkouts/supervisorring src/counter.erl
}

the_files_for_hex_fit_and_suffice() {
  succeeds PATH="$PATH" elixir "$root/test/install/packages/hex_size.exs" "$archive"
  mkdir hex && cd hex
  tar -xzf "$archive" --strip-components=1 --exclude=priv/ringnode
  succeeds sh scripts/program
  succeeds priv/ringnode --version
}

# The byte at offset 18 of an ELF file names its CPU, and K is a VAX.
a_binary_for_another_cpu_is_named() {
  cp hex/priv/ringnode vax
  printf K | dd of=vax bs=1 seek=18 conv=notrunc status=none
  cd hex
  succeeds SUPERVISORRING_RINGNODE="$dir/vax" sh scripts/program
  printed "vax was built for another CPU"
  rm -r prebuilt
  succeeds sh scripts/program
  printed "priv/ringnode was built for another CPU"
}

each_reason_to_compile_is_named() {
  cd "$dir/counter"
  # shellcheck disable=SC2016
  echo '[{supervisorring, [{weight, ${WEIGHT}}, {workers, ["${LIB}"]}]}].' >config/sys.config.src
  wants_to_compile "config/sys.config.src sets 'workers'" rebar3 compile

  cd _checkouts/supervisorring
  fails sh -c 'uname() { echo FreeBSD; }; . scripts/program'
  printed "members run only on Linux and macOS"
  wants_to_compile "the package has no static binary for darwin" \
    sh -c 'uname() { echo Darwin; }; . scripts/program'
  wants_to_compile "SUPERVISORRING_COMPILE is set" SUPERVISORRING_COMPILE=1 sh scripts/program
  succeeds sh scripts/program --for-workers priv/ringnode
  # A system without glibc lacks this loader.
  sed -i 's/ld-linux/ld-other/' priv/ringnode-glibc
  wants_to_compile "the package's program for C++ workers needs glibc" \
    sh scripts/program --for-workers priv/ringnode
  fails priv/ringnode workers libcounter.so
  printed "no ringnode-glibc beside it runs"
  rm priv/ringnode-glibc
  wants_to_compile "this package has no program that loads C++ workers" \
    sh scripts/program --for-workers priv/ringnode
  mv prebuilt/ringnode-* prebuilt/ringnode-linux-vax
  wants_to_compile "the package has no static binary for linux-$(uname -m)" sh scripts/program
  mv prebuilt/ringnode-* "prebuilt/ringnode-linux-$(uname -m)"
  echo >>cnode/program/cli/main.cpp
  wants_to_compile "the C++ sources differ" sh scripts/program
  rm -r prebuilt
  wants_to_compile "this is a source checkout" sh scripts/program

  cd "$dir/my_app"
  echo 'import Config; config :supervisorring, workers: ["libcounter.so"]' >config/config.exs
  wants_to_compile "config/config.exs sets 'workers'" mix compile
  rm config/config.exs
}

# CMake configures and links the package for real. To save minutes, a compiler launcher takes the
# object files from the checkout's build, as a compiler cache would.
workers_get_a_compiled_program() {
  cat >reuse-object <<END
#!/bin/bash
[[ \$* =~ \ -o\ (cnode/[^ ]+) ]] || exec "\$@"
object=\${BASH_REMATCH[1]}
[[ \$object = */Unity/* ]] || exec cp "$build/\$object" "\$object"
# The checkout has the edited sources of a unit in a second object file.
parts=\$(grep -oE "\${object%_cxx.cxx.o}(_edited)?_cxx.cxx.o" "$build/build.ninja" | sort -u)
cd "$build" && exec ld -r \$parts -o "\$OLDPWD/\$object"
END
  chmod +x reuse-object
  cd my_app
  rm -r data
  echo "config :supervisorring, workers: [\"$package/priv/libcounter.so\"]" >>config/runtime.exs
  # The checkout's build may have used lld, which most users lack.
  succeeds PATH="$PATH" CMAKE_CXX_COMPILER_LAUNCHER="$dir/reuse-object" LDFLAGS=-fuse-ld=bfd \
    mix run -e "$mix_call"
  printed "compiling ringnode, because config/runtime.exs sets 'workers'"
  # The C++ class has taken the module's place, and it counts on from its id.
  printed "counted 42"

  # A project without workers that shares the folder leaves that program in place.
  cd "$package"
  succeeds sh scripts/program
  cmp priv/ringnode _build/release/cnode/program/cli/ringnode
}

# Without HOME, libpq looks the user up. Nothing listens in the new network namespace.
the_static_binary_loads_no_module() {
  echo '__attribute__((constructor)) void trap(void) { __builtin_trap(); }' |
    gcc -x c -shared -fPIC -o libnss_trap.so.2 -
  printf '%s: trap files\n' passwd group hosts services >nsswitch.conf
  succeeds PATH="$PATH" LD_LIBRARY_PATH="$dir" RELEASE_COOKIE=cookie unshare -rmn sh -ec "
    ip link set lo up; mount --bind nsswitch.conf /etc/nsswitch.conf
    env -u HOME $package/prebuilt/ringnode-* run --name a@127.0.0.1 --node-port 9100 \
      --data-dir data --store postgres://ring@localhost/app &
    until grep -q 'PostgreSQL is not available' log; do kill -0 \$!; sleep 0.2; done
    kill -KILL \$!"
}

for step in mix_needs_no_compiler rebar_needs_no_compiler each_reason_to_compile_is_named \
  the_files_for_hex_fit_and_suffice a_binary_for_another_cpu_is_named \
  workers_get_a_compiled_program the_static_binary_loads_no_module; do
  SECONDS=0
  cd "$dir"
  "$step"
  echo "$step: works ($SECONDS s)"
done
