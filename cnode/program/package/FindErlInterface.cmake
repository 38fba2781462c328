# Makes the target ErlInterface::ei. ERL_EI_INCLUDE_DIR and ERL_EI_LIBDIR come first, which rebar3
# sets, then the Erlang on the PATH, and then the usual folders.
execute_process(
  COMMAND ${CMAKE_COMMAND} -E env --unset=ERL_FLAGS --unset=ERL_AFLAGS --unset=ERL_ZFLAGS
    erl -noshell -boot no_dot_erlang
    -eval "catch io:put_chars(code:lib_dir(erl_interface)), halt()."
  WORKING_DIRECTORY ${PROJECT_SOURCE_DIR} OUTPUT_VARIABLE _ei_of_erl ERROR_QUIET)
file(GLOB _ei_dirs
  ${CMAKE_SYSROOT}/usr/lib/erlang/lib/erl_interface-*
  /usr/local/lib/erlang/lib/erl_interface-*
  /opt/erlang/lib/erl_interface-*)
find_path(EI_INCLUDE_DIR ei.h
  HINTS ENV ERL_EI_INCLUDE_DIR ${_ei_of_erl} PATHS ${_ei_dirs} PATH_SUFFIXES include)
find_library(EI_LIBRARY ei
  HINTS ENV ERL_EI_LIBDIR ${_ei_of_erl} PATHS ${_ei_dirs} PATH_SUFFIXES lib)
if(NOT EI_INCLUDE_DIR OR NOT EI_LIBRARY)
  message(FATAL_ERROR "erl_interface not found: put an Erlang that has ei.h and libei on the PATH "
    "(Debian package erlang-dev), or set ERL_EI_INCLUDE_DIR and ERL_EI_LIBDIR")
endif()
add_library(ErlInterface::ei STATIC IMPORTED)
set_target_properties(ErlInterface::ei PROPERTIES
  IMPORTED_LOCATION ${EI_LIBRARY}
  INTERFACE_INCLUDE_DIRECTORIES ${EI_INCLUDE_DIR}
  INTERFACE_LINK_LIBRARIES Threads::Threads)
