# The tests with real BEAM nodes. schedule.cmake explains the functions.

# These targets are built already, and other tests use them meanwhile.
set(make make --no-print-directory -o setup -o erl -o priv JOBS=1)
sr_fixture(prebuilt LOCK ninja COMMAND ${make} static)
sr_fixture(last_release COMMAND .ci/in-background 5 test/compat/releases/build.sh)
set_tests_properties(build_last_release PROPERTIES PROCESSORS 1)

# ---- Common Test -------------------------------------------------------------------------------

# Each folder of system/ct/ has at least one of these.
set(main_suites checkpoint child commands connected dist distributed_supervisor everyday exec
  gen_serverring handoff_cpp layers messages mixed server server_habits shim two_languages)
list(TRANSFORM main_suites APPEND _SUITE)
sr_fixture(main_suites WAITS COMMAND test/system/ct/compile.sh ${main_suites})
sr_fixture(suites NEEDS main_suites COMMAND test/system/ct/compile.sh --other-suites)

set(suites_with_the_last_release
  direct_exec ensure handler_starts removal rows runbook tracing volume)
list(TRANSFORM suites_with_the_last_release APPEND _SUITE)

# sr_suite(TEST SUITE OPTION_OF_SR_SCHEDULE... [WITH VARIABLE=VALUE...])
function(sr_suite name suite)
  cmake_parse_arguments(PARSE_ARGV 2 arg "" "" WITH)
  set(needs suites)
  if(suite IN_LIST main_suites)
    set(needs main_suites)
  elseif(suite IN_LIST suites_with_the_last_release)
    list(APPEND needs last_release)
  elseif(suite STREQUAL twin_SUITE)
    list(APPEND needs BUILDS client_tests)
  endif()
  sr_system_test(${name} ${arg_UNPARSED_ARGUMENTS} WAITS NEEDS ${needs}
    COMMAND ${arg_WITH} test/system/ct/suite.sh ${suite})
endfunction()

file(GLOB suite_files CONFIGURE_DEPENDS system/ct/*/*_SUITE.erl)
# It needs `make test-arm64`.
list(FILTER suite_files EXCLUDE REGEX /arm64_SUITE)
foreach(file ${suite_files})
  cmake_path(GET file STEM suite)
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${file})
  file(READ ${file} source)
  set(part system)
  set(when ALWAYS)
  if(suite IN_LIST main_suites)
    set(when MAIN)
  endif()

  # The group `postgres` repeats a suite's cases, and so takes turns, except in a conformance suite.
  if(source MATCHES "{group, postgres}" AND NOT suite MATCHES conformance)
    sr_suite(${suite} ${suite} ${when} WITH STORE=embedded)
    sr_suite(${suite}-postgres ${suite} EVERY 3 WITH STORE=postgres)
  else()
    sr_suite(${suite} ${suite} ${when})
  endif()

  # wire_kit checks times for its suites.
  if(source MATCHES "promptness|wire_kit")
    set(part timed)
    sr_suite(timed_${suite} ${suite} WITH TIMED=1)
    set_tests_properties(timed_${suite} PROPERTIES RUN_SERIAL TRUE)
  endif()
endforeach()

set(part system)
foreach(suite bystanders calls_in_moves checkpoint one_member server_habits)
  sr_suite(${suite}_SUITE-29 ${suite}_SUITE-29 EVERY 3)
endforeach()
foreach(suite guest membership server server_oracle)
  sr_suite(${suite}_SUITE-29 ${suite}_SUITE-29)
endforeach()

# ---- ExUnit ------------------------------------------------------------------------------------

# The tests with this lock share the machine's epmd, or build in the project's directories.
set(mix_test "cd test/system/elixir && mix test")
sr_system_test(elixir MAIN LOCK checkout COMMAND sh -c "${mix_test} --exclude page")
sr_system_test(elixir_servers MAIN LOCK checkout COMMAND elixir test/system/elixir/server_test.exs)
sr_system_test(legacy_stand_in MAIN LOCK checkout
  COMMAND sh -c "cd test/system/legacy && mix test")
sr_system_test(manual ALWAYS LOCK checkout COMMAND sh -c "${mix_test} --only page")
set(newest_elixir test/install/platforms/newest-elixir.sh)
sr_system_test(elixir-29 EVERY 3 LOCK checkout COMMAND ${newest_elixir} exunit)

sr_system_test(reports ALWAYS NEEDS main_suites COMMAND test/system/reports.sh)

# `make test-macos` runs these. commands_SUITE uses /dev/fd, which Linux has only through /proc.
set(portable_tests ${main_suites} data_dir_SUITE port_SUITE quarantine_SUITE elixir elixir_servers)
list(REMOVE_ITEM portable_tests commands_SUITE)
set_property(TEST ${portable_tests} APPEND PROPERTY LABELS portable)

# ---- chaos and deploys (chaos/README.md) -------------------------------------------------------

set(part chaos)
# sr_chaos(TEST COMMAND_OF_RUN_SH OPTION_OF_SR_SCHEDULE... [WITH VARIABLE=VALUE...])
# The load of a run keeps one CPU busy, so only one runs at a time.
function(sr_chaos name command)
  cmake_parse_arguments(PARSE_ARGV 2 arg "" "" WITH)
  sr_system_test(${name} ${arg_UNPARSED_ARGUMENTS} LOCK chaos BUILDS chaos_client
    COMMAND JOBS=1 ${arg_WITH} test/chaos/run.sh ${command})
endfunction()

sr_chaos(chaos_checker unit ALWAYS)
sr_chaos(chaos_planted_loss planted EVERY 3)
sr_chaos(chaos_c_nodes chaos MAIN WITH SEED=1 POLICY=quorum EVENTS=kill_c_nodes)

sr_chaos(chaos_bank chaos EVERY 3 WITH SEED=2964 POLICY=quorum BANK=1)
sr_chaos(chaos_postgres_bank chaos EVERY 3 WITH SEED=106 STORE=postgres BANK=1)
sr_chaos(chaos_first_seeds chaos EVERY 3 WITH SEED=428)
sr_chaos(chaos_lasting chaos EVERY 3 WITH CLASS=lasting SEED=5 SEEDS=2 JOBS=2)
sr_chaos(chaos_isolation chaos EVERY 3 WITH CLASS=isolation SEED=1)
sr_chaos(chaos_far chaos EVERY 3 WITH CLASS=durable SEED=15)
sr_chaos(chaos_supervisor chaos EVERY 3 WITH CLASS=supervisor SEED=1 SEEDS=2 JOBS=2)
sr_chaos(chaos_crashes chaos EVERY 3 WITH CLASS=crashes SEED=4 SEEDS=2 JOBS=2)
sr_chaos(chaos_newcomers chaos EVERY 3 WITH CLASS=newcomers SEED=1 SEEDS=2 JOBS=2)
sr_chaos(chaos_overload chaos EVERY 3 WITH CLASS=overload SEED=1 EVENTS=activations)
sr_chaos(chaos_alone chaos EVERY 3 WITH SEED=9103 SEEDS=2 POLICY=quorum MEMBERS=1)
sr_chaos(chaos_pair chaos EVERY 3 WITH SEED=9103 SEEDS=2 POLICY=quorum MEMBERS=2)
sr_chaos(deploys_with_faults chaos EVERY 3 WITH SEED=1824)
sr_chaos(chaos_c_nodes_more chaos EVERY 3 WITH SEED=2 POLICY=quorum EVENTS=kill_c_nodes)

sr_chaos(chaos_next_seeds chaos WITH SEED=429 SEEDS=4)
sr_chaos(chaos_most_faults chaos WITH SEED=433 SEEDS=9)
sr_chaos(chaos_bank_more chaos WITH SEED=2965 POLICY=quorum BANK=1)
sr_chaos(chaos_postgres chaos WITH SEED=104 SEEDS=2 STORE=postgres)
sr_chaos(chaos_postgres_bank_more chaos WITH SEED=107 STORE=postgres BANK=1)
sr_chaos(chaos_large_store chaos WITH SEED=83 EVENTS=replace STATES=200000 KINDS=mixed_on_demand)
sr_chaos(chaos_5100012 chaos WITH SEED=5100012 STATES=0)
sr_chaos(chaos_durable chaos WITH CLASS=durable SEED=13 SEEDS=2 JOBS=2)
sr_chaos(chaos_lasting_more chaos WITH CLASS=lasting SEED=7 SEEDS=2 JOBS=2)
sr_chaos(chaos_supervisor_more chaos WITH CLASS=supervisor SEED=3 SEEDS=4 JOBS=2)
sr_chaos(chaos_crashes_more chaos WITH CLASS=crashes SEED=6 SEEDS=2 JOBS=2)
sr_chaos(chaos_newcomers_postgres chaos
  WITH CLASS=newcomers STORE=postgres SEED=72005 SEEDS=2 JOBS=2)
sr_chaos(chaos_newcomers_more chaos WITH CLASS=newcomers SEED=3 SEEDS=6 JOBS=2)
sr_chaos(chaos_overload_more chaos WITH CLASS=overload SEED=2)
sr_chaos(chaos_burst chaos WITH CLASS=isolation EVENTS=burst SEED=1)
sr_chaos(chaos_slow_replies chaos WITH CLASS=isolation EVENTS=slow_replies SEED=1)
sr_chaos(chaos_deadly_activation chaos WITH CLASS=isolation EVENTS=poison SEED=101)
sr_chaos(deploys_with_more_faults chaos WITH SEED=1825)

sr_system_test(deploys LOCK checkout
  COMMAND SEED=1 REPLACEMENTS=14 STATES=2000 test/chaos/run.sh deploys)
foreach(size 1 2 5)
  sr_system_test(deploys_of_${size} LOCK checkout COMMAND
    MEMBERS=${size} STORE=embedded SEED=1 REPLACEMENTS=16 STATES=2000 test/chaos/run.sh deploys)
endforeach()

sr_suite(soak_SUITE soak_SUITE EVERY 2)
# `make uptime` also runs it with PostgreSQL.
sr_suite(uptime_SUITE uptime_SUITE EVERY 2 WITH STORE=embedded)

# ---- the same with the machine to themselves, so that the promised times count -----------------

set(part timed)
function(sr_timed_chaos name command)
  sr_chaos(timed_${name} ${command} WITH TIMED=1 ${ARGN})
  set_tests_properties(timed_${name} PROPERTIES RUN_SERIAL TRUE)
endfunction()

sr_timed_chaos(chaos chaos SEED=428 SEEDS=2)
sr_timed_chaos(chaos_bank chaos SEED=2964 POLICY=quorum BANK=1)
sr_timed_chaos(chaos_postgres_bank chaos SEED=106 STORE=postgres BANK=1)
sr_timed_chaos(chaos_durable chaos CLASS=durable SEED=13 SEEDS=3)
sr_timed_chaos(chaos_isolation chaos CLASS=isolation SEED=1)
sr_timed_chaos(chaos_burst chaos CLASS=isolation EVENTS=burst,slow_replies SEED=1)
sr_timed_chaos(chaos_lasting chaos CLASS=lasting SEED=5 SEEDS=4)
sr_timed_chaos(chaos_supervisor chaos CLASS=supervisor SEED=1)
sr_timed_chaos(chaos_crashes chaos CLASS=crashes SEED=4 SEEDS=2)
sr_timed_chaos(chaos_newcomers chaos CLASS=newcomers SEED=1)
sr_timed_chaos(chaos_overload chaos CLASS=overload SEED=27011001)
sr_timed_chaos(deploys deploys STORE=embedded SEED=1 REPLACEMENTS=14 STATES=2000)

# ---- the last release --------------------------------------------------------------------------

set(part compat)
# The members of the first have no settings. `make test-upgrade` also runs both with PostgreSQL.
sr_chaos(upgrade upgrade EVERY 3 NEEDS last_release WITH STORE=embedded POLICY=quorum SEED=2)
sr_chaos(upgrade_keep_all upgrade NEEDS last_release WITH STORE=embedded POLICY=keep_all SEED=1)
sr_system_test(released_programs EVERY 3 LOCK checkout
  COMMAND test/compat/releases/tests.sh --programs)
sr_system_test(released_suites WAITS BUILDS client_tests
  COMMAND SUITES_AT_ONCE=1 test/compat/releases/tests.sh --suites)
set_tests_properties(released_suites PROPERTIES TIMEOUT 7200)

# ---- packages and dependent projects -----------------------------------------------------------

set(part install)
set(dependency test/install/dependency)
# These build in the checkout, some of them with Ninja.
set(in_checkout LOCK checkout ninja NEEDS prebuilt)
sr_system_test(own_tools ALWAYS COMMAND test/install/packages/own_tools.sh)
sr_system_test(docs ALWAYS LOCK checkout COMMAND ${make} docs)

# Each of these builds and runs a project that depends on this one.
foreach(way readme rebar_checkouts mix_git rebar_git cmake_user cluster_example zstd_example
    static_postgres)
  sr_system_test(dependency_${way} EVERY 3 ${in_checkout}
    COMMAND ${dependency}/run.sh ${way})
endforeach()
foreach(language elixir erlang cpp)
  sr_system_test(tutorial_${language} ${in_checkout}
    COMMAND ${dependency}/run.sh ${language}_tutorial)
endforeach()

sr_system_test(app_package EVERY 3 ${in_checkout}
  COMMAND test/install/packages/application.sh)
sr_system_test(example EVERY 3 COMMAND elixir test/install/example/ticket_shop.exs)
sr_system_test(example-29 COMMAND ${newest_elixir} shop)
sr_system_test(workers ${in_checkout} COMMAND ${dependency}/workers.sh)
sr_system_test(workers-29 ${in_checkout} COMMAND ${newest_elixir} workers)
sr_system_test(readme-29 ${in_checkout} COMMAND ${newest_elixir} readme)

sr_fixture(packages LOCK checkout ninja COMMAND ${make} release-binaries)
sr_system_test(packages NEEDS packages COMMAND test/install/packages/run.sh _build/dist)

# ---- benchmarks --------------------------------------------------------------------------------

if(SUPERVISORRING_BENCH)
  set(part bench)
  sr_system_test(bench_smoke BUILDS all COMMAND test/bench/smoke.sh ${PROJECT_BINARY_DIR})
  set_tests_properties(bench_smoke PROPERTIES RUN_SERIAL TRUE)
endif()
