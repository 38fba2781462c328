// WorkerHost: runs the C++ children of a port program in a worker process.
//
// The children are the same as on a C node, and speak to the BEAM through this process's own port.
// What they need of their member goes to their stubs (supervision/port/child_stub.h), as
// worker_messages.h has it. The host decides nothing.
#pragma once

#include <cstdint>
#include <map>
#include <unordered_map>

#include "otp/node/node.h"
#include "worker/child/native_process.h"

namespace supervisorring {

class WorkerHost {
 public:
  // Call it before the node starts. `port` is the BEAM process that owns this process's port.
  WorkerHost(Node&, NativeRuntime&, const WorkerRegistry&, Term port);
  WorkerHost(const WorkerHost&) = delete;
  WorkerHost& operator=(const WorkerHost&) = delete;

  void handle_input(ProcessContext&, const Term& input);

 private:
  class Reporter;
  enum class RequestNumber : std::int64_t {};

  void connect_runtime();
  void start(ProcessContext&, const Term& input);
  void ask_store(ProcessContext& of_child, const Term& request, NativeRuntime::Committed then);
  void handle_stored(ProcessContext&, const Term& input);
  void tell(const Term& news);
  void tell_stub(const Term& proxy, const Term& event);

  Node& node_;
  NativeRuntime& runtime_;
  const WorkerRegistry& registry_;
  const Term port_;
  std::int64_t requests_ = 0;  // how many the store has got
  // The store's open requests by proxy. A child that ends takes its own along.
  std::unordered_map<Term, std::map<RequestNumber, NativeRuntime::Committed>> open_;
};

}  // namespace supervisorring
