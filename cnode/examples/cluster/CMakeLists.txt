# A cluster without a BEAM, and its client. Copy this folder, and build it after `make install`.
cmake_minimum_required(VERSION 4.4)
project(cluster LANGUAGES CXX)
find_package(supervisorring REQUIRED)

foreach(program node client)
  add_executable(${program} ${program}.cpp)
  target_link_libraries(${program} PRIVATE supervisorring::cnode)
endforeach()
