// EmptyDeclarations: one message for all the supervisors that have nothing to declare to a member.
//
// In each view, every supervisor tells every other member which of that member's children it holds
// (placement/manager/holders.h), and nearly always there are none. Each start of a supervisor makes
// a view, so one message for each supervisor would make it cost as much as all that run.
#pragma once

#include <map>
#include <vector>

#include "cluster/member/peer_topic.h"
#include "placement/owners/supervisors.h"

namespace supervisorring {

class EmptyDeclarations : public PeerTopic {
 public:
  explicit EmptyDeclarations(const Supervisors& supervisors) : supervisors_(supervisors) {}

  // Returns false if the caller has to send the message itself. Otherwise it is sent when the
  // processes that are ready to run have had their turn.
  bool add(ProcessContext&, const Term& node, const PeerBody&);
  // A manager calls this before it sends anything else, so that its messages keep their order.
  void flush(ProcessContext&);

  std::optional<Term::Pair> entry() const override;
  Result<bool> on_hello(ProcessContext&, const Term& node, const Term& entries) override;
  std::optional<Result<bool>> handle(ProcessContext&, const Term& node, const Term& body) override;
  void gone(ProcessContext&, const Term& node) override { receivers_.erase(node); }

 private:
  const Supervisors& supervisors_;
  NodeSet receivers_;  // These members have asked for the message.
  ViewNumber view_ = ViewNumber::none;
  std::map<Term, std::vector<Term>, Precedes> unsent_;  // It maps a member to supervisors.
};

}  // namespace supervisorring
