// OlderMembers: hands the children of one supervisor off to legacy members.
//
// It plays the target of placement/handoff/protocol.h for them: an offer becomes a call of
// 'Elixir.Supervisor':start_child/2, and a commit checks that the new instance is still alive.
// It runs in the child manager's process.
//
// There are no views while a legacy member is up. Members then place children by gossip, and ask
// who runs a child before they start it. They wait up to 8 s for a member that does not answer.
//
// A legacy member cannot discard a new instance, so a failed `migrate/3` drops the state. It has no
// gate, so a call can find the new instance without its state. It also keeps a child that it was
// given by a member with an outdated ring. So it is checked 3 s and 33 s after a ring change, and
// sent `sync_children` if it runs another member's child.
#pragma once

#include <memory>
#include <unordered_map>

#include "cluster/member/peers.h"
#include "otp/node/post_box.h"
#include "placement/handoff/protocol.h"
#include "placement/manager/child_manager.h"
#include "placement/owners/beam_definitions.h"

namespace supervisorring {

class OlderMembers {
 public:
  OlderMembers(const Peers& peers, Term supervisor, const BeamDefinitions& beams,
               const std::unique_ptr<ChildManager>& manager, PostBox& manager_box)
      : peers_(peers),
        supervisor_(std::move(supervisor)),
        beams_(beams),
        manager_(manager),
        manager_box_(manager_box) {}

  // Tells whether the step belongs to a handoff to a legacy member.
  bool takes(const handoff::Send&) const;
  // REQUIRES: takes() that step.
  void send(ProcessContext&, const handoff::Send&);

 private:
  struct Outgoing {
    handoff::Number number;
    Term node;
    Term pid = {};
  };

  void offer(ProcessContext&, const handoff::Send&, const handoff::Offer&);
  void start_answered(ProcessContext&, const Term& id, handoff::Number, const CallResult&);
  void commit(ProcessContext&, const Term& id, const Outgoing&);
  void deliver(ProcessContext&, const Term& id, const Outgoing&, handoff::Step);

  const Peers& peers_;
  const Term supervisor_;
  const BeamDefinitions& beams_;
  const std::unique_ptr<ChildManager>& manager_;
  PostBox& manager_box_;
  std::unordered_map<Term, Outgoing> out_;  // by child id
};

}  // namespace supervisorring
