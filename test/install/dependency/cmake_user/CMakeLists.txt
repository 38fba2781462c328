cmake_minimum_required(VERSION 4.4)
project(cmake_user LANGUAGES CXX)

find_package(supervisorring REQUIRED)
find_package(GTest REQUIRED)

add_executable(program program.cpp)
target_link_libraries(program supervisorring::cnode)
add_library(counter MODULE counter.cpp)
target_link_libraries(counter supervisorring::worker)

add_executable(counter_test counter_test.cpp)
target_link_libraries(counter_test supervisorring::cnode GTest::gtest_main)

add_library(ei_user MODULE ei_user.cpp)
target_link_libraries(ei_user supervisorring::worker)
