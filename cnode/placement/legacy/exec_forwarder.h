// ExecForwarder: sends a request of `exec` on to another member's child manager.
//
// The request is the cast {onnode, Id, {Pid, Ref}, Fun}, as among legacy members. A monitor
// precedes it, so `noproc` shows that no manager got it, as at the end of a graceful shutdown. Only
// then is it routed again. After any other loss the function may have run, and the caller's timeout
// applies.
#pragma once

#include <deque>
#include <unordered_map>
#include <utility>

#include "otp/node/process.h"
#include "otp/util/shared_function.h"

namespace supervisorring {

class ExecForwarder {
 public:
  using Dispatch = SharedFunction<void(ProcessContext&, const Term& request)>;
  // What names the receiver: this member's own ring, or the directory of a view.
  enum class Basis : bool { ring, directory };

  // `again` gets the requests that no manager has received.
  ExecForwarder(Term manager_name, Dispatch again)
      : manager_name_(std::move(manager_name)), again_(std::move(again)) {}

  // Returns false, and sends nothing, if the request has passed here too often.
  [[nodiscard]] bool forward(ProcessContext&, const Term& request, const Term& node, Basis);
  // Returns false if the message is not meant for this class.
  bool handle(ProcessContext&, const Term& message);
  // A request may pass here again under a new ring.
  void ring_changed();

 private:
  const Term manager_name_;
  const Dispatch again_;
  std::unordered_map<Term, int> times_sent_;  // by Ref
  std::deque<Term> recent_refs_;              // the oldest comes first
  std::unordered_map<Term, Term> watched_;    // requests, by monitor or timer
};

}  // namespace supervisorring
