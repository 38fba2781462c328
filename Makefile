# `make help` and `make help-all` list the targets, and test/README.md maps the tests.

JOBS  := $(or $(JOBS),$(shell sh scripts/jobs))
BUILD ?= _build/release
# Hex is never asked: the project has no dependency from there.
export HEX_OFFLINE = 1
# `make test-tools` puts promtool here.
export PATH := $(PATH):$(CURDIR)/_build/tools
# Many BEAMs share few processors here, so their idle schedulers must not spin.
test test-all test-full lint-new: export ERL_FLAGS += +sbwt none +sbwtdcpu none +sbwtdio none

# Every target but a file is a command, whatever the tree has of that name.
.PHONY: $(shell sed -n 's/^\([a-z][a-z0-9 -]*\):.*/\1/p' Makefile)

##@ Build

all: setup erl #! install what is missing, and build the application

# `help` lists the targets whose description follows "#!". A line with "##@" is a group's heading.
help:
	@awk -F ':.* #! ' '/^[a-z-]+:.* #! / { printf "  %-10s %s\n", $$1, $$2 }' Makefile
help-all: #! list all targets
	@awk -F ':.* #[#!] ' '/^##@ / { print "\n" substr($$0, 5) } \
	  /^[a-z0-9 -]+:.* #[#!] / { printf "  %-24s %s\n", $$1, $$2 }' $(MAKEFILE_LIST)

setup: ## install or name the missing tools and libraries
	@scripts/setup

# The program and the demo's workers, into priv/: what the OTP application ships.
priv: $(BUILD)/build.ninja ## build the C++ program
	@[ -x $(BUILD)/cnode/program/cli/ringnode ] || \
	  echo "building the C++ program, once: 4 to 8 minutes on 2 processors"
	@cmake --build $(BUILD) -j $(JOBS) --target ringnode counter visits
	@[ ! -d $(BUILD)/cnode/program/cli/lib ] || \
	  cmake -E copy_directory_if_different $(BUILD)/cnode/program/cli/lib priv/lib
	@cmake -E copy_if_different $(BUILD)/cnode/program/cli/ringnode priv/ringnode
	@cmake -E copy_if_different $(BUILD)/cnode/examples/libcounter.so \
	  $(BUILD)/cnode/examples/libvisits.so priv

$(BUILD)/build.ninja:
	@cmake --preset release -B $(BUILD) >/dev/null

# GoogleTest may have been missing when the program was first built.
configure-tests: $(BUILD)/build.ninja
	@grep -q '^SUPERVISORRING_TESTS:BOOL=ON' $(BUILD)/CMakeCache.txt || \
	  cmake -DSUPERVISORRING_TESTS=ON $(BUILD) >/dev/null

PREFIX ?= /usr/local
install: setup priv #! install ringnode and the C++ library in PREFIX
	@cmake --install $(BUILD) --prefix $(PREFIX) >/dev/null && echo "installed in $(PREFIX)"

# The OTP application; its compile hook makes `priv`.
erl: ## build the application
	@rebar3 compile $(if $(LIST),>&2)

demo: setup erl #! start a cluster on this machine, to try it out
	@test/install/demo/demo.sh

demo-stop: #! stop that cluster
	@test/install/demo/demo.sh stop

build: setup erl configure-tests ## build the application and the C++ tests
	@cmake --build $(BUILD) -j $(JOBS)

# HTML in _build/docs: the pages, the Elixir and Erlang modules, the C++ classes.
docs: erl docs-tools #! build the manual as HTML
	@rm -rf _build/docs && mkdir -p _build/docs/modules
	@escript docs/html/modules.escript _build/default/lib/supervisorring _build/docs/modules
	@doxygen docs/html/Doxyfile
	@echo "file://$(CURDIR)/_build/docs/index.html"

# The same for HexDocs, in doc/, without the C++ classes. It needs ExDoc's escript.
VERSION = $(shell sed -n 's/.*{vsn, "\(.*\)"}.*/\1/p' erl/supervisorring.app.src)
hexdocs: erl ## build the documentation with ExDoc
	@ex_doc supervisorring $(VERSION) _build/default/lib/supervisorring/ebin \
	  --config docs/html/ex_doc.exs

docs-tools:
	@scripts/setup doxygen doxygen-awesome-css

clean: #! delete what was built
	@rm -rf _build priv/ringnode priv/lib priv/lib*.so test/system/elixir/_build \
	  test/system/legacy/_build

##@ Package

# The program for every Linux, and the one that loads workers in its place. The linker warns of
# loading libraries, which the first does not do.
build_static = cmake --build $1 -j $(JOBS) --target ringnode_static ringnode_glibc \
  >$1/static.log || { cat $1/static.log; exit 1; }
static: priv ## build the static binary, and ringnode-glibc
	@scripts/static-libpq $(BUILD)/libpq
	@$(call build_static,$(BUILD))

static-arm64: setup ## cross-compile the static binary for ARM64
	@scripts/conda-install $(CURDIR)/_build/arm64-gcc bin/aarch64-conda-linux-gnu-g++ \
	  'gxx_impl_linux-aarch64>=15'
	@scripts/arm64-libraries _build/arm64
	@cmake --preset arm64 -Wno-unused-cli >/dev/null
	@$(call build_static,_build/arm64)

# For this release of Debian, in _build/packages: the program as a service, the library, the pages.
package: setup priv docs ## build the Debian packages
	@rm -rf _build/packages
	@scripts/notices >$(BUILD)/NOTICES.txt
	@cpack --config $(BUILD)/CPackConfig.cmake -B _build/packages >/dev/null
	@rm -rf _build/packages/_CPack_Packages
	@ls _build/packages/*.deb

# The OTP application for Mix and rebar3, with the static binary inside, in _build/dist.
app-package: setup static ## build the package for Mix and rebar3
	@scripts/package $(BUILD) _build/dist

app-package-arm64: static-arm64 ## build that package for ARM64
	@scripts/package _build/arm64 _build/dist

# A release, in _build/dist: the packages, the program for every Linux, the changes, checksums.
release: release-binaries ## build all files of a release
	@scripts/libc-source _build/dist/glibc-source.tar
ifneq ($(shell uname -m),aarch64)
	@$(MAKE) --no-print-directory app-package-arm64
	@cp _build/arm64/cnode/program/cli/ringnode-*-linux-* _build/dist
endif
	@cd _build/dist && rm SHA256SUMS && sha256sum * >SHA256SUMS && cat SHA256SUMS

release-binaries: package static
	@rm -rf _build/dist && mkdir _build/dist
	@cp _build/packages/*.deb $(BUILD)/cnode/program/cli/ringnode-*-linux-* CHANGELOG.md _build/dist
	@cp LICENSE $(BUILD)/NOTICES.txt _build/dist
	@scripts/package $(BUILD) _build/dist >/dev/null
	@cd _build/dist && sha256sum * >SHA256SUMS && cat SHA256SUMS

##@ Test

# test/run describes the arguments of these three, such as ONLY=ring_SUITE and PART=sim. CTest
# builds the C++ tests that it needs while it runs the others.
run_tests = BUILD=$(BUILD) JOBS=$(JOBS) test/run

test: prepare-tests #! run the main tests, or ONLY='NAME...'
	@$(run_tests) main

test-all: prepare-tests docs-tools ## run CI's tests, in the commit's TURN; LIST=1 names them
	@$(run_tests) all

test-full: prepare-tests docs-tools ## run all tests that have not passed yet, or a PART of them
	@$(run_tests) full

# This also brings the list of tests up to date.
prepare-tests: setup erl configure-tests
	@cmake --build $(BUILD) -j $(JOBS) --target ringnode >/dev/null

# PostgreSQL, Chromium, Node.js and promtool. The tests that need a missing one are skipped.
test-tools: docs-tools ## install the optional tools of the tests
	@.ci/test-tools

# With these, `make test-all` also runs suites and ExUnit on OTP 29, and upgrades to it.
newer-otp: ## install OTP 27 and 29 for the tests
	@.ci/newer-otp

##@ Test other platforms

# These need Debian, micromamba and root.
test-arm64: erl static-arm64 ## run the unit tests and a mixed ring under qemu
	@scripts/setup qemu-user
	@cmake --build _build/arm64 -j $(JOBS) --target unit_tests node_tests
	@ctest --test-dir _build/arm64 --output-on-failure --no-tests=error -R '^unit'
	@test/system/ct/run.sh arm64_SUITE
	@elixir test/install/packages/hex_size.exs $$(scripts/package _build/arm64 _build/arm64)

test-macos: setup erl configure-tests ## link for macOS, and run its code on Linux
	@JOBS=$(JOBS) test/install/platforms/link-for-macos.sh
	@cmake --build $(BUILD) --target ringnode_portable
	@test/install/platforms/like-macos.sh $(BUILD) env MAKEFLAGS= test/with-verdict \
	  ctest --test-dir $(BUILD) -C System -j $$((7 * $(JOBS) / 2)) --output-on-failure -L portable

# All tests on other releases of Debian, and rings of members on several: as root, an hour or more.
interop: setup erl ## run all tests on other releases of Debian
	@test/install/interop/run.sh $(RELEASES)

##@ Check the code

# All C++ files and the new Elixir files. Erlang keeps to .editorconfig by hand.
format: #! format the code
	@scripts/setup clang-format
	@{ git ls-files '*.h' '*.cpp'; .ci/new-files '*.h' '*.cpp' '*.cc'; } | xargs clang-format -i
	@.ci/new-files '*.ex' '*.exs' | xargs -r mix format

# clang-tidy, cross references and Dialyzer. Takes minutes; the first run also makes Dialyzer's
# table.
lint: erl lint-new ## run all static checks
	@rebar3 xref
	@rebar3 dialyzer

# The checks of new files: all, or make lint-new CHECKS="xref dialyzer". .ci/lint names them.
lint-new: lint-tools ## run the checks of new files
	@.ci/lint $(CHECKS)

# clang-tidy with the checks of .clang-tidy. Version 22 skips system headers, which makes it three
# times as fast as version 16.
tidy: lint-tools ## run clang-tidy
	@.ci/lint clang_tidy

lint-tools: ## install the tools of the static checks
	@scripts/setup clang-format clang-22 clang-tidy-22 shellcheck erlang-dialyzer libzstd-dev ccache

##@ Long runs

# Real nodes that get no rest, as root: make soak MINUTES=60, SANITIZER=asan or tsan.
soak: setup erl ## run a ring under load and faults for MINUTES
	@[ -z "$(SANITIZER)" ] || { cmake --preset $(SANITIZER) >/dev/null && \
	  cmake --build _build/$(SANITIZER) -j $(JOBS) --target ringnode; }
	@MINUTES=$(or $(MINUTES),10) SANITIZER=$(SANITIZER) test/system/ct/run.sh soak_SUITE
	@cat _build/test/logs/soak_SUITE/output

# Routine work on nodes that stay up, for hours: make uptime CHEAP=1000 COSTLY=20 STORE=postgres.
uptime: setup erl ## check that routine work leaves nothing behind
	@test/system/ct/compile.sh
	@for suite in uptime_SUITE $$([ ! -d _build/otp/29 ] || echo uptime_SUITE-29); do \
	  CHEAP=$(or $(CHEAP),100000) COSTLY=$(or $(COSTLY),1000) test/system/ct/suite.sh $$suite && \
	  cat _build/test/logs/$$suite/output || exit 1; done

# make volume VOLUME=table measures instead.
volume: setup erl ## check each operation on servers whose rows fill the limits
	@test/compat/releases/build.sh && test/system/ct/compile.sh volume_SUITE
	@VOLUME=$(or $(VOLUME),limits) test/system/ct/suite.sh volume_SUITE
	@cat _build/test/logs/volume_SUITE/output

# All rows, or make bench ROWS="saves idle"; test/bench/run.sh names them.
bench: setup erl configure-tests ## run the benchmarks, or ROWS of them
	@cmake --build $(BUILD) -j $(JOBS)
	@test/bench/run.sh $(BUILD) $(ROWS)

asan tsan: setup ## run the C++ tests with sanitizers
	@cmake --preset $@ -DSUPERVISORRING_TESTS=ON >/dev/null
	@cmake --build _build/$@ -j $(JOBS)
	@test/with-verdict ctest --test-dir _build/$@ -j $$((3 * $(JOBS))) --output-on-failure

# Every fuzz harness for a minute, or SECONDS, guided by coverage. Inputs that reach something new
# are kept in _build/fuzz/corpus, those that fail in _build/fuzz/found.
fuzz: setup ## run each fuzz harness for SECONDS
	@scripts/setup clang-22 libclang-rt-22-dev
	@cmake --preset fuzz >/dev/null
	@cmake --build _build/fuzz -j $(JOBS) --target fuzz_programs
	@test/sim/fuzz/run.sh _build/fuzz $(or $(SECONDS),60)

# Lives of whole clusters with faults, from seeds: make sim SEEDS=10000 NODES=3-50. One that fails
# prints how to replay it.
sim: setup configure-tests ## simulate SEEDS clusters of each class
	@cmake --build $(BUILD) -j $(JOBS) --target ringsim
	@for lives in "--seed 1 $(NODES:%=--nodes %)" "--class killed $(NODES:%=--nodes %)" \
	  "--class servers" "--class deploys" "--class mixed" "--class bank" "--class durable" \
	  "--class lasting" "--class disasters" --serverring \
	  $(foreach class,servers deploys bank durable lasting,"--class $(class) --policy unset"); \
	do $(BUILD)/test/ringsim $$lives --seeds $(or $(SEEDS),1000) --fresh || exit 1; done
	@$(BUILD)/test/ringsim --recoveries $(or $(DEPTH),6) --samples 2000 --fresh --jobs $(JOBS)

-include test/chaos/chaos.mk
