# One node with many C++ children, for the row `native`.
add_executable(bench_supervision bench_supervision.cpp)
target_link_libraries(bench_supervision PRIVATE supervisorring::cnode)
# C nodes with servers on demand and their client, for the rows `actor_reads` and `actor_saves`.
add_executable(bench_actors bench_actors.cpp)
target_link_libraries(bench_actors PRIVATE supervisorring::cnode)
# A C++ worker, and the same work with erl_interface alone, for the row `cnode`.
add_library(bench_engine MODULE bench_engine.cpp)
target_link_libraries(bench_engine PRIVATE supervisorring::worker)
add_executable(bench_by_hand bench_by_hand.cpp)
target_link_libraries(bench_by_hand PRIVATE ErlInterface::ei)
target_compile_definitions(bench_by_hand PRIVATE _REENTRANT)
