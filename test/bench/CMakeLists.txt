# One node with many C++ children, for the row `native`.
add_executable(bench_supervision bench_supervision.cpp)
target_link_libraries(bench_supervision PRIVATE supervisorring::cnode)
# C nodes with servers on demand and their client, for the rows `actor_reads` and `actor_saves`.
add_executable(bench_actors bench_actors.cpp)
target_link_libraries(bench_actors PRIVATE supervisorring::cnode)
