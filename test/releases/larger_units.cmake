# build.sh includes this in the project of an earlier release. It compiles the unchanged sources in
# fewer translation units, since most of the time goes to the headers.
function(sr_larger_units)
  if(RELEASE STREQUAL "bc717d0")
    set(modules sr_term sr_dist sr_ring sr_sup sr_node sr_io)
    # The private names of these clash with those of other files.
    set(apart ring/key_digest ring/ring_file node/api node/legacy_closures node/port_requests
      node/legacy_hand node/child_callbacks io/node_name)
  elseif(RELEASE STREQUAL "6ea0628")
    set(modules sr_rules sr_cluster sr_io sr_cli)
    set(apart io/tls_options)
  endif()
  set_property(TARGET ${modules} PROPERTY UNITY_BUILD ON)
  set_property(TARGET ${modules} PROPERTY UNITY_BUILD_BATCH_SIZE 0)
  list(TRANSFORM apart REPLACE ".+" "${PROJECT_SOURCE_DIR}/cnode/\\0.cpp")
  set_property(SOURCE ${apart} DIRECTORY cnode PROPERTY SKIP_UNITY_BUILD_INCLUSION ON)
endfunction()
cmake_language(DEFER CALL sr_larger_units)
