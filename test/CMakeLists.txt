find_package(GTest REQUIRED)
include(GoogleTest)

if(SUPERVISORRING_BENCH)
  add_subdirectory(bench)
endif()

# Test code gains nothing from -O3 but minutes of compiling; what it tests keeps its own flags.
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

# Whole nodes on a simulated network in virtual time (test/sim/sim_network.h).
file(GLOB sim_sources CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/sim/*.cpp)
list(FILTER sim_sources EXCLUDE REGEX "_main\\.cpp$")
add_library(sr_sim STATIC ${sim_sources})
target_include_directories(sr_sim PUBLIC ${CMAKE_CURRENT_SOURCE_DIR}/sim)
target_link_libraries(sr_sim PUBLIC sr_api)
sr_unity(sr_sim)

# Lives of whole clusters from seeds, see sim/scenario.h. system_tests.cmake adds fresh seeds.
add_executable(ringsim sim/ringsim_main.cpp)
target_link_libraries(ringsim PRIVATE sr_sim)
add_test(NAME ringsim COMMAND ringsim --seed 1 --seeds 80)
add_test(NAME ringsim_killed COMMAND ringsim --class killed --seeds 20)
add_test(NAME ringsim_servers COMMAND ringsim --class servers --seed 1 --seeds 15)
add_test(NAME ringsim_deploys COMMAND ringsim --class deploys --seed 1 --seeds 15)
add_test(NAME ringsim_unset COMMAND ringsim --class deploys --policy unset --seed 1 --seeds 15)
add_test(NAME ringsim_unset_sizes
         COMMAND ringsim --class durable --policy unset --nodes 2-5 --seed 1 --seeds 8)
add_test(NAME ringsim_mixed COMMAND ringsim --class mixed --seed 1 --seeds 12 --steps 24)
add_test(NAME ringsim_membership COMMAND ringsim --membership --nodes 40 --seeds 5)
add_test(NAME ringsim_serverring COMMAND ringsim --serverring --seeds 100)
# A member that was not up yet acknowledged the deletion of a child that it had not heard of.
add_test(NAME ringsim_deletion_while_joining COMMAND ringsim
  --seed 7701495 --nodes 3 --legacy 0 --beams 0 --steps 40 --class wild --policy keep-all)
# A member that was cut off did the same for a child whose spec had died with its port program.
add_test(NAME ringsim_deletion_of_a_lost_spec COMMAND ringsim
  --seed 4791466 --nodes 4 --legacy 0 --beams 1 --steps 40 --class stateful --policy keep-all)
# The ring goes on when a voter that has left for good in a minority is removed by force.
add_test(NAME ringsim_lost_voter COMMAND ringsim
  --seed 4791518 --nodes 6 --legacy 0 --beams 0 --steps 40 --class stateful --policy quorum)
# A member was ready before it was in a view, and the loss of the next disk stalled the ring.
add_test(NAME ringsim_ready_without_a_view COMMAND ringsim --class servers --seed 5000028)
add_test(NAME ringsim_proxies
         COMMAND ringsim --class servers --beams 2 --cpp-beside-beams --seeds 4)
# A server on a BEAM is killed because its passivation is late.
add_test(NAME ringsim_late_passivation COMMAND ringsim --class deploys --seed 7400843)
# A restarted BEAM member used the ids of its earlier requests again, and lost a message.
add_test(NAME ringsim_bank COMMAND ringsim --class bank --seed 4 --steps 16)
add_test(NAME ringsim_bank_paused COMMAND ringsim --class bank --seed 10)
add_test(NAME ringsim_bank_slice COMMAND ringsim --class bank --seed 1 --seeds 3)
# A candidate whose setup read rows was refused if the holder had written meanwhile.
add_test(NAME ringsim_rows_of_a_candidate COMMAND ringsim
  --class bank --seed 9200 --beams 0 --trace)
set_tests_properties(ringsim_rows_of_a_candidate PROPERTIES
  FAIL_REGULAR_EXPRESSION "instance ended: shutdown: not_saved: superseded")
add_test(NAME ringsim_durable COMMAND ringsim --class durable --seed 1 --seeds 30)
add_test(NAME ringsim_disasters COMMAND ringsim --class disasters --seed 1 --seeds 24)
add_test(NAME ringsim_recoveries COMMAND ringsim --recoveries 4 --samples 200)
add_test(NAME ringsim_lasting COMMAND ringsim --class lasting --seed 1 --seeds 20)
# The reads of a member begin to fail while another one checks its file.
add_test(NAME ringsim_lasting_50380 COMMAND ringsim --class lasting --seed 50380)
# A member with a failing disk got a vote while a voter was away, so no view could be written.
add_test(NAME ringsim_lasting_61355 COMMAND ringsim --class lasting --seed 61355)
# A member that had replaced its damaged file reported a loss.
add_test(NAME ringsim_lasting_156 COMMAND ringsim --class lasting --seed 156 --nodes 3)
# A server without a state kept the messages of a record that came from a late member.
add_test(NAME ringsim_late_record COMMAND ringsim --class durable --seed 810225)
add_test(NAME ringsim_bank_without_receipts COMMAND ringsim --class bank-without-receipts --seed 4)
set_tests_properties(ringsim_bank_without_receipts PROPERTIES
  PASS_REGULAR_EXPRESSION "FAILED at .* to [cs][0-9]+: expected")
add_test(NAME ringsim_replays COMMAND ringsim --seed 3 --seeds 2 --steps 15 --twice)
add_test(NAME ringsim_servers_replay COMMAND ringsim --class servers --seed 2 --twice)

# Deliberately broken cores, each of which a checker has to see. The sources that include
# cluster/crdt/mutation.h are compiled once more, and the linker prefers them to those in the libraries.
# If one is missing here, its mutant survives and the test fails.
set(mutants_of_ring cluster/gossip/membership cluster/gossip/ring_records)
set(mutants_of_others api/calls/call cluster/crdt/lww_set cluster/views/candidates
  cluster/views/electorate cluster/views/next_view cluster/views/views cluster/views/lineage
  placement/handoff/source
  placement/manager/child_manager placement/manager/holders placement/watches/disk_witness
  storage/embedded/outbox storage/interface/spliced_state supervision/timers/clock_history
  supervision/timers/member_clocks cluster/views/links storage/embedded/catch_up
  storage/embedded/replica placement/manager/child_handoffs placement/membership/cluster_claims
  placement/watches/read_lease)
add_executable(ringsim_mutants)
foreach(group mutants_of_ring mutants_of_others)
  list(TRANSFORM ${group} REPLACE ".+" "${PROJECT_SOURCE_DIR}/cnode/\\0.cpp")
  set_source_files_properties(${${group}} PROPERTIES UNITY_GROUP ${group})
  target_sources(ringsim_mutants PRIVATE ${${group}})
endforeach()
target_sources(ringsim_mutants PRIVATE sim/mutants_main.cpp)
set_source_files_properties(sim/mutants_main.cpp PROPERTIES UNITY_GROUP mutants_of_others)
sr_unity(ringsim_mutants)
target_link_options(ringsim_mutants PRIVATE LINKER:--allow-multiple-definition)
target_compile_definitions(ringsim_mutants PRIVATE SUPERVISORRING_MUTANTS)
target_link_libraries(ringsim_mutants PRIVATE sr_sim)
add_test(NAME ringsim_mutants COMMAND ringsim_mutants)

# The replicated map with one rule left out after the other, each of which its judge has to report.
file(GLOB replica_sources CONFIGURE_DEPENDS ${PROJECT_SOURCE_DIR}/cnode/storage/spec_map/*.cpp)
add_executable(replica_mutants ${replica_sources} unit/storage/spec_map/lives_test.cpp)
# It has no groups, since its last source has the one of unit_tests.
set_target_properties(replica_mutants PROPERTIES
  UNITY_BUILD ${SUPERVISORRING_UNITY} UNITY_BUILD_BATCH_SIZE 0)
target_compile_definitions(replica_mutants PRIVATE SUPERVISORRING_MUTANTS)
target_link_libraries(replica_mutants PRIVATE sr_otp GTest::gtest GTest::gtest_main)
add_test(NAME replica_mutants COMMAND replica_mutants)

# Stories: recorded text, see sim/story/story.h.
add_executable(story_tests sim/story/story.cpp sim/story/story_test.cpp)
sr_unity(story_tests)
target_link_libraries(story_tests PRIVATE sr_sim sr_test_paths GTest::gtest GTest::gtest_main)
add_test(NAME story COMMAND story_tests)

# The unit tests are one program, except for those of otp/ and worker/, which compile longest.
file(GLOB_RECURSE unit_sources CONFIGURE_DEPENDS unit/*.cpp sim/clusters/*.cpp)
list(FILTER unit_sources EXCLUDE REGEX "/unit/(io|paths)/")
file(GLOB_RECURSE node_sources CONFIGURE_DEPENDS unit/otp/*.cpp unit/worker/*.cpp
  sim/clusters/worker/*.cpp)
list(REMOVE_ITEM unit_sources ${node_sources})
add_executable(unit_tests ${unit_sources})
add_executable(node_tests ${node_sources})
foreach(program unit_tests node_tests)
  target_link_libraries(${program} PRIVATE
    sr_sim sr_test_paths ErlInterface::ei
    GTest::gtest GTest::gtest_main)
  target_include_directories(${program} PRIVATE unit sim/clusters)
endforeach()
# The tests of modules that need the same headers are one translation unit.
foreach(group cluster_spec.map manager_handoff_embedded_postgres
    supervision_api_owners_stats_legacy_checkpoints_specs)
  string(REPLACE "_" "|" folders ${group})
  set(sources ${unit_sources})
  list(FILTER sources INCLUDE REGEX "/(unit|clusters)/(storage/|placement/)?(${folders})/")
  set_source_files_properties(${sources} PROPERTIES UNITY_GROUP ${group})
endforeach()
sr_unity(unit_tests)
sr_unity(node_tests)
if(NOT SUPERVISORRING_UNITY)
  target_precompile_headers(unit_tests PRIVATE <gtest/gtest.h> <functional> <map> <memory>)
endif()
# These tests are short, so optimizing them takes longer than it saves. That is not so for the rest.
target_compile_options(node_tests PRIVATE $<$<CONFIG:Release>:-O0>)
add_test(NAME unit COMMAND unit_tests)
add_test(NAME unit_node COMMAND node_tests)

# system/ct/cpp/twin_SUITE.erl runs it against a cluster.
add_executable(client_tests unit/io/client/client_test.cpp)
target_link_libraries(client_tests PRIVATE sr_program GTest::gtest)
target_compile_options(client_tests PRIVATE -O0)

add_executable(chaos_client chaos/client.cpp)
target_link_libraries(chaos_client PRIVATE sr_program)
target_compile_options(chaos_client PRIVATE -O0)

add_subdirectory(unit/compiler)
add_subdirectory(sim/fuzz)
add_subdirectory(unit/io)

# `make test` builds only these, so a test of any other program needs the label `long`.
add_custom_target(main_tests DEPENDS unit_tests ringsim tenant_db_test)
set_tests_properties(ringsim ringsim_killed ringsim_servers ringsim_deploys ringsim_bank_slice
  ringsim_bank_without_receipts ringsim_lasting replica_mutants story unit_node
  PROPERTIES LABELS long)
set_tests_properties(ringsim_mutants PROPERTIES LABELS extra)

# With `-C System`, CTest builds the programs itself (system_tests.cmake).
get_directory_property(tests TESTS)
set_tests_properties(${tests} PROPERTIES FIXTURES_REQUIRED main_tests)
set_tests_properties(ringsim_mutants replica_mutants story unit_node
  PROPERTIES FIXTURES_REQUIRED everything)
# It would otherwise run alone at the end of `make test`.
set_tests_properties(unit PROPERTIES COST 500)

# A full build checks that the code for macOS compiles.
set_target_properties(ringnode_portable PROPERTIES EXCLUDE_FROM_ALL OFF)

include(system_tests.cmake)
