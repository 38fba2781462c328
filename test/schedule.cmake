# Which command runs a test. test/run selects by the labels that sr_schedule() gives.
#
# test/run gives CTest seven slots for every two CPUs. A test that computes takes three. One that
# mostly waits for its nodes takes two, and a build at a low priority takes one.

# sr_schedule(TEST... [MAIN | ALWAYS | EVERY N] [BUILDS TARGET...] [NEEDS FIXTURE...] [WAITS]
#             [LOCK RESOURCE...])
#
#   MAIN       `make test` runs them, and so do the two larger commands.
#   ALWAYS     `make test-all` runs them in each turn.
#   EVERY N    `make test-all` runs each in every Nth of its six turns, and shares them out evenly.
#
# Only `make test-full` runs a test that has none of these. The variable `part` names its part.
function(sr_schedule)
  cmake_parse_arguments(PARSE_ARGV 0 arg "MAIN;ALWAYS;WAITS" "EVERY" "BUILDS;NEEDS;LOCK")
  foreach(target ${arg_BUILDS})
    sr_build_fixture(${target})
  endforeach()

  foreach(test ${arg_UNPARSED_ARGUMENTS})
    set(labels ${part})
    if(arg_MAIN)
      list(APPEND labels main)
    elseif(arg_ALWAYS)
      list(APPEND labels always)
    elseif(arg_EVERY)
      sr_add_turns(labels ${arg_EVERY})
    endif()
    set_property(TEST ${test} APPEND PROPERTY LABELS ${labels})
    set_tests_properties(${test} PROPERTIES PROCESSORS 3 TIMEOUT 1800 SKIP_RETURN_CODE 77
      RESOURCE_LOCK "${arg_LOCK}" FIXTURES_REQUIRED "${arg_BUILDS};${arg_NEEDS}")

    if(arg_WAITS)
      set_tests_properties(${test} PROPERTIES PROCESSORS 2)
    endif()
    # The tests that share a lock would otherwise run alone at the end.
    if(arg_LOCK)
      set_tests_properties(${test} PROPERTIES COST 1000)
    endif()
  endforeach()
endfunction()

# Appends the turns of the next test to the list. Each test begins one turn later than the last.
function(sr_add_turns list every)
  get_property(earlier GLOBAL PROPERTY SR_TESTS_EVERY_${every})
  string(LENGTH "${earlier}" count)
  set_property(GLOBAL APPEND_STRING PROPERTY SR_TESTS_EVERY_${every} x)

  math(EXPR first "${count} % ${every}")
  foreach(turn RANGE ${first} 5 ${every})
    list(APPEND ${list} turn${turn})
  endforeach()
  return(PROPAGATE ${list})
endfunction()

# sr_system_test(NAME OPTION_OF_SR_SCHEDULE... COMMAND [VARIABLE=VALUE...] COMMAND...)
#
# Such a test uses the application that `make erl` has built, so CTest runs it only with
# `-C System`. Its command runs in the root of the project, and CI measures its CPU time.
function(sr_system_test name)
  cmake_parse_arguments(PARSE_ARGV 1 arg "" "" COMMAND)
  add_test(NAME ${name} CONFIGURATIONS System WORKING_DIRECTORY ${PROJECT_SOURCE_DIR}
    COMMAND ${PROJECT_SOURCE_DIR}/.ci/stage ${part}/${name}
      env BUILD=${PROJECT_BINARY_DIR} ${arg_COMMAND})
  sr_schedule(${name} ${arg_UNPARSED_ARGUMENTS})
endfunction()

# sr_fixture(FIXTURE OPTION_OF_SR_SYSTEM_TEST...) prepares something for the tests that need it.
# The other tests run meanwhile, and nothing is prepared for a test that is left out.
function(sr_fixture fixture)
  set(part builds)
  sr_system_test(build_${fixture} ${ARGN})
  set_tests_properties(build_${fixture} PROPERTIES FIXTURES_SETUP ${fixture} COST 2000 TIMEOUT 3600)
endfunction()

# Only one Ninja can run in a folder.
function(sr_build_fixture target)
  get_property(built GLOBAL PROPERTY SR_BUILD_FIXTURES)
  if(NOT target IN_LIST built)
    set_property(GLOBAL APPEND PROPERTY SR_BUILD_FIXTURES ${target})
    sr_fixture(${target} LOCK ninja COMMAND test/build.sh ${target})
  endif()
endfunction()
