# The tests that run whole clusters in virtual time. The paths are below test/.
set(part sim)

# Nodes without the rest of a member, on a simulated network. The unit tests of otp/ use it too.
set(network_sources sim/sim_network.cpp sim/sim_effects.cpp sim/sim_epmd.cpp)
add_library(sr_sim_network STATIC ${network_sources})
target_include_directories(sr_sim_network PUBLIC sim)
target_link_libraries(sr_sim_network PUBLIC sr_api)
sr_unity(sr_sim_network)

file(GLOB sim_sources CONFIGURE_DEPENDS RELATIVE ${CMAKE_CURRENT_SOURCE_DIR} sim/*.cpp)
list(FILTER sim_sources EXCLUDE REGEX "_main\\.cpp$")
list(REMOVE_ITEM sim_sources ${network_sources})
add_library(sr_sim STATIC ${sim_sources})
target_link_libraries(sr_sim PUBLIC sr_sim_network)
sr_unity(sr_sim)

# ---- runs from seeds (scenario.h) --------------------------------------------------------------

add_executable(ringsim sim/ringsim_main.cpp)
target_link_libraries(ringsim PRIVATE sr_sim)

function(sr_ringsim name)
  cmake_parse_arguments(PARSE_ARGV 1 arg "" "" ARGS)
  add_test(NAME ${name} COMMAND ringsim ${arg_ARGS})
  sr_schedule(${name} ${arg_UNPARSED_ARGUMENTS} BUILDS ringsim)
endfunction()

sr_ringsim(ringsim_unset ALWAYS ARGS --class deploys --policy unset --seed 1 --seeds 15)
sr_ringsim(ringsim_unset_sizes ALWAYS
  ARGS --class durable --policy unset --nodes 2-5 --seed 1 --seeds 8)
sr_ringsim(ringsim_mixed ALWAYS ARGS --class mixed --seed 1 --seeds 12 --steps 24)
sr_ringsim(ringsim_membership ALWAYS ARGS --membership --nodes 40 --seeds 5)
sr_ringsim(ringsim_serverring ALWAYS ARGS --serverring --seeds 100)
sr_ringsim(ringsim_proxies ALWAYS ARGS --class servers --beams 2 --cpp-beside-beams --seeds 4)
sr_ringsim(ringsim_replays ALWAYS ARGS --seed 3 --seeds 2 --steps 15 --twice)
sr_ringsim(ringsim_servers_replay ALWAYS ARGS --class servers --seed 2 --twice)
sr_ringsim(ringsim_bank_without_receipts ALWAYS ARGS --class bank-without-receipts --seed 4)
set_tests_properties(ringsim_bank_without_receipts PROPERTIES
  PASS_REGULAR_EXPRESSION "FAILED at .* to [cs][0-9]+: expected")

# These ranges are long.
sr_ringsim(ringsim EVERY 3 ARGS --seed 1 --seeds 80)
sr_ringsim(ringsim_killed EVERY 3 ARGS --class killed --seeds 20)
sr_ringsim(ringsim_servers EVERY 3 ARGS --class servers --seed 1 --seeds 15)
sr_ringsim(ringsim_deploys EVERY 3 ARGS --class deploys --seed 1 --seeds 15)
sr_ringsim(ringsim_bank_slice EVERY 3 ARGS --class bank --seed 1 --seeds 3)
sr_ringsim(ringsim_durable EVERY 3 ARGS --class durable --seed 1 --seeds 30)
sr_ringsim(ringsim_disasters EVERY 3 ARGS --class disasters --seed 1 --seeds 24)
sr_ringsim(ringsim_recoveries EVERY 3 ARGS --recoveries 4 --samples 200)
sr_ringsim(ringsim_histories EVERY 3 ARGS --histories 4)
sr_ringsim(ringsim_meetings EVERY 3 ARGS --meetings all)
sr_ringsim(ringsim_lasting EVERY 3 ARGS --class lasting --seed 1 --seeds 20)

# The seed of these follows from the commit.
function(sr_fresh_seed name)
  list(JOIN ARGN " " arguments)
  sr_system_test(ringsim_fresh${name} ALWAYS BUILDS ringsim
    COMMAND sh -c "$<TARGET_FILE:ringsim> --seed $(test/commit-seed) --seeds 1 ${arguments}")
endfunction()
sr_fresh_seed("")
sr_fresh_seed(_serverring --serverring)
sr_fresh_seed(_mixed --class mixed --steps 24)
sr_fresh_seed(_disasters --class disasters)
sr_fresh_seed(_proxies --class servers --beams 2 --cpp-beside-beams)
foreach(class servers deploys bank durable lasting)
  sr_fresh_seed(_${class} --class ${class} --policy unset)
endforeach()

# ---- seeds that have found a bug ---------------------------------------------------------------

# A member that was not up yet acknowledged the deletion of a child that it had not heard of.
sr_ringsim(ringsim_deletion_while_joining ALWAYS
  ARGS --seed 7701495 --nodes 3 --legacy 0 --beams 0 --steps 40 --class wild --policy keep-all)
# A member that was cut off did the same for a child whose spec had died with its port program.
sr_ringsim(ringsim_deletion_of_a_lost_spec ALWAYS
  ARGS --seed 4791466 --nodes 4 --legacy 0 --beams 1 --steps 40 --class stateful --policy keep-all)
# The ring goes on when a voter that has left for good in a minority is removed by force.
sr_ringsim(ringsim_lost_voter ALWAYS
  ARGS --seed 4791518 --nodes 6 --legacy 0 --beams 0 --steps 40 --class stateful --policy quorum)
# A member was ready before it was in a view, and the loss of the next disk stalled the ring.
sr_ringsim(ringsim_ready_without_a_view ALWAYS ARGS --class servers --seed 5000028)
# A server on a BEAM is killed because its passivation is late.
sr_ringsim(ringsim_late_passivation ALWAYS ARGS --class deploys --seed 7400843)
# A restarted BEAM member used the ids of its earlier requests again, and lost a message.
sr_ringsim(ringsim_bank ALWAYS ARGS --class bank --seed 4 --steps 16)
sr_ringsim(ringsim_bank_paused ALWAYS ARGS --class bank --seed 10)
# The reads of a member begin to fail while another one checks its file.
sr_ringsim(ringsim_lasting_50380 ALWAYS ARGS --class lasting --seed 50380)
# A member with a failing disk got a vote while a voter was away, so no view could be written.
sr_ringsim(ringsim_lasting_61355 ALWAYS ARGS --class lasting --seed 61355)
# A member that had replaced its damaged file reported a loss.
sr_ringsim(ringsim_lasting_156 ALWAYS ARGS --class lasting --seed 156 --nodes 3)
# A member on an old disk reported a loss, although it had lost its vote and vouched for nothing.
sr_ringsim(ringsim_old_disk_without_a_vote ALWAYS
  ARGS --seed 9801043 --nodes 5 --legacy 0 --beams 3 --steps 40 --class durable --policy unset)
# A server without a state kept the messages of a record that came from a late member.
sr_ringsim(ringsim_late_record ALWAYS ARGS --class durable --seed 810225)
# A candidate whose setup read rows was refused if the holder had written meanwhile.
sr_ringsim(ringsim_rows_of_a_candidate ALWAYS ARGS --class bank --seed 9200 --beams 0 --trace)
set_tests_properties(ringsim_rows_of_a_candidate PROPERTIES
  FAIL_REGULAR_EXPRESSION "instance ended: shutdown: not_saved: superseded")

# ---- GoogleTest on simulated clusters, and recorded traces (story/story.h) ----------------------

file(GLOB_RECURSE cluster_sources CONFIGURE_DEPENDS sim/clusters/*.cpp)
add_executable(cluster_tests ${cluster_sources})
target_include_directories(cluster_tests PRIVATE unit sim/clusters)
sr_group_by_folder("${cluster_sources}" cluster handoff_embedded_worker)
sr_unity(cluster_tests)

add_executable(story_tests sim/story/story.cpp sim/story/story_test.cpp)
sr_unity(story_tests)

foreach(name cluster story)
  target_link_libraries(${name}_tests PRIVATE sr_sim sr_test_paths GTest::gtest GTest::gtest_main)
  add_test(NAME sim_${name} COMMAND ${name}_tests --gtest_brief=1)
  sr_schedule(sim_${name} ALWAYS BUILDS ${name}_tests)
endforeach()

add_subdirectory(sim/fuzz)

# ---- mutants -----------------------------------------------------------------------------------

# Deliberately broken cores, each of which a checker has to see. The sources that include
# cluster/crdt/mutation.h are compiled once more, and the linker prefers them to those in the
# libraries. If one is missing here, its mutant survives and the test fails.
set(mutants_of_ring cluster/gossip/membership cluster/gossip/ring_records)
set(mutants_of_others api/calls/call cluster/crdt/lww_set cluster/views/candidates
  cluster/views/autopilot cluster/views/electorate cluster/views/next_view
  cluster/views/views cluster/views/lineage
  cluster/views/view_leader cluster/views/cluster_identity cluster/views/cluster_relations
  placement/handoff/source
  placement/manager/child_manager placement/manager/holders placement/watches/disk_witness
  storage/embedded/outbox storage/interface/spliced_state supervision/timers/clock_history
  supervision/timers/member_clocks cluster/views/links storage/embedded/catch_up
  storage/embedded/replica placement/manager/child_handoffs placement/membership/cluster_claims
  placement/membership/connected_nodes placement/watches/read_lease)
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
sr_schedule(ringsim_mutants BUILDS ringsim_mutants)

# The replicated map with one rule left out after the other, each of which its judge has to report.
file(GLOB replica_sources CONFIGURE_DEPENDS ${PROJECT_SOURCE_DIR}/cnode/storage/spec_map/*.cpp)
add_executable(replica_mutants ${replica_sources} unit/storage/spec_map/lives_test.cpp)
# It has no groups, since its last source has the one of unit_tests.
set_target_properties(replica_mutants PROPERTIES
  UNITY_BUILD ${SUPERVISORRING_UNITY} UNITY_BUILD_BATCH_SIZE 0)
target_compile_definitions(replica_mutants PRIVATE SUPERVISORRING_MUTANTS)
target_link_libraries(replica_mutants PRIVATE sr_otp GTest::gtest GTest::gtest_main)
add_test(NAME replica_mutants COMMAND replica_mutants)
sr_schedule(replica_mutants EVERY 3 BUILDS replica_mutants)
