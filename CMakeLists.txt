cmake_minimum_required(VERSION 4.4)

# The version is that of the OTP application.
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS erl/supervisorring.app.src)
file(STRINGS erl/supervisorring.app.src vsn REGEX "{vsn,")
string(REGEX MATCH "[0-9.]+" vsn "${vsn}")
project(supervisorring VERSION ${vsn} LANGUAGES CXX C)

# The newest cross compiler for ARM64 that conda-forge has is GCC 15.
if(CMAKE_CXX_COMPILER_ID STREQUAL GNU AND CMAKE_CXX_COMPILER_VERSION VERSION_LESS 16
   AND NOT CMAKE_CROSSCOMPILING)
  message(FATAL_ERROR "supervisorring needs GCC 16 or later, and ${CMAKE_CXX_COMPILER} is "
    "${CMAKE_CXX_COMPILER_VERSION}. Run scripts/setup to learn how to get one, and then delete "
    "${CMAKE_BINARY_DIR}.")
endif()

# The application's package has no tests.
if(NOT EXISTS ${PROJECT_SOURCE_DIR}/test)
  set(SUPERVISORRING_TESTS OFF)
endif()
# A project that depends on this one needs no test library.
find_package(GTest QUIET)
option(SUPERVISORRING_TESTS "build the C++ tests" ${GTest_FOUND})
option(SUPERVISORRING_BENCH "build the benchmarks" OFF)
option(SUPERVISORRING_UNITY
  "compile the sources of a module together: less time from scratch" OFF)

include(cnode/compiling.cmake)

set(CMAKE_CXX_STANDARD 23)
set(CMAKE_CXX_STANDARD_REQUIRED ON)
set(CMAKE_CXX_EXTENSIONS OFF)
# There are no C++ modules, and the scan would preprocess each source a second time.
set(CMAKE_CXX_SCAN_FOR_MODULES OFF)
set(CMAKE_POSITION_INDEPENDENT_CODE ON)
# -O3 takes a quarter more time to compile and makes no row of `make bench` faster.
set(CMAKE_CXX_FLAGS_RELEASE "-O2 -DNDEBUG")
set(CMAKE_EXPORT_COMPILE_COMMANDS ON)
# Everywhere or nowhere: it changes what Asio's inline functions do.
add_compile_definitions(BOOST_ASIO_NO_DEPRECATED)
# Without this, a libstdc++ that was built for an old glibc, as conda-forge's is, times the waits of
# condition variables by the wall clock. A clock that is set back would then stall the disk writers.
add_compile_definitions($<$<PLATFORM_ID:Linux>:_GLIBCXX_USE_PTHREAD_COND_CLOCKWAIT=1>)
add_compile_options(-Wall -Wextra -Wno-missing-field-initializers)
# Without this g++ spends a quarter of its time on freeing what it will not need.
add_compile_options($<$<CXX_COMPILER_ID:GNU>:--param=ggc-min-heapsize=500000>)
# g++ sees this where it is not, in optimized std::variant code.
add_compile_options($<$<AND:$<CXX_COMPILER_ID:GNU>,$<CONFIG:Release>>:-Wno-maybe-uninitialized>)

if(APPLE)
  # Homebrew does not link these into its prefix.
  foreach(formula libpq sqlite)
    list(APPEND CMAKE_PREFIX_PATH /opt/homebrew/opt/${formula} /usr/local/opt/${formula})
  endforeach()
endif()

find_package(Threads REQUIRED)
find_package(OpenSSL REQUIRED COMPONENTS Crypto)
# Boost.Describe has has_describe_members since 1.78. On Debian 12, install libboost1.81-dev.
set(SR_OLDEST_BOOST 1.78)
find_package(Boost ${SR_OLDEST_BOOST} REQUIRED CONFIG)
find_package(spdlog REQUIRED)
find_package(SQLite3 REQUIRED)
find_package(PostgreSQL 14 REQUIRED)
find_package(nlohmann_json REQUIRED)
find_package(CLI11 REQUIRED)
find_path(XXHASH_INCLUDE_DIR xxhash.h REQUIRED)
include(cnode/program/package/FindErlInterface.cmake)
if(NOT TARGET ErlInterface::ei)
  message(FATAL_ERROR "erl_interface not found: put an Erlang that has ei.h and libei on the PATH "
    "(Debian package erlang-dev), or set ERL_EI_INCLUDE_DIR and ERL_EI_LIBDIR")
endif()

# The libraries may be anywhere. Their targets are not linked, since most are used as headers alone,
# and the static binary needs the static form of the others.
foreach(library OpenSSL::Crypto spdlog::spdlog nlohmann_json::nlohmann_json)
  include_directories(SYSTEM $<TARGET_PROPERTY:${library},INTERFACE_INCLUDE_DIRECTORIES>)
endforeach()
include_directories(SYSTEM ${SQLite3_INCLUDE_DIR})
cmake_path(GET OPENSSL_CRYPTO_LIBRARY PARENT_PATH SR_OPENSSL_FOLDER)
cmake_path(GET SQLite3_LIBRARY PARENT_PATH SR_SQLITE_FOLDER)
set(CMAKE_INSTALL_RPATH_USE_LINK_PATH ON)

if(SUPERVISORRING_TESTS)
  enable_testing()
endif()

add_subdirectory(cnode)

if(SUPERVISORRING_TESTS)
  add_subdirectory(test)
endif()
