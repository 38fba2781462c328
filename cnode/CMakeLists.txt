# One target a room, lowest first. Each names what it may use, and may use what that uses; its
# sources include nothing else (test/unit/rooms_test.cpp). docs/internals/architecture.md says
# what the rooms are for.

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
target_compile_features(sr_headers INTERFACE cxx_std_20)

function(sr_module name)
  file(GLOB_RECURSE sources CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/${name}/*.cpp)
  if(NOT sources)
    add_library(sr_${name} INTERFACE)
    target_link_libraries(sr_${name} INTERFACE sr_headers ${ARGN})
  else()
    add_library(sr_${name} STATIC ${sources})
    target_link_libraries(sr_${name} PUBLIC sr_headers ${ARGN})
  endif()
endfunction()

sr_module(term)
# Libraries of others are named as the linker knows them, so that it can also take the static ones.
sr_module(dist sr_term crypto)
sr_module(crdt sr_term)
sr_module(replica sr_term)
sr_module(serverring sr_crdt)
sr_module(ring sr_term sr_crdt crypto)
sr_module(store)
sr_module(ownership sr_crdt sr_store)
sr_module(handoff sr_ownership)
sr_module(rules sr_ring sr_handoff)
sr_module(node sr_dist)
sr_module(worker sr_node sr_serverring Threads::Threads)
sr_module(postgres sr_node sr_store crypto)
sr_module(member sr_rules sr_node)
sr_module(compat sr_member sr_replica)
sr_module(persistence sr_compat sr_postgres)
sr_module(placement sr_persistence)
sr_module(supervision sr_placement sr_worker)
sr_module(beam sr_supervision)
sr_module(api sr_beam)

# For people and their tools: a page, health probes, metrics, status.
sr_module(http sr_api)
# The operator's page is compiled in.
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS http/page.html)
file(READ http/page.html SR_PAGE)
configure_file(http/page_text.cpp.in http/page_text.cpp @ONLY)
target_sources(sr_http PRIVATE ${CMAKE_CURRENT_BINARY_DIR}/http/page_text.cpp)

# The world outside the cores: sockets, clocks, files, signals.
sr_module(io sr_http $<BUILD_INTERFACE:Boost::headers> ssl crypto sqlite3 ${CMAKE_DL_LIBS})

target_include_directories(sr_store SYSTEM PRIVATE ${XXHASH_INCLUDE_DIR})

# libpq is loaded at run time (io/libpq.h), so only its header is needed here.
target_include_directories(sr_io SYSTEM PRIVATE ${PostgreSQL_INCLUDE_DIR})

# Beast takes as long to compile as the rest of the room, and so does it beside that.
set_source_files_properties(${CMAKE_CURRENT_SOURCE_DIR}/io/http_server.cpp
  PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)

# Compiled for the program alone, all rooms share one precompiled header. A build of one source at
# a time does without it, and so shows an include that is missing.
if(SUPERVISORRING_UNITY)
  target_precompile_headers(sr_term PRIVATE <algorithm> <chrono> <functional> <map> <memory>
    <optional> <string> <unordered_map> <variant> <vector> <supervisorring/term.h>)
endif()
foreach(room term dist crdt replica serverring ring ownership store handoff rules node worker
    postgres member compat persistence placement supervision beam api http io)
  sr_unity(sr_${room})
  if(SUPERVISORRING_UNITY AND NOT room STREQUAL "term")
    target_precompile_headers(sr_${room} REUSE_FROM sr_term)
  endif()
endforeach()

# What a user's program links: supervisorring::cnode (supervisorring/cnode.h), here and after `find_package(supervisorring)`.
add_library(cnode INTERFACE)
target_link_libraries(cnode INTERFACE sr_io)
# Workers in a shared object find these modules in the program: in ringnode, and in a user's.
set(SR_EXPORTED_MODULES sr_term sr_crdt sr_worker sr_rules)
list(TRANSFORM SR_EXPORTED_MODULES REPLACE ".+" "$<TARGET_FILE:$<TARGET_NAME:\\0>>"
  OUTPUT_VARIABLE exported)
foreach(option LINKER:--export-dynamic,--whole-archive ${exported} LINKER:--no-whole-archive)
  target_link_options(cnode INTERFACE "$<$<STREQUAL:$<TARGET_PROPERTY:TYPE>,EXECUTABLE>:${option}>")
endforeach()
add_library(supervisorring::cnode ALIAS cnode)
# What a shared object with workers links: headers alone, since the program has the library.
add_library(worker INTERFACE)
target_link_libraries(worker INTERFACE sr_headers)
add_library(supervisorring::worker ALIAS worker)

install(TARGETS cnode worker sr_headers
  sr_term sr_dist sr_crdt sr_replica sr_serverring sr_ring sr_rules sr_node sr_worker
  sr_member sr_placement sr_supervision sr_beam
  sr_ownership sr_store sr_handoff sr_persistence sr_compat sr_postgres sr_api sr_http sr_io
  EXPORT supervisorring ARCHIVE)
install(EXPORT supervisorring NAMESPACE supervisorring:: DESTINATION ${CMAKE_INSTALL_LIBDIR}/cmake/supervisorring FILE supervisorringTargets.cmake)
install(DIRECTORY include/supervisorring ${CMAKE_CURRENT_BINARY_DIR}/include/supervisorring DESTINATION ${CMAKE_INSTALL_INCLUDEDIR} FILES_MATCHING PATTERN "*.h")
include(CMakePackageConfigHelpers)
configure_package_config_file(cmake/supervisorringConfig.cmake.in ${CMAKE_CURRENT_BINARY_DIR}/supervisorringConfig.cmake
  INSTALL_DESTINATION ${CMAKE_INSTALL_LIBDIR}/cmake/supervisorring)
write_basic_package_version_file(${CMAKE_CURRENT_BINARY_DIR}/supervisorringConfigVersion.cmake COMPATIBILITY AnyNewerVersion)
install(FILES ${CMAKE_CURRENT_BINARY_DIR}/supervisorringConfig.cmake ${CMAKE_CURRENT_BINARY_DIR}/supervisorringConfigVersion.cmake
  DESTINATION ${CMAKE_INSTALL_LIBDIR}/cmake/supervisorring)

add_subdirectory(cli)
add_subdirectory(examples)
if(PROJECT_IS_TOP_LEVEL)
  add_subdirectory(package)
endif()
