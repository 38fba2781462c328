# The programs bring their compiler's libstdc++ and libgcc_s, since the system that runs them may
# have older ones. Workers use the same two, which the program has loaded by then.
#
# They are in lib/ beside a program, here and in priv/, and in lib/ringnode/ of an installation.
if(APPLE)
  return()
endif()

set(folder ${CMAKE_CURRENT_BINARY_DIR}/lib)
file(MAKE_DIRECTORY ${folder})
foreach(name libstdc++.so.6 libgcc_s.so.1)
  separate_arguments(compiler UNIX_COMMAND "${CMAKE_CXX_COMPILER_ARG1}")
  execute_process(COMMAND ${CMAKE_CXX_COMPILER} ${compiler} -print-file-name=${name}
    OUTPUT_VARIABLE library OUTPUT_STRIP_TRAILING_WHITESPACE COMMAND_ERROR_IS_FATAL ANY)
  # A running program may have mapped the last copy, so that is replaced and not overwritten.
  execute_process(COMMAND ${CMAKE_STRIP} --strip-unneeded ${library} -o ${folder}/new
    COMMAND_ERROR_IS_FATAL ANY)
  file(RENAME ${folder}/new ${folder}/${name})
endforeach()

foreach(program ringnode ringnode_portable ringnode_glibc)
  target_link_options(${program} PRIVATE "LINKER:-rpath,$ORIGIN/lib:$ORIGIN/../lib/ringnode")
endforeach()
install(DIRECTORY ${folder}/ DESTINATION lib/ringnode COMPONENT ringnode)
