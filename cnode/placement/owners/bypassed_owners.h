// BypassedOwners: the owners that do not run all of their children (manager/fallbacks.h).
//
// Each holder names them in its hello. `find` cannot go by the ring for the children of such an
// owner, or a call to {Id, Node} would miss them. There is one for each node. It runs in the peer
// process.
#pragma once

#include <map>

#include "cluster/member/peer_topic.h"
#include "cluster/member/settings.h"
#include "cluster/views/view.h"

namespace supervisorring {

struct Supervisors;

class BypassedOwners final : public PeerTopic {
 public:
  BypassedOwners(const MemberSettings& settings, const Supervisors& supervisors)
      : settings_(settings), supervisors_(supervisors) {}

  bool contains(const Term& supervisor, const Term& owner) const;
  // The children that this member keeps have other owners now. Any process may call it.
  void own_have_changed(ProcessContext&);

  std::optional<Term::Pair> entry() const override;
  Result<bool> on_hello(ProcessContext&, const Term& node, const Term& entries) override;
  void gone(ProcessContext&, const Term& node) override;

 private:
  using Owners = std::map<Term, NodeSet, Precedes>;  // by supervisor

  Owners own() const;
  void publish();

  const MemberSettings& settings_;
  const Supervisors& supervisors_;
  std::map<Term, Owners, Precedes> by_holder_;  // of the other members
  Owners all_;
};

}  // namespace supervisorring
