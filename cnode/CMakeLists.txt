# Each folder is a target, and may use what its sr_module() names, directly or not.
# test/unit/layers_test.cpp checks that, and docs/internals/architecture.md describes the folders.

include(GNUInstallDirs)
# The Debian package of what is installed, where nothing else is said: package/.
set(CMAKE_INSTALL_DEFAULT_COMPONENT_NAME libsupervisorring-dev)

add_library(sr_headers INTERFACE)
configure_file(include/supervisorring/version.h.in ${CMAKE_CURRENT_BINARY_DIR}/include/supervisorring/version.h @ONLY)
target_include_directories(sr_headers INTERFACE
  $<BUILD_INTERFACE:${CMAKE_CURRENT_SOURCE_DIR}/include>
  $<BUILD_INTERFACE:${CMAKE_CURRENT_SOURCE_DIR}>
  $<BUILD_INTERFACE:${CMAKE_CURRENT_BINARY_DIR}/include>
  $<INSTALL_INTERFACE:${CMAKE_INSTALL_INCLUDEDIR}>)
target_include_directories(sr_headers SYSTEM INTERFACE $<BUILD_INTERFACE:${Boost_INCLUDE_DIRS}>)
target_compile_features(sr_headers INTERFACE cxx_std_23)

# sr_module(NAME USES LIBRARY... [SOURCES GLOB...] [APART REGEX...])
# Parsing the headers takes most of the time, so a unity build compiles a module as one unit. The
# sources that match one of APART form a unit of their own.
function(sr_module name)
  cmake_parse_arguments(PARSE_ARGV 1 arg "" "" "USES;SOURCES;APART")
  if(NOT arg_SOURCES)
    set(arg_SOURCES ${name}/*/*)
  endif()
  list(TRANSFORM arg_SOURCES APPEND .cpp)
  file(GLOB sources CONFIGURE_DEPENDS RELATIVE ${CMAKE_CURRENT_SOURCE_DIR} ${arg_SOURCES})
  add_library(sr_${name} STATIC ${sources})
  target_link_libraries(sr_${name} PUBLIC sr_headers ${arg_USES})
  install(TARGETS sr_${name} EXPORT supervisorring ARCHIVE)

  foreach(part ${arg_APART})
    set(matching ${sources})
    list(FILTER matching INCLUDE REGEX "^${name}/${part}")
    string(MAKE_C_IDENTIFIER ${part} group)
    set_source_files_properties(${matching} PROPERTIES UNITY_GROUP ${group})
  endforeach()
  sr_unity(sr_${name})
  # A build of one source at a time has no precompiled header, and so shows a missing include.
  # sr_otp has -O2, for which g++ refuses that header. One of its own costs as much as it saves.
  if(NOT SUPERVISORRING_UNITY OR CMAKE_DISABLE_PRECOMPILE_HEADERS OR name STREQUAL otp)
    return()
  elseif(name STREQUAL cluster)
    target_precompile_headers(sr_${name} PRIVATE <algorithm> <chrono> <deque> <functional> <map>
      <memory> <optional> <random> <ranges> <set> <string> <unordered_map> <unordered_set>
      <variant> <vector> <otp/node/process.h>)
  else()
    target_precompile_headers(sr_${name} REUSE_FROM sr_cluster)
  endif()
endfunction()

# Libraries of others are named as the linker knows them, so that it can also take the static ones.
# The sub-folders that are apart have using-directives or local names that clash with others.
sr_module(otp USES crypto APART term dist)
sr_module(cluster USES sr_otp APART gossip "(crdt|serverring)")
sr_module(storage USES sr_cluster APART spec_map SOURCES storage/* storage/interface/*
  storage/embedded/* storage/checkpoints/* storage/spec_map/* storage/specs/* storage/postgres/*)
sr_module(placement USES sr_storage)
sr_module(worker USES sr_cluster Threads::Threads)
sr_module(supervision USES sr_placement sr_worker)
sr_module(api USES sr_supervision)
# The simulator links neither of these.
sr_module(databases USES sr_storage $<BUILD_INTERFACE:Boost::headers> sqlite3 ${CMAKE_DL_LIBS}
  SOURCES storage/sqlite/* storage/libpq/*)
# ringnode_portable replaces the sources that depend on the system.
sr_module(program USES sr_api sr_databases ssl crypto APART "system/(linux|posix)"
  SOURCES program/net/* program/files/* program/runtime/* program/system/*)
target_link_directories(sr_otp PUBLIC $<BUILD_INTERFACE:${SR_OPENSSL_FOLDER}>)
target_link_directories(sr_databases PUBLIC $<BUILD_INTERFACE:${SR_SQLITE_FOLDER}>)
# Beast takes as long to compile as the rest of the module, so the two run in parallel.
set_source_files_properties(program/net/http_server.cpp PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)

# The operator's page is compiled in.
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS api/http/page.html)
file(READ api/http/page.html SR_PAGE)
configure_file(api/http/page_text.cpp.in page_text.cpp @ONLY)
target_sources(sr_api PRIVATE ${CMAKE_CURRENT_BINARY_DIR}/page_text.cpp)
set_source_files_properties(${CMAKE_CURRENT_BINARY_DIR}/page_text.cpp PROPERTIES UNITY_GROUP main)

target_include_directories(sr_storage SYSTEM PRIVATE ${XXHASH_INCLUDE_DIR})
target_include_directories(sr_worker SYSTEM PRIVATE ${XXHASH_INCLUDE_DIR})
# libpq is loaded at run time (storage/libpq/libpq.h), so only its header is needed here.
target_include_directories(sr_databases SYSTEM PRIVATE ${PostgreSQL_INCLUDE_DIR})
if(APPLE)
  # Homebrew has it in a folder that dlopen does not search.
  target_compile_definitions(sr_databases PRIVATE SR_LIBPQ_FILE="${PostgreSQL_LIBRARY}")
endif()

# What a user's program links: supervisorring::cnode (supervisorring/cnode.h), here and after `find_package(supervisorring)`.
add_library(cnode INTERFACE)
target_link_libraries(cnode INTERFACE sr_program $<BUILD_INTERFACE:ErlInterface::ei>)
# Workers in a shared object find these modules in the program: in ringnode, and in a user's.
set(SR_EXPORTED_MODULES sr_otp sr_cluster sr_worker)
list(TRANSFORM SR_EXPORTED_MODULES REPLACE ".+" "$<TARGET_FILE:$<TARGET_NAME:\\0>>"
  OUTPUT_VARIABLE exported)
if(APPLE)
  list(TRANSFORM exported PREPEND LINKER:-force_load,)
  set(export_options -rdynamic ${exported})
else()
  set(export_options LINKER:--export-dynamic,--whole-archive ${exported} LINKER:--no-whole-archive)
endif()
foreach(option ${export_options})
  target_link_options(cnode INTERFACE "$<$<STREQUAL:$<TARGET_PROPERTY:TYPE>,EXECUTABLE>:${option}>")
endforeach()
add_library(supervisorring::cnode ALIAS cnode)
# What a shared object with workers links: headers alone, since the program has the library.
add_library(worker INTERFACE)
target_link_libraries(worker INTERFACE sr_headers $<BUILD_INTERFACE:ErlInterface::ei>)
# g++ would share the static variables of inline code between libraries, by their names.
target_compile_options(worker INTERFACE $<$<COMPILE_LANGUAGE:CXX>:-fvisibility=hidden>)
if(APPLE)
  target_link_options(worker INTERFACE LINKER:-undefined,dynamic_lookup)
else()
  # A worker's static copies of these must not be replaced by the program's shared ones.
  target_link_options(worker INTERFACE LINKER:--exclude-libs,libssl.a:libcrypto.a:libsqlite3.a)
endif()
add_library(supervisorring::worker ALIAS worker)

install(TARGETS cnode worker sr_headers EXPORT supervisorring)
install(EXPORT supervisorring NAMESPACE supervisorring:: DESTINATION ${CMAKE_INSTALL_LIBDIR}/cmake/supervisorring FILE supervisorringTargets.cmake)
install(DIRECTORY include/supervisorring ${CMAKE_CURRENT_BINARY_DIR}/include/supervisorring DESTINATION ${CMAKE_INSTALL_INCLUDEDIR} FILES_MATCHING PATTERN "*.h")
include(CMakePackageConfigHelpers)
configure_package_config_file(program/package/supervisorringConfig.cmake.in ${CMAKE_CURRENT_BINARY_DIR}/supervisorringConfig.cmake
  INSTALL_DESTINATION ${CMAKE_INSTALL_LIBDIR}/cmake/supervisorring)
write_basic_package_version_file(${CMAKE_CURRENT_BINARY_DIR}/supervisorringConfigVersion.cmake COMPATIBILITY AnyNewerVersion)
install(FILES ${CMAKE_CURRENT_BINARY_DIR}/supervisorringConfig.cmake ${CMAKE_CURRENT_BINARY_DIR}/supervisorringConfigVersion.cmake
  program/package/FindErlInterface.cmake DESTINATION ${CMAKE_INSTALL_LIBDIR}/cmake/supervisorring)

add_subdirectory(program/cli)
add_subdirectory(examples)

# A program that embeds a node may have other versions of these header-only libraries, and the
# linker would mix their inline functions with ours.
set(renamed asio beast spdlog fmt boost_asio_detail_posix_thread_function boost_asio_signal_handler)
list(TRANSFORM renamed REPLACE ".+" "\\0=sr_\\0")
foreach(name databases program cli)
  target_compile_definitions(sr_${name} PRIVATE ${renamed})
endforeach()

# A node spends most time in the kernel, in SQLite and on terms. The other modules compile a third
# faster with -O1.
foreach(name cluster storage placement worker supervision api databases program cli main)
  target_compile_options(sr_${name} PRIVATE $<$<CONFIG:Release>:-O1>)
endforeach()

if(PROJECT_IS_TOP_LEVEL)
  add_subdirectory(program/package)
endif()
