# Tests that need sockets, files, processes or the built program: one binary, apart from the unit tests, which need none.
file(GLOB io_sources CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/*.cpp)
add_executable(io_tests ${io_sources})
target_link_libraries(io_tests PRIVATE sr_cli sr_test_paths GTest::gtest GTest::gtest_main)
# The tests include private headers with Asio, which the program has in a namespace of its own.
target_compile_definitions(io_tests PRIVATE $<TARGET_PROPERTY:sr_program,COMPILE_DEFINITIONS>)
sr_unity(io_tests)
if(NOT SUPERVISORRING_UNITY)
  target_precompile_headers(io_tests PRIVATE <gtest/gtest.h> <functional> <memory>)
endif()

# Shared objects that cannot be used, each for one reason.
add_library(workers_without_entry MODULE workers/without_entry.cc)
add_library(workers_of_another_abi MODULE workers/another_abi.cc)
add_library(workers_with_lost_symbol MODULE workers/lost_symbol.cc)

add_dependencies(io_tests ringnode counter workers_without_entry workers_of_another_abi
  workers_with_lost_symbol)
# A node whose children do not return ends the program, with status 0. The report is written last.
function(sr_io_test name variables)
  set(run "${variables} $<TARGET_FILE:io_tests> --gtest_brief=1 --gtest_output=xml:${name}.xml")
  add_test(NAME ${name} COMMAND sh -c "rm -f ${name}.xml && ${run} && test -s ${name}.xml")
  sr_schedule(${name} ${ARGN} BUILDS io_tests)
  # Its sockets and clocks are real.
  set_tests_properties(${name} PROPERTIES RUN_SERIAL TRUE)
endfunction()
sr_io_test(io "" ALWAYS)
block()
  set(part timed)
  sr_io_test(timed_io TIMED=1)
endblock()

# A step of the wall clock stalled the disk writers, whose timed waits followed that clock.
if(CMAKE_SYSTEM_NAME STREQUAL "Linux")
  add_test(NAME io_waits_are_monotonic COMMAND ${CMAKE_NM} --dynamic $<TARGET_FILE:ringnode>)
  set_tests_properties(io_waits_are_monotonic PROPERTIES
    PASS_REGULAR_EXPRESSION pthread_cond_clockwait)
  sr_schedule(io_waits_are_monotonic MAIN)
endif()
