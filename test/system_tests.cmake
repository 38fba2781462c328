# The tests with real BEAM nodes. They use the application that `make erl` has built, so CTest runs
# them only with `-C System`. Those with the label `long` are left to `make test-all`. Those with
# the label `extra` are left to `make test-extra` and `make test-platforms`.
#
# The Makefile gives CTest seven slots for every two CPUs. A test that computes takes three. One
# that mostly waits for its nodes takes two, and a build at a low priority takes one.

# sr_system_test(NAME [LONG | EXTRA] [WAITS] [LOCK RESOURCE] [NEEDS FIXTURE] COMMAND ...)
# The command runs in the root of the project, and may begin with VARIABLE=VALUE. CI adds up the
# times of the tests for each value of the variable `kind`.
function(sr_system_test name)
  cmake_parse_arguments(PARSE_ARGV 1 arg "LONG;EXTRA;WAITS" "LOCK;NEEDS" COMMAND)
  add_test(NAME ${name} CONFIGURATIONS System WORKING_DIRECTORY ${PROJECT_SOURCE_DIR}
    COMMAND ${PROJECT_SOURCE_DIR}/.ci/stage ${kind}/${name}
      env BUILD=${PROJECT_BINARY_DIR} ${arg_COMMAND})
  set_tests_properties(${name} PROPERTIES SKIP_RETURN_CODE 77 TIMEOUT 1800
    RESOURCE_LOCK "${arg_LOCK}" FIXTURES_REQUIRED "${arg_NEEDS}")
  if(arg_LONG)
    set_tests_properties(${name} PROPERTIES LABELS long)
  elseif(arg_EXTRA)
    set_tests_properties(${name} PROPERTIES LABELS extra)
  endif()
  # The tests that take turns would otherwise run alone at the end.
  if(arg_LOCK)
    set_tests_properties(${name} PROPERTIES COST 1000)
  endif()
  if(arg_WAITS)
    set_tests_properties(${name} PROPERTIES PROCESSORS 2)
  endif()
endfunction()

# ---- builds ------------------------------------------------------------------------------------

# Each is a fixture, so the tests that do not need it run meanwhile.
set(kind builds)

# Only one Ninja can run in a folder. The higher `cost` goes first.
function(sr_build fixture cost)
  sr_system_test(build_${fixture} ${ARGN} LOCK ninja)
  set_tests_properties(build_${fixture} PROPERTIES
    FIXTURES_SETUP ${fixture} COST ${cost} TIMEOUT 3600)
endfunction()
sr_build(main_tests 1900 COMMAND test/build.sh main_tests)
# This is the longest path of `make test`. With fewer slots it ends last, on one processor.
set_tests_properties(build_main_tests PROPERTIES PROCESSORS 5)
sr_build(clients 1800 LONG COMMAND test/build.sh client_tests)
sr_build(everything 1700 LONG COMMAND test/build.sh all)
set(make make --no-print-directory -o setup -o erl -o priv JOBS=1)
sr_build(prebuilt 1600 LONG NEEDS everything COMMAND ${make} static)

# Each folder of ct/ has at least one of these.
set(main_suites checkpoint child commands connected dist distributed_supervisor everyday exec
  gen_serverring handoff_cpp layers messages mixed server server_habits shim two_languages)
list(TRANSFORM main_suites APPEND _SUITE OUTPUT_VARIABLE modules)
sr_system_test(compile_main_suites COMMAND test/system/ct/compile.sh ${modules})
set_tests_properties(compile_main_suites PROPERTIES
  FIXTURES_SETUP main_suites COST 2000 PROCESSORS 2)
sr_system_test(compile_suites LONG NEEDS main_suites
  COMMAND test/system/ct/compile.sh --other-suites)
set_tests_properties(compile_suites PROPERTIES FIXTURES_SETUP suites COST 2000)

sr_system_test(build_last_release LONG COMMAND .ci/in-background 5 test/compat/releases/build.sh)
set_tests_properties(build_last_release PROPERTIES
  FIXTURES_SETUP last_release PROCESSORS 1 TIMEOUT 3600)

# ---- fresh seeds of the simulator --------------------------------------------------------------

set(kind fresh-simulations)
set(fresh LONG NEEDS main_tests COMMAND $<TARGET_FILE:ringsim> --seeds 0 --fresh)
sr_system_test(ringsim_fresh ${fresh})
sr_system_test(ringsim_fresh_serverring ${fresh} --serverring)
sr_system_test(ringsim_fresh_mixed ${fresh} --class mixed --steps 24)
sr_system_test(ringsim_fresh_disasters ${fresh} --class disasters)
sr_system_test(ringsim_fresh_proxies ${fresh} --class servers --beams 2 --cpp-beside-beams)
foreach(class servers deploys bank durable lasting)
  sr_system_test(ringsim_fresh_${class} ${fresh} --class ${class} --policy unset)
endforeach()

# ---- Common Test -------------------------------------------------------------------------------

set(kind suites)
# `make test-macos` runs the tests with the label `portable`.
set(portable_suites ${main_suites} data_dir port quarantine)
# It uses /dev/fd, which Linux has only through /proc.
list(REMOVE_ITEM portable_suites commands)
set(suites_on_otp_29 bystanders calls_in_moves checkpoint one_member server_habits)
set(extra_suites_on_otp_29 guest membership server server_oracle)

file(GLOB suites CONFIGURE_DEPENDS system/ct/*/*_SUITE.erl chaos/soak/*_SUITE.erl)
list(TRANSFORM suites REPLACE ".*/(.*)_SUITE.erl" "\\1")
foreach(suite ${suites})
  set(options LONG NEEDS suites)
  if(suite IN_LIST main_suites)
    set(options NEEDS main_suites)
  elseif(suite STREQUAL "arm64")
    set(options EXTRA NEEDS suites)
  endif()
  sr_system_test(${suite}_SUITE ${options} WAITS COMMAND test/system/ct/suite.sh ${suite}_SUITE)
endforeach()
# The longest of the main suites would otherwise run alone at the end.
set_tests_properties(mixed_SUITE messages_SUITE PROPERTIES COST 500)
set_property(TEST twin_SUITE APPEND PROPERTY FIXTURES_REQUIRED clients)
set_property(TEST removal_SUITE rows_SUITE runbook_SUITE volume_SUITE tracing_SUITE
  direct_exec_SUITE ensure_SUITE handler_starts_SUITE
  APPEND PROPERTY FIXTURES_REQUIRED last_release)
# `make uptime` also runs it with PostgreSQL.
set_tests_properties(uptime_SUITE PROPERTIES ENVIRONMENT STORE=embedded)
foreach(suite ${suites_on_otp_29} ${extra_suites_on_otp_29})
  set(length LONG)
  if(suite IN_LIST extra_suites_on_otp_29)
    set(length EXTRA)
  endif()
  sr_system_test(${suite}_SUITE-29 ${length} WAITS NEEDS suites
    COMMAND test/system/ct/suite.sh ${suite}_SUITE-29)
endforeach()

# ---- ExUnit ------------------------------------------------------------------------------------

set(kind ExUnit)
# The tests with this lock share the machine's epmd, or build in the project's directories.
sr_system_test(elixir_servers LOCK checkout COMMAND elixir test/system/elixir/server_test.exs)
sr_system_test(legacy_stand_in LOCK checkout COMMAND sh -c "cd test/system/legacy && mix test")
sr_system_test(elixir LOCK checkout
  COMMAND sh -c "cd test/system/elixir && mix test --exclude page")
sr_system_test(manual LONG LOCK checkout
  COMMAND sh -c "cd test/system/elixir && mix test --only page")
sr_system_test(elixir-29 LONG LOCK checkout COMMAND test/install/platforms/newest-elixir.sh exunit)

list(TRANSFORM portable_suites APPEND _SUITE)
set_property(TEST ${portable_suites} elixir elixir_servers APPEND PROPERTY LABELS portable)

# ---- chaos, deploys and upgrades (chaos/README.md) ---------------------------------------------

set(kind chaos)
# The load of a run keeps one CPU busy, so they take turns.
function(sr_chaos_test name command)
  cmake_parse_arguments(PARSE_ARGV 2 arg "" "" WITH)
  sr_system_test(${name} ${arg_UNPARSED_ARGUMENTS} LOCK chaos
    COMMAND JOBS=1 ${arg_WITH} test/chaos/run.sh ${command})
endfunction()

sr_chaos_test(chaos_checker unit LONG)
sr_chaos_test(chaos_first_seeds chaos LONG WITH SEED=428)
sr_chaos_test(chaos_c_nodes chaos WITH SEED=1 SEEDS=2 POLICY=quorum EVENTS=kill_c_nodes)
sr_chaos_test(chaos_alone chaos LONG WITH SEED=9103 SEEDS=2 POLICY=quorum MEMBERS=1)
sr_chaos_test(chaos_pair chaos LONG WITH SEED=9103 SEEDS=2 POLICY=quorum MEMBERS=2)
sr_chaos_test(chaos_next_seeds chaos EXTRA WITH SEED=429 SEEDS=4)
sr_chaos_test(chaos_most_faults chaos EXTRA WITH SEED=433 SEEDS=9)
sr_chaos_test(chaos_bank chaos LONG WITH SEED=2964 POLICY=quorum BANK=1)
sr_chaos_test(chaos_bank_more chaos EXTRA WITH SEED=2965 POLICY=quorum BANK=1)
sr_chaos_test(chaos_postgres chaos EXTRA WITH SEED=104 SEEDS=2 STORE=postgres)
sr_chaos_test(chaos_postgres_bank chaos LONG WITH SEED=106 STORE=postgres BANK=1)
sr_chaos_test(chaos_postgres_bank_more chaos EXTRA WITH SEED=107 STORE=postgres BANK=1)
sr_chaos_test(chaos_large_store chaos EXTRA
  WITH SEED=83 EVENTS=replace STATES=200000 KINDS=mixed_on_demand)
sr_chaos_test(chaos_5100012 chaos EXTRA WITH SEED=5100012 STATES=0)
sr_chaos_test(chaos_durable chaos EXTRA WITH CLASS=durable SEED=13 SEEDS=2 JOBS=2)
sr_chaos_test(chaos_far chaos LONG WITH CLASS=durable SEED=15)
sr_chaos_test(chaos_lasting chaos LONG WITH CLASS=lasting SEED=5 SEEDS=2 JOBS=2)
sr_chaos_test(chaos_lasting_more chaos EXTRA WITH CLASS=lasting SEED=7 SEEDS=2 JOBS=2)
sr_chaos_test(chaos_supervisor chaos LONG WITH CLASS=supervisor SEED=1 SEEDS=2 JOBS=2)
sr_chaos_test(chaos_supervisor_more chaos EXTRA WITH CLASS=supervisor SEED=3 SEEDS=4 JOBS=2)
sr_chaos_test(chaos_crashes chaos LONG WITH CLASS=crashes SEED=4 SEEDS=2 JOBS=2)
sr_chaos_test(chaos_crashes_more chaos EXTRA WITH CLASS=crashes SEED=6 SEEDS=2 JOBS=2)
sr_chaos_test(chaos_newcomers chaos LONG WITH CLASS=newcomers SEED=1 SEEDS=2 JOBS=2)
sr_chaos_test(chaos_newcomers_postgres chaos EXTRA
  WITH CLASS=newcomers STORE=postgres SEED=72005 SEEDS=2 JOBS=2)
sr_chaos_test(chaos_newcomers_more chaos EXTRA WITH CLASS=newcomers SEED=3 SEEDS=6 JOBS=2)
sr_chaos_test(chaos_isolation chaos LONG WITH CLASS=isolation SEED=1)
sr_chaos_test(chaos_burst chaos EXTRA WITH CLASS=isolation EVENTS=burst SEED=1)
sr_chaos_test(chaos_slow_replies chaos EXTRA WITH CLASS=isolation EVENTS=slow_replies SEED=1)
sr_chaos_test(chaos_deadly_activation chaos EXTRA WITH CLASS=isolation EVENTS=poison SEED=101)
sr_chaos_test(deploys_with_faults chaos LONG WITH SEED=1824)
sr_chaos_test(deploys_with_more_faults chaos EXTRA WITH SEED=1825)
# The members of the first have no settings. `make test-upgrade` also runs both with PostgreSQL.
sr_chaos_test(upgrade upgrade LONG NEEDS last_release WITH STORE=embedded POLICY=keep_all SEED=1)
sr_chaos_test(upgrade_quorum upgrade EXTRA NEEDS last_release
  WITH STORE=embedded POLICY=quorum SEED=2)
sr_system_test(deploys EXTRA LOCK checkout
  COMMAND SEED=1 REPLACEMENTS=14 STATES=2000 test/chaos/run.sh deploys)
foreach(size 1 2 5)
  sr_system_test(deploys_of_${size} EXTRA LOCK checkout COMMAND
    MEMBERS=${size} STORE=embedded SEED=1 REPLACEMENTS=16 STATES=2000 test/chaos/run.sh deploys)
endforeach()

# ---- releases, packages and dependent projects -------------------------------------------------

set(kind packages)
sr_system_test(released_programs LONG LOCK checkout
  COMMAND test/compat/releases/tests.sh --programs)
sr_system_test(released_suites EXTRA WAITS
  COMMAND SUITES_AT_ONCE=1 test/compat/releases/tests.sh --suites)
sr_system_test(own_tools LONG COMMAND test/install/packages/own_tools.sh)
sr_system_test(docs LONG LOCK checkout COMMAND ${make} docs)
# These run Ninja themselves, so they wait until the builds have ended.
sr_system_test(packages EXTRA LOCK checkout NEEDS prebuilt COMMAND ${make} test-packages)
sr_system_test(dependency LONG LOCK checkout NEEDS prebuilt COMMAND ${make} test-dependency)
sr_system_test(app_package LONG LOCK checkout NEEDS prebuilt COMMAND ${make} test-app-package)
sr_system_test(workers EXTRA NEEDS prebuilt COMMAND test/install/dependency/workers.sh)
sr_system_test(workers-29 EXTRA NEEDS prebuilt
  COMMAND test/install/platforms/newest-elixir.sh workers)
sr_system_test(readme-29 EXTRA LOCK checkout NEEDS prebuilt
  COMMAND test/install/platforms/newest-elixir.sh readme)
sr_system_test(example LONG COMMAND ${make} test-example)
sr_system_test(example-29 EXTRA COMMAND test/install/platforms/newest-elixir.sh shop)

# ---- benchmarks --------------------------------------------------------------------------------

if(SUPERVISORRING_BENCH)
  set(kind benchmarks)
  sr_system_test(bench_smoke EXTRA NEEDS everything
    COMMAND test/bench/smoke.sh ${PROJECT_BINARY_DIR})
  set_tests_properties(bench_smoke PROPERTIES RUN_SERIAL TRUE)
endif()

# ---- slots -------------------------------------------------------------------------------------

get_directory_property(tests TESTS)
foreach(test ${tests})
  get_test_property(${test} PROCESSORS slots)
  if(NOT slots)
    set_tests_properties(${test} PROPERTIES PROCESSORS 3)
  endif()
endforeach()
