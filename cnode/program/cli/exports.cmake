# What ringnode exports for workers in shared objects: the classes, namespaces and functions of the
# public headers. Anything more would replace a worker's own symbols. test/compiler/exports.sh
# compares this list with the headers.
set(api
  ActorBase Activated BadTerm CNode Client GenServer GenServerring StreamBase Term TestWorkerBase
  WorkerRegistry WorkerSpec crdt durable detail::ClientTarget detail::StoredForm compare
  compare_exact decode decode_body decode_whole encode encode_body external_form parse_term
  ring_process to_text detail::decode_time detail::encode_time detail::fail_if_durable
  detail::is_identical detail::resume_when_answered detail::run_coroutines detail::wait_for
  detail::when_answered)

# The prefixes are those of functions, const functions, vtables and type information.
set(patterns "")
foreach(name ${api})
  string(REPLACE "::" ";" parts supervisorring::${name})
  set(mangled "")
  foreach(part ${parts})
    string(LENGTH ${part} length)
    string(APPEND mangled ${length}${part})
  endforeach()
  foreach(prefix _ZN _ZNK _ZTVN _ZTIN _ZTSN)
    string(APPEND patterns "${prefix}${mangled}*;\n")
  endforeach()
endforeach()
set(exports ${CMAKE_CURRENT_BINARY_DIR}/exports.list)
file(CONFIGURE OUTPUT ${exports} CONTENT "{\n${patterns}};\n")
target_link_options(ringnode PRIVATE LINKER:--dynamic-list=${exports})
set_target_properties(ringnode PROPERTIES LINK_DEPENDS ${exports})
