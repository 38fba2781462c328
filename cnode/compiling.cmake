# What makes a build quick: the compiler cache and the linker.

# A project that includes this one has chosen its own tools.
if(PROJECT_IS_TOP_LEVEL)
  # Plain ccache never hits with the precompiled headers.
  if(NOT DEFINED CMAKE_CXX_COMPILER_LAUNCHER OR CMAKE_CXX_COMPILER_LAUNCHER MATCHES "(^|/)ccache$")
    set(CMAKE_CXX_COMPILER_LAUNCHER sh ${PROJECT_SOURCE_DIR}/scripts/cached)
  endif()
  # __FILE__ would otherwise tie an object file to its checkout.
  add_compile_options(-fmacro-prefix-map=${PROJECT_SOURCE_DIR}/=)

  # lld takes a tenth of the time. The static binary is published, so it must not depend on which
  # linkers are installed.
  if(NOT APPLE AND NOT CMAKE_CROSSCOMPILING AND NOT CMAKE_EXE_LINKER_FLAGS MATCHES -fuse-ld)
    include(CheckLinkerFlag)
    check_linker_flag(CXX -fuse-ld=lld SR_HAS_LLD)
    set(is_static $<STREQUAL:$<TARGET_PROPERTY:NAME>,ringnode_static>)
    add_link_options($<$<AND:$<BOOL:${SR_HAS_LLD}>,$<NOT:${is_static}>>:-fuse-ld=lld>)
  endif()
endif()
