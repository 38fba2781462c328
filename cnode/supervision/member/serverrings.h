// Serverrings: this node's members of GenServerrings (supervisorring/gen_serverring.h).
//
// Call add_to() before the node starts. Each member is a C++ child of a process here, which starts
// it again a second after it has failed.
#pragma once

#include <vector>

#include "otp/node/node.h"
#include "otp/util/shared_function.h"
#include "supervisorring/worker.h"
#include "worker/child/native_process.h"

namespace supervisorring {

class Serverrings {
 public:
  // `members`: WorkerRegistry::rings(), each with the content of its ring file as argument, or [].
  Serverrings(NativeRuntime& runtime, std::vector<Worker> members);
  void add_to(Node&);

  // [{Name, RingMember::status() | busy}]. Who has not answered within a second is busy.
  void status(ProcessContext&, SharedFunction<void(Term)> then) const;
  // Ends all for good. They tell the others what those do not know yet.
  void stop(ProcessContext&, SharedFunction<void(ProcessContext&)> then);

 private:
  class Keeper;
  NativeRuntime& runtime_;
  std::vector<Worker> members_;
  Term keeper_;  // its pid, while there are members
  Keeper* keeper_process_ = nullptr;
};

}  // namespace supervisorring
