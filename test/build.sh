#!/bin/bash
# Builds C++ targets for the tests that need them. It also appends its output to $BUILD_LOG, in
# which .ci/lint looks for warnings.
#
#   test/build.sh TARGET...
set -euo pipefail
cd "$(dirname "$0")/.."
cmake --build "${BUILD:-_build/release}" -j "${JOBS:-$(sh scripts/jobs)}" --target "$@" 2>&1 |
  tee -a "${BUILD_LOG:-/dev/null}"
