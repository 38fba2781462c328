// FaultReporter: what a C node does, at best effort, between the fault of a C++ child and its end.
//
// It writes the file `crash`. Then the node's thread logs the child's last lines and the crash
// line, fails the faulting call, and records the fault in the store
// (placement/owners/child_faults.h). If the store acknowledges that in time, the file is removed
// again.
#pragma once

#include <mutex>

#include "api/rpc/composition.h"
#include "program/files/data_directory.h"
#include "program/runtime/driver.h"
#include "worker/child/child_strand.h"

namespace supervisorring {

class FaultReporter {
 public:
  FaultReporter(Driver& driver, Node& node, Composition& composition, const DataDirectory& files,
                Build build)
      : driver_(driver), node_(node), composition_(composition), files_(files), build_(build) {}

  // On any thread but the node's. It returns when the program may end.
  void report(const StrandFault&);

 private:
  void on_node(ProcessWork);
  void keep_on_disk(const ChildFault&);
  void forget_on_disk(const ChildFault&);

  Driver& driver_;
  Node& node_;
  Composition& composition_;
  const DataDirectory& files_;
  const Build build_;
  std::mutex mutex_;  // guards the file
};

}  // namespace supervisorring
