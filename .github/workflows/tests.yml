# This workflow has never run on GitHub. actionlint has checked it, and its scripts run elsewhere.
name: tests

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  tests:
    name: ${{ matrix.job }}
    strategy:
      fail-fast: false
      matrix:
        # A change gets .ci/run. The night gets each part of `make test-full`, and the sanitizers.
        job: >-
          ${{ fromJSON(contains(fromJSON('["push", "pull_request"]'), github.event_name)
          && '["ci"]'
          || '["unit", "sim", "system", "chaos", "install", "compat", "bench", "timed",
               "asan", "tsan"]') }}
    runs-on: ubuntu-latest
    timeout-minutes: ${{ matrix.job == 'ci' && 110 || 300 }}
    container:
      image: debian:12
      # The tests create network namespaces, mounts and a TUN device, and leave orphans to reap.
      options: --privileged --init
    env:
      LANG: C.UTF-8
      XDG_CACHE_HOME: /var/cache/tests

    steps:
      - name: Install what the actions and the scripts need
        run: |
          apt-get update -qq
          apt-get install -qqy --no-install-recommends \
            binutils bzip2 ca-certificates curl git libc6-dev make procps zstd
          git config --global --add safe.directory "$GITHUB_WORKSPACE"

      - uses: actions/checkout@v6
        with:
          # The tests build the last release from the history.
          fetch-depth: 0

      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none

      - name: Install GCC, CMake and Node.js
        run: .ci/toolchain

      - name: Restore the caches of the last commit
        uses: actions/cache/restore@v5
        with:
          path: ${{ env.XDG_CACHE_HOME }}
          key: ${{ matrix.job }}-${{ github.sha }}
          restore-keys: |
            ${{ matrix.job }}-
            ci-

      - name: Run the tests and the static checks
        if: matrix.job == 'ci'
        run: .ci/run

      - name: Run the C++ tests with a sanitizer
        if: endsWith(matrix.job, 'san')
        run: make test-tools lint-tools ${{ matrix.job }}

      - name: Run a part of all tests
        if: matrix.job != 'ci' && !endsWith(matrix.job, 'san')
        env:
          REQUIRE_TEST_TOOLS: "1"
        run: |
          make setup lint-tools test-tools newer-otp
          STOP_AT=$(date -d '270 minutes' +%s) make test-full PART=${{ matrix.job }}

      # A run that has failed has filled the caches too.
      - name: Save the caches
        if: ${{ !cancelled() }}
        uses: actions/cache/save@v5
        with:
          path: ${{ env.XDG_CACHE_HOME }}
          key: ${{ matrix.job }}-${{ github.sha }}

      - name: Upload the logs
        if: failure()
        uses: actions/upload-artifact@v7
        with:
          name: logs-${{ matrix.job }}
          path: |
            _build/failures
            _build/chaos/runs
            _build/test/logs/*/output
            _build/test/logs/*/report
            _build/test/logs/**/*.log
