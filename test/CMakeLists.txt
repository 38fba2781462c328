find_package(GTest REQUIRED)
include(schedule.cmake)

if(SUPERVISORRING_BENCH)
  add_subdirectory(bench)
endif()

# Test code gains nothing from -O2 but minutes of compiling; what it tests keeps its own flags.
add_compile_options($<$<CONFIG:Release>:-O1>)

add_library(sr_test_paths STATIC unit/paths/test_paths.cpp)
target_include_directories(sr_test_paths PUBLIC unit/paths)
target_compile_definitions(sr_test_paths PRIVATE
  SR_TEST_DIR="${CMAKE_CURRENT_SOURCE_DIR}"
  SR_RINGNODE="$<TARGET_FILE:ringnode>"
  SR_WORKERS_GOOD="$<TARGET_FILE:counter>"
  SR_WORKERS_EMPTY="$<TARGET_FILE:workers_without_entry>"
  SR_WORKERS_LOST_SYMBOL="$<TARGET_FILE:workers_with_lost_symbol>"
  SR_WORKERS_OLD="$<TARGET_FILE:workers_of_another_abi>")

# sr_group_by_folder(SOURCES GROUP...) makes one translation unit of the sources in the folders that
# each group names, such as manager_handoff. They need the same headers, and their names do not
# clash.
function(sr_group_by_folder all_sources)
  foreach(group ${ARGN})
    string(REPLACE "_" "|" folders ${group})
    set(sources ${all_sources})
    list(FILTER sources INCLUDE REGEX "/(unit|clusters)/(storage/|placement/)?(${folders})/")
    set_source_files_properties(${sources} PROPERTIES UNITY_GROUP ${group})
  endforeach()
endfunction()

include(sim/sim_tests.cmake)
include(unit/unit_tests.cmake)

# system/ct/cpp/twin_SUITE.erl runs it against a cluster.
add_executable(client_tests unit/io/client/client_test.cpp)
target_link_libraries(client_tests PRIVATE sr_program GTest::gtest)
target_compile_options(client_tests PRIVATE -O0)

add_executable(chaos_client chaos/client.cpp)
target_link_libraries(chaos_client PRIVATE sr_program)
target_compile_options(chaos_client PRIVATE -O0)

include(system_tests.cmake)
