# Every *_bench.cpp in one program. Run: _build/release/test/bench/core_bench
find_package(benchmark REQUIRED)
file(GLOB bench_sources CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/*_bench.cpp)
add_executable(core_bench ${bench_sources})
target_link_libraries(core_bench PRIVATE sr_api ErlInterface::ei benchmark::benchmark benchmark::benchmark_main)

# What run.sh runs besides: a node with native children, and a client that pipelines calls to them.
add_executable(bench_node bench_node.cpp)
target_link_libraries(bench_node PRIVATE supervisorring::cnode)
add_executable(pipelined_client pipelined_client.cpp)
target_link_libraries(pipelined_client PRIVATE sr_otp)
add_executable(bench_supervision bench_supervision.cpp)
target_link_libraries(bench_supervision PRIVATE supervisorring::cnode)
# A GenServerring for the row `shared`.
add_library(shared_set MODULE shared_set.cpp)
target_link_libraries(shared_set PRIVATE supervisorring::worker)
# A C++ child that blocks, for the row `blocked`.
add_library(faulty_worker MODULE ../ct/faulty_worker.cpp)
target_link_libraries(faulty_worker PRIVATE supervisorring::worker)
# Typed and streaming C++ children, for the rows `typed`, `stream` and `large`.
add_library(engine_worker MODULE ../ct/engine_worker.cpp)
target_link_libraries(engine_worker PRIVATE supervisorring::worker)
# C nodes with servers on demand and their client, for the rows `actor_reads` and `actor_saves`.
add_executable(bench_actors bench_actors.cpp)
target_link_libraries(bench_actors PRIVATE supervisorring::cnode)
