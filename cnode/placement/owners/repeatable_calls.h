// RepeatableCalls: calls that fail with `noconnection` as soon as their member is declared down.
//
// The connection to a member that hangs stays open for a minute. The member may still serve such a
// call when it resumes, so this is only for requests that are safe to make twice.
#pragma once

#include <list>
#include <memory>

#include "cluster/gossip/ring_view.h"
#include "cluster/views/view.h"
#include "otp/node/process.h"

namespace supervisorring {

class RepeatableCalls {
 public:
  // Works like ProcessContext::call(). `to` is a pid or {Name, Node}.
  void call(ProcessContext&, const Term& to, const Term& request, Duration timeout,
            CallContinuation then);
  // Returns the continuation for a request of any other kind to that node.
  CallContinuation guard(ProcessContext&, const Term& node, CallContinuation then);
  // Fails the calls to members that are neither up nor in the view.
  void fail_unless_member(ProcessContext&, const RingView&, const View&);

 private:
  struct Call {
    Term caller, node;
    CallContinuation then;  // It is empty once it has run.
  };
  const std::shared_ptr<std::list<Call>> open_ = std::make_shared<std::list<Call>>();
};

}  // namespace supervisorring
