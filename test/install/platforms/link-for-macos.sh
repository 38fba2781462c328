#!/bin/bash
# Compiles and links ringnode, the example workers and a program that embeds a node for macOS, with
# zig. Nothing is run. The libraries are conda-forge's, which are about as new as Homebrew's.
set -euo pipefail
cd "$(dirname "$0")/../../.."
build=$PWD/_build/macos
export ZIG_GLOBAL_CACHE_DIR=$build/cache ZIG_LOCAL_CACHE_DIR=$build/cache

scripts/conda-install "$build/zig" bin/zig zig=0.15
CONDA_OVERRIDE_OSX=14.0 scripts/conda-install "$build/libraries" bin/erl --platform osx-arm64 \
  openssl libsqlite erlang libcxx
# Only the headers of these are used, so their platform does not matter.
scripts/conda-install "$build/headers" include/xxhash.h \
  libboost-devel spdlog cli11 nlohmann_json xxhash libpq

# The linker of zig lacks some of Apple's flags, so LLVM's takes its place.
scripts/setup clang-22 lld-22
mkdir -p "$build/bin"
for tool in cc c++; do
  cat >"$build/bin/$tool" <<END
#!/bin/sh
case " \$* " in *" -c "*)
  exec "$build/zig/bin/zig" $tool -target aarch64-macos.14.0 -fno-sanitize=undefined -g0 "\$@"
esac
exec clang-22 -target arm64-apple-macos14 -fuse-ld=lld "\$@" \
  -L"$build/zig/lib/zig/libc/darwin" "$build/libraries/lib/libc++.dylib"
END
done
for tool in ar ranlib; do
  printf '#!/bin/sh\nexec "%s" %s "$@"\n' "$build/zig/bin/zig" "$tool" >"$build/bin/$tool"
done
chmod +x "$build"/bin/*

# The linker warns of hidden type information, which libc++ compares by name on this target.
export ERL_EI_INCLUDE_DIR=$build/libraries/lib/erlang/usr/include
export ERL_EI_LIBDIR=$build/libraries/lib/erlang/usr/lib
CC=$build/bin/cc CXX=$build/bin/c++ cmake -G Ninja -B "$build" -DCMAKE_SYSTEM_NAME=Darwin \
  -DCMAKE_SYSTEM_VERSION=23 -DCMAKE_SYSTEM_PROCESSOR=arm64 -DCMAKE_INSTALL_NAME_TOOL=/bin/false \
  -DCMAKE_AR="$build/bin/ar" -DCMAKE_RANLIB="$build/bin/ranlib" \
  -DCMAKE_PREFIX_PATH="$build/libraries;$build/headers" -DCMAKE_DISABLE_PRECOMPILE_HEADERS=ON \
  -DSUPERVISORRING_UNITY=ON -DSUPERVISORRING_TESTS=OFF >/dev/null
cmake --build "$build" -j "${JOBS:-1}" -- -k 0
