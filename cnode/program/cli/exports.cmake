# What ringnode exports for workers in shared objects: the classes, namespaces and functions of the
# public headers. Anything more would replace a worker's own symbols. test/unit/compiler/exports.sh
# compares this list with the headers.
set(api
  ActorBase Activated BadTerm CNode Client GenServer GenServerring StreamBase Term TestWorkerBase
  UpgradesRows WorkerRegistry WorkerSpec crdt durable detail::ClientTarget detail::StoredForm
  compare compare_exact decode decode_body decode_whole encode encode_body external_form parse_term
  ring_process to_text detail::decode_time detail::encode_time detail::fail_if_durable
  detail::fail_if_transferred detail::doubles_in detail::list_of_doubles
  detail::start_offload_threads detail::on_behalf_of_worker
  detail::is_identical detail::resume_when_answered detail::run_coroutines detail::wait_for
  detail::when_answered detail::TermReader detail::TermWriter detail::is_delivery)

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
    list(APPEND patterns ${prefix}${mangled}*)
  endforeach()
endforeach()
set(exports ${CMAKE_CURRENT_BINARY_DIR}/exports.list)
if(APPLE)
  # Mach-O puts an underscore before each name.
  list(JOIN patterns "\n_" lines)
  file(CONFIGURE OUTPUT ${exports} CONTENT "_${lines}\n")
  set(export_option LINKER:-exported_symbols_list,${exports})
else()
  list(JOIN patterns ";\n" lines)
  file(CONFIGURE OUTPUT ${exports} CONTENT "{\n${lines};\n};\n")
  set(export_option LINKER:--dynamic-list=${exports})
endif()
