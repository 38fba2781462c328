# Makes the target ErlInterface::ei, if it finds that library. ERL_EI_INCLUDE_DIR and ERL_EI_LIBDIR
# come first, which rebar3 sets, then the Erlang on the PATH, and then the usual folders.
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
if(TARGET ErlInterface::ei OR NOT EI_INCLUDE_DIR OR NOT EI_LIBRARY)
  return()
endif()
add_library(ErlInterface::ei STATIC IMPORTED GLOBAL)
set_target_properties(ErlInterface::ei PROPERTIES
  IMPORTED_LOCATION ${EI_LIBRARY}
  INTERFACE_INCLUDE_DIRECTORIES ${EI_INCLUDE_DIR}
  # ei.h then declares the erl_errno for threads, which libei has.
  INTERFACE_COMPILE_DEFINITIONS _REENTRANT
  INTERFACE_LINK_LIBRARIES Threads::Threads)
