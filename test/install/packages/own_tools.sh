#!/bin/bash
# The build on a machine whose tools do not come from Debian, or that has little memory.
set -euo pipefail
cd "$(dirname "$0")/../../.."
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

expect() {
  [ "$2" = "$3" ] || { echo "$1: expected '$3', got '$2'" >&2; exit 1; }
}
write() { mkdir -p "$(dirname "$work/$1")" && echo "$2" >"$work/$1"; }
stand_in() { write "bin/$1" $'#!/bin/sh\n'"$2" && chmod +x "$work/bin/$1"; }

stand_in nproc 'echo 16'
count_jobs() { PATH=$work/bin:$PATH scripts/jobs "$work"; }
expect "jobs without /proc" "$(count_jobs)" 16
stand_in sysctl 'echo 17179869184'
expect "jobs on a Mac with 16 GiB" "$(count_jobs)" 5
rm "$work/bin/sysctl"
write proc/meminfo "MemAvailable:   16000000 kB"
write proc/self/cgroup "0::/outer/inner"
write sys/fs/cgroup/outer/inner/memory.max max
expect "jobs by the free memory" "$(count_jobs)" 10
write sys/fs/cgroup/outer/memory.max 4294967296
expect "jobs by an enclosing cgroup" "$(count_jobs)" 2
write proc/self/cgroup "4:memory:/docker/1234"
write sys/fs/cgroup/memory/memory.limit_in_bytes 1073741824
expect "jobs in a small container" "$(count_jobs)" 1

# This PATH has neither dpkg nor apt.
for tool in dirname grep readlink sed uname make cmake ninja erl elixir rebar3; do
  stand_in "$tool" "exec '$(command -v "$tool")' \"\$@\""
done
stand_in ip true
stand_in c++ "PATH='$PATH' exec ${CXX:-c++} \"\$@\""
setup() { PATH=$work/bin CXX=c++ scripts/setup 2>&1; }
expect "setup with all tools" "$(setup)" ""

stand_in cmake 'echo cmake version 4.3.9'
stand_in old-g++ "[ \$1 != -dumpfullversion ] || { echo 12.2.0; exit; }
  exec c++ -U__clang__ -U__GNUC__ -D__GNUC__=12 \"\$@\""
said=$(PATH=$work/bin CXX=old-g++ scripts/setup 2>&1) && said="setup succeeds"
expect "setup with old tools" "$(grep -oE 'has GCC.*|/scripts/toolchain' <<<"$said" | xargs)" \
  "has GCC 12.2.0 and CMake 4.3.9. /scripts/toolchain"
stand_in cmake "exec '$(command -v cmake)' \"\$@\""

rm "$work/bin/ninja" "$work/bin/rebar3"
expect "setup without two tools" "$(setup | cut -d: -f2)" " ninja-build rebar3"
stand_in uname 'echo Darwin'
stand_in brew 'echo "$@"'
expect "setup on macOS" "$(setup)" "install ninja rebar3"
rm "$work/bin/uname"

# The only erl_interface of this Erlang is in a place of its own, and GoogleTest is missing.
own="$work/my erlang/erl_interface-9.9"
mkdir -p "$own/include" "$own/lib"
touch "$own/include/ei.h" "$own/lib/libei.a"
stand_in erl "printf '$own'"
env -u ERL_EI_INCLUDE_DIR -u ERL_EI_LIBDIR PATH="$work/bin:$PATH" \
  cmake --preset release -B "$work/build" -DCMAKE_DISABLE_FIND_PACKAGE_GTest=ON >/dev/null
expect "libei" "$(sed -n 's/^EI_LIBRARY:FILEPATH=//p' "$work/build/CMakeCache.txt")" \
  "$own/lib/libei.a"
