# The GoogleTest units that need no simulated cluster. The paths are below test/.
set(part unit)

# node_tests has those on a simulated network, and those of the public headers' templates.
file(GLOB_RECURSE unit_sources CONFIGURE_DEPENDS unit/*.cpp)
list(FILTER unit_sources EXCLUDE REGEX "/unit/(io|paths)/")
set(node_sources ${unit_sources})
list(FILTER node_sources INCLUDE REGEX "/unit/(otp|worker|storage/postgres)/")
list(REMOVE_ITEM unit_sources ${node_sources})

add_executable(unit_tests ${unit_sources})
add_executable(node_tests ${node_sources})
sr_group_by_folder("${unit_sources}" cluster_spec.map manager_handoff_embedded
  supervision_api_owners_stats_checkpoints)
sr_group_by_folder("${node_sources}" worker)

target_link_libraries(unit_tests PRIVATE sr_api)
target_link_libraries(node_tests PRIVATE sr_sim_network ErlInterface::ei)
foreach(program unit_tests node_tests)
  target_link_libraries(${program} PRIVATE sr_test_paths GTest::gtest GTest::gtest_main)
  target_include_directories(${program} PRIVATE unit)
  # These tests are short, so optimizing them takes longer than it saves.
  target_compile_options(${program} PRIVATE $<$<CONFIG:Release>:-O0>)
  sr_unity(${program})
endforeach()
if(NOT SUPERVISORRING_UNITY)
  target_precompile_headers(unit_tests PRIVATE <gtest/gtest.h> <functional> <map> <memory>)
endif()

add_test(NAME unit COMMAND unit_tests --gtest_brief=1)
sr_schedule(unit MAIN BUILDS unit_tests)
add_test(NAME unit_node COMMAND node_tests --gtest_brief=1)
sr_schedule(unit_node ALWAYS BUILDS node_tests)

add_test(NAME tenant_db COMMAND tenant_db_test --gtest_brief=1)
sr_schedule(tenant_db ALWAYS BUILDS tenant_db_test)

# A full build checks that the code for macOS compiles.
set_target_properties(ringnode_portable PROPERTIES EXCLUDE_FROM_ALL OFF)
add_test(NAME portable_program COMMAND ringnode_portable --version)
sr_schedule(portable_program ALWAYS BUILDS ringnode_portable)

add_subdirectory(unit/compiler)
add_subdirectory(unit/io)
