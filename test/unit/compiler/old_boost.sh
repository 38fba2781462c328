#!/bin/bash
# Checks that the project and its headers refuse Boost 1.77, and that its installed package warns.
#
#   old_boost.sh BUILD_DIRECTORY
set -euo pipefail
root=$(cd "$(dirname "$0")/../../.." && pwd)
build=$(cd "$1" && pwd)
dir=$(mktemp -d)
trap 'rm -rf "$dir"' EXIT
cd "$dir"

refuses() {
  if "${@:2}" >said 2>&1 || [[ $(tr -s '\n ' ' ' <said) != *"$1"* ]]; then
    cat said
    echo "FAILED: expected the error: $1"
    exit 1
  fi
}

mkdir -p old/boost user
echo '#define BOOST_VERSION 107700' >old/boost/version.hpp
touch old/BoostConfig.cmake
cat >version.cmake <<'END'
include(CMakePackageConfigHelpers)
write_basic_package_version_file(old/BoostConfigVersion.cmake
  VERSION 1.77.0 COMPATIBILITY AnyNewerVersion ARCH_INDEPENDENT)
END
cmake -P version.cmake
# CMake would go on to the system's Boost, so it may look for packages only in this directory.
only_here=(-DCMAKE_FIND_ROOT_PATH="$dir" -DCMAKE_FIND_ROOT_PATH_MODE_PACKAGE=ONLY)

refuses 'requested version "1.78"' cmake -S "$root" -B project "${only_here[@]}" \
  -DBoost_DIR="$dir/old"
refuses 'needs Boost 1.78' c++ -std=c++23 -E -o /dev/null -I old -I "$root/cnode/include" \
  "$root/cnode/include/supervisorring/actor.h"

cmake --install "$build" --prefix "$dir/installed" >/dev/null
cat >user/CMakeLists.txt <<'END'
cmake_minimum_required(VERSION 4.4)
project(user LANGUAGES CXX)
find_package(supervisorring REQUIRED)
END
user=(cmake -S user -B user/build -DCMAKE_PREFIX_PATH="$dir/installed")
# The package accepts the system's Boost, and none at all.
"${user[@]}"
"${user[@]}" "${only_here[@]}" -UBoost_DIR
# A released program with a plain GenServer builds beside an old one.
"${user[@]}" -DBoost_DIR="$dir/old" 2>said
[[ $(tr -s '\n ' ' ' <said) = *'needs Boost 1.78 or later, and found 1.77.0'* ]]
