# Debian packages of what a build has made, one for each install component: `make package`.
set(packages ringnode libsupervisorring-dev supervisorring-doc)

# Every installation has them.
set(man_pages commands.md configuration.md limits.md)
list(TRANSFORM man_pages PREPEND ${PROJECT_SOURCE_DIR}/guides/reference/)
execute_process(
  COMMAND awk -v version=${PROJECT_VERSION} -f ${CMAKE_CURRENT_SOURCE_DIR}/manual.awk ${man_pages}
  COMMAND gzip -9n OUTPUT_FILE ${CMAKE_CURRENT_BINARY_DIR}/ringnode.1.gz COMMAND_ERROR_IS_FATAL ANY)
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS manual.awk ${man_pages})
install(FILES ${CMAKE_CURRENT_BINARY_DIR}/ringnode.1.gz DESTINATION share/man/man1
  COMPONENT ringnode)
install(FILES completion.bash DESTINATION share/bash-completion/completions RENAME ringnode
  COMPONENT ringnode)

# Only packages have these.
install(FILES ringnode.service ringnode-backup.service ringnode-backup.timer
  DESTINATION lib/systemd/system COMPONENT ringnode EXCLUDE_FROM_ALL)
install(FILES ringnode.default DESTINATION /etc/default RENAME ringnode
  COMPONENT ringnode EXCLUDE_FROM_ALL)
install(DIRECTORY ${PROJECT_SOURCE_DIR}/_build/docs/ DESTINATION share/doc/supervisorring-doc/html
  COMPONENT supervisorring-doc EXCLUDE_FROM_ALL PATTERN modules EXCLUDE)
foreach(package ringnode libsupervisorring-dev)
  install(FILES ${PROJECT_BINARY_DIR}/NOTICES.txt DESTINATION share/doc/${package}
    COMPONENT ${package} EXCLUDE_FROM_ALL)
endforeach()
foreach(package ${packages})
  install(FILES ${PROJECT_SOURCE_DIR}/LICENSE DESTINATION share/doc/${package} RENAME copyright
    COMPONENT ${package} EXCLUDE_FROM_ALL)
  string(TOUPPER ${package} PACKAGE)
  set(CPACK_DEBIAN_${PACKAGE}_PACKAGE_NAME ${package})
endforeach()

set(CPACK_GENERATOR DEB)
set(CPACK_COMPONENTS_ALL ${packages})
set(CPACK_DEB_COMPONENT_INSTALL ON)
set(CPACK_DEBIAN_FILE_NAME DEB-DEFAULT)
set(CPACK_PACKAGE_CONTACT "the supervisorring authors")
set(CPACK_STRIP_FILES ON)

set(CPACK_COMPONENT_RINGNODE_DESCRIPTION "C++ node of an Erlang cluster
 Runs its share of the children that Erlang and C++ nodes have in common.")
set(CPACK_DEBIAN_RINGNODE_PACKAGE_SECTION net)
set(CPACK_DEBIAN_RINGNODE_PACKAGE_SHLIBDEPS ON)
set(CPACK_DEBIAN_RINGNODE_PACKAGE_DEPENDS adduser)
set(CPACK_DEBIAN_RINGNODE_PACKAGE_RECOMMENDS "erlang-base, libpq5")  # for epmd and PostgreSQL
file(WRITE ${CMAKE_CURRENT_BINARY_DIR}/conffiles "/etc/default/ringnode\n")
set(CPACK_DEBIAN_RINGNODE_PACKAGE_CONTROL_EXTRA ${CMAKE_CURRENT_BINARY_DIR}/conffiles
  ${CMAKE_CURRENT_SOURCE_DIR}/postinst ${CMAKE_CURRENT_SOURCE_DIR}/prerm
  ${CMAKE_CURRENT_SOURCE_DIR}/postrm)

set(CPACK_COMPONENT_LIBSUPERVISORRING-DEV_DESCRIPTION "Workers and nodes of an Erlang cluster in C++
 The headers and the static library, to be found by CMake.")
set(CPACK_DEBIAN_LIBSUPERVISORRING-DEV_PACKAGE_SECTION libdevel)
set(CPACK_DEBIAN_LIBSUPERVISORRING-DEV_PACKAGE_DEPENDS "libssl-dev, libsqlite3-dev")
set(CPACK_DEBIAN_LIBSUPERVISORRING-DEV_PACKAGE_RECOMMENDS
  "libboost-dev (>= ${SR_OLDEST_BOOST}) | libboost1.81-dev")

set(CPACK_COMPONENT_SUPERVISORRING-DOC_DESCRIPTION "Guides and reference of supervisorring
 For Elixir, Erlang and C++, as HTML.")
set(CPACK_DEBIAN_SUPERVISORRING-DOC_PACKAGE_SECTION doc)
set(CPACK_DEBIAN_SUPERVISORRING-DOC_PACKAGE_ARCHITECTURE all)
include(CPack)
