# What makes a build quick: the compiler cache, the linker, and unity builds.

# A project that includes this one has chosen its own tools.
if(PROJECT_IS_TOP_LEVEL)
  # Plain ccache never hits with the precompiled headers.
  if(NOT DEFINED CMAKE_CXX_COMPILER_LAUNCHER OR CMAKE_CXX_COMPILER_LAUNCHER MATCHES "(^|/)ccache$")
    set(CMAKE_CXX_COMPILER_LAUNCHER sh ${PROJECT_SOURCE_DIR}/scripts/cached)
    # ccache guesses the compiler from its name. It does not know a script that is named c++, and
    # then refuses each unit that uses a precompiled header.
    if(CMAKE_CXX_COMPILER_ID STREQUAL GNU)
      list(PREPEND CMAKE_CXX_COMPILER_LAUNCHER env CCACHE_COMPILERTYPE=gcc)
    endif()
  endif()
  # __FILE__ would otherwise tie an object file to its checkout.
  add_compile_options(-fmacro-prefix-map=${PROJECT_SOURCE_DIR}/=)

  # lld takes a tenth of the time. The prebuilt programs are published, so they must not depend on
  # which linkers are installed.
  if(NOT APPLE AND NOT CMAKE_CROSSCOMPILING AND NOT CMAKE_EXE_LINKER_FLAGS MATCHES -fuse-ld)
    include(CheckLinkerFlag)
    check_linker_flag(CXX -fuse-ld=lld SR_HAS_LLD)
    set(is_prebuilt $<IN_LIST:$<TARGET_PROPERTY:NAME>,ringnode_static$<SEMICOLON>ringnode_glibc>)
    add_link_options($<$<AND:$<BOOL:${SR_HAS_LLD}>,$<NOT:${is_prebuilt}>>:-fuse-ld=lld>)
  endif()
endif()

# The sources that differ from the last commit.
set(SR_EDITED_SOURCES "")
if(SUPERVISORRING_UNITY AND EXISTS ${PROJECT_SOURCE_DIR}/.git)
  execute_process(
    COMMAND git --no-optional-locks status --porcelain --no-renames --untracked-files -- *.cpp
    WORKING_DIRECTORY ${PROJECT_SOURCE_DIR} OUTPUT_VARIABLE status ERROR_QUIET)
  string(REGEX MATCHALL "[^ \n]+\\.cpp" SR_EDITED_SOURCES "${status}")
  list(TRANSFORM SR_EDITED_SOURCES PREPEND ${PROJECT_SOURCE_DIR}/)
endif()

# Parsing the headers takes up to ten seconds in each translation unit. So a unity build compiles
# all sources of the target together, or each UNITY_GROUP that they have been given before.
#
# The edited sources of a group form a unit of their own, so the next edit compiles only that.
function(sr_unity target)
  if(NOT SUPERVISORRING_UNITY)
    return()
  endif()
  set_target_properties(${target} PROPERTIES UNITY_BUILD ON UNITY_BUILD_MODE GROUP)

  get_target_property(sources ${target} SOURCES)
  foreach(source ${sources})
    cmake_path(ABSOLUTE_PATH source)
    get_source_file_property(group ${source} UNITY_GROUP)
    if(NOT group)
      set(group main)
    endif()
    # Two targets may share a source.
    if(source IN_LIST SR_EDITED_SOURCES AND NOT group MATCHES "_edited$")
      string(APPEND group _edited)
    endif()
    set_source_files_properties(${source} PROPERTIES UNITY_GROUP ${group})
    # The first edit of a source has to reach this function.
    set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${source})
  endforeach()
endfunction()
