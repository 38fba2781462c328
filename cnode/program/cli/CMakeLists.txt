# The program.
file(REAL_PATH ${EI_LIBRARY} ei_file)
string(REGEX MATCH "erl_interface-([0-9.]+)" _ "${ei_file};${_ei_of_erl}")
set(SR_EI_VERSION "${CMAKE_MATCH_1}")

file(GLOB cli_sources CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/*.cpp)
list(FILTER cli_sources EXCLUDE REGEX "/main\\.cpp$")
add_library(sr_cli STATIC ${cli_sources})
target_link_libraries(sr_cli PUBLIC sr_program ErlInterface::ei)
sr_unity(sr_cli)
# ei.h: the threaded erl_errno, which libei has.
target_compile_definitions(sr_cli PRIVATE _REENTRANT)

add_library(sr_main OBJECT main.cpp)
target_link_libraries(sr_main PUBLIC sr_cli PRIVATE CLI11::CLI11)
target_compile_definitions(sr_main PRIVATE
  SR_EI_VERSION="${SR_EI_VERSION}"
  SR_COMPILER="${CMAKE_CXX_COMPILER_ID} ${CMAKE_CXX_COMPILER_VERSION}")

add_executable(ringnode)
target_link_libraries(ringnode PRIVATE sr_main)
list(JOIN SR_EXPORTED_MODULES "," whole_archives)
set_target_properties(ringnode PROPERTIES LINK_LIBRARY_OVERRIDE "WHOLE_ARCHIVE,${whole_archives}")
include(exports.cmake)
# A shared SQLite would take the place of one that a worker has compiled in.
find_library(SR_STATIC_SQLITE libsqlite3.a)
if(SR_STATIC_SQLITE)
  target_link_options(ringnode PRIVATE
    LINKER:--whole-archive,${SR_STATIC_SQLITE},--no-whole-archive,--as-needed)
endif()
install(TARGETS ringnode RUNTIME COMPONENT ringnode)

# For every Linux: with nothing to load, and so without shared objects of workers.
add_executable(ringnode_static EXCLUDE_FROM_ALL static/linked_libpq.cpp static/without_kerberos.cpp)
target_include_directories(ringnode_static SYSTEM PRIVATE ${PostgreSQL_INCLUDE_DIR})
# scripts/static-libpq puts the two libraries there that libpq.a needs.
target_link_directories(ringnode_static PRIVATE ${CMAKE_BINARY_DIR}/libpq)
target_link_libraries(ringnode_static PRIVATE sr_main pq pgcommon_shlib pgport_shlib ssl crypto)
target_link_options(ringnode_static PRIVATE -static -s)
set_target_properties(ringnode_static PROPERTIES
  OUTPUT_NAME ringnode-${PROJECT_VERSION}-linux-${CMAKE_SYSTEM_PROCESSOR})
