# The program.
file(REAL_PATH ${EI_LIBRARY} ei_file)
string(REGEX MATCH "erl_interface-([0-9.]+)" _ "${ei_file};${_ei_of_erl}")
set(SR_EI_VERSION "${CMAKE_MATCH_1}")

file(GLOB cli_sources CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/*.cpp)
list(FILTER cli_sources EXCLUDE REGEX "/main\\.cpp$")
add_library(sr_cli STATIC ${cli_sources})
target_link_libraries(sr_cli PUBLIC sr_program ErlInterface::ei)
sr_unity(sr_cli)

add_library(sr_main OBJECT main.cpp)
target_link_libraries(sr_main PUBLIC sr_cli PRIVATE CLI11::CLI11)
target_compile_definitions(sr_main PRIVATE
  SR_EI_VERSION="${SR_EI_VERSION}"
  SR_COMPILER="${CMAKE_CXX_COMPILER_ID} ${CMAKE_CXX_COMPILER_VERSION}")

add_executable(ringnode)
# This one runs the code for macOS on Linux. The linker prefers its source to sr_program's.
add_executable(ringnode_portable EXCLUDE_FROM_ALL ../system/posix.cpp)
target_compile_definitions(ringnode_portable PRIVATE SR_PORTABLE)

include(exports.cmake)
list(JOIN SR_EXPORTED_MODULES "," whole_archives)
find_library(SR_STATIC_SQLITE libsqlite3.a PATHS ${SR_SQLITE_FOLDER} NO_DEFAULT_PATH)
foreach(program ringnode ringnode_portable)
  target_link_libraries(${program} PRIVATE sr_main)
  target_link_options(${program} PRIVATE ${export_option})
  set_target_properties(${program} PROPERTIES
    LINK_LIBRARY_OVERRIDE "WHOLE_ARCHIVE,${whole_archives}" LINK_DEPENDS ${exports})
  if(APPLE)
    continue()
  endif()

  # musl takes the stack size of threads from here, and would otherwise give them 128 KiB.
  target_link_options(${program} PRIVATE LINKER:-z,stack-size=8388608)
  # A shared SQLite would take the place of one that a worker has compiled in. So would
  # exported symbols, and lld exports those that a shared library on its command line also has.
  if(SR_STATIC_SQLITE)
    target_link_options(${program} PRIVATE
      LINKER:--whole-archive,${SR_STATIC_SQLITE},--no-whole-archive,--as-needed
      LINKER:--exclude-libs,libsqlite3.a)
  endif()
endforeach()
install(TARGETS ringnode RUNTIME COMPONENT ringnode)

# The programs of the package, which prebuilt.h describes.
add_library(sr_prebuilt OBJECT EXCLUDE_FROM_ALL
  static/linked_libpq.cpp static/prebuilt.cpp static/without_kerberos.cpp)
target_include_directories(sr_prebuilt SYSTEM PRIVATE ${PostgreSQL_INCLUDE_DIR})
target_link_libraries(sr_prebuilt PRIVATE sr_headers)
foreach(program ringnode_static ringnode_glibc)
  add_executable(${program} EXCLUDE_FROM_ALL)
  # scripts/static-libpq puts the two libraries there that libpq.a needs.
  target_link_directories(${program} PRIVATE ${CMAKE_BINARY_DIR}/libpq)
  target_link_libraries(${program} PRIVATE
    sr_prebuilt sr_main pq pgcommon_shlib pgport_shlib ssl crypto)
endforeach()

target_link_options(ringnode_static PRIVATE -static -s)
set_target_properties(ringnode_static PROPERTIES
  OUTPUT_NAME ringnode-${PROJECT_VERSION}-linux-${CMAKE_SYSTEM_PROCESSOR})

# The linker looks into this folder first, and finds only the static form of these libraries there.
set(archives ${CMAKE_CURRENT_BINARY_DIR}/archives)
file(MAKE_DIRECTORY ${archives})
foreach(name pq ssl crypto sqlite3)
  file(CREATE_LINK ${SR_OPENSSL_FOLDER}/lib${name}.a ${archives}/lib${name}.a SYMBOLIC)
endforeach()
target_link_directories(ringnode_glibc BEFORE PRIVATE ${archives})
target_link_options(ringnode_glibc PRIVATE -s ${export_option} LINKER:--gc-sections)
set_target_properties(ringnode_glibc PROPERTIES OUTPUT_NAME ringnode-glibc SKIP_BUILD_RPATH ON
  LINK_LIBRARY_OVERRIDE "WHOLE_ARCHIVE,${whole_archives}" LINK_DEPENDS ${exports})

include(runtime_libraries.cmake)
