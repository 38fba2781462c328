// OlderMembers: the one adapter to members that know no views, for the handoffs of one supervisor.
//
// It translates between the steps of handoff/protocol.h and what these members speak:
//
//   legacy members        'Elixir.Supervisor':start_child/2
//   release bc717d0       start_child to a BEAM's supervisor; `move` between two C nodes
//   release 38723a3       `arriving` and `arrived` to the gate; `move` between two C nodes
//
// docs/internals/protocol.md has the grammar. It runs in the child manager's process.
#pragma once

#include <unordered_map>

#include <memory>
#include "handoff/protocol.h"
#include "member/current_view.h"
#include "member/peers.h"
#include "member/settings.h"
#include "node/post_box.h"
#include "rules/child_manager.h"

namespace supervisorring {

inline const Term kGateName = atom("supervisorring_gate");

class OlderMembers {
 public:
  OlderMembers(const MemberSettings& settings, const Peers& peers, const CurrentView& views,
               Term supervisor, const std::unique_ptr<ChildManager>& manager, PostBox& manager_box)
      : settings_(settings),
        peers_(peers),
        views_(views),
        supervisor_(std::move(supervisor)),
        manager_(manager),
        manager_box_(manager_box) {}

  // Tells whether the step belongs to a handoff with an older member.
  bool takes(const handoff::Send&) const;
  void send(ProcessContext&, const handoff::Send&);

  // ---- what older members send ---------------------------------------------------------------
  void handle_move(ProcessContext&, const Term& node, const PeerMove&);
  // {arriving, ...}, {arrived, ...} and {arriving_not, ...}. `from` is [] for the last.
  void handle_gate(ProcessContext&, const Term& from, const Term& request);
  void handle_drop_copy(ProcessContext&, const Term& id);

 private:
  enum class Way : std::uint8_t { legacy, gate, move };
  struct Outgoing {
    handoff::Number number;
    Term node;
    Way way;
    Term move = {};  // the gate's name for it
    Term pid = {};
  };
  struct Incoming {
    handoff::Number number;
    Term node;
    Way way;
    Term move;
    Term from = {};  // who waits for the result of the start
    Term pid = {}, spec = {}, state = {};
    bool ran_twice = false;
  };

  void offer(ProcessContext&, const handoff::Send&, const handoff::Offer&);
  void start_answered(ProcessContext&, const Term& id, handoff::Number, const CallResult&);
  void commit(ProcessContext&, const Term& id, const Outgoing&, const handoff::Commit&);
  void abort(ProcessContext&, const Term& id, const Outgoing&);
  void answer(ProcessContext&, const Term& id, Incoming&, const handoff::Step&);
  void arrive(ProcessContext&, const Term& id, Incoming, const Term& spec);
  void finish_move(ProcessContext&, const Term& id, Incoming&);
  void tell_move(ProcessContext&, const Term& node, MoveStep, const Term& move, Term value) const;
  void deliver(ProcessContext&, const Term& node, const Term& id, handoff::Number, handoff::Step);
  Term unsettled_key(const Term& id) const { return tuple(atom("offered"), supervisor_, id); }

  const MemberSettings& settings_;
  const Peers& peers_;
  const CurrentView& views_;
  const Term supervisor_;
  const std::unique_ptr<ChildManager>& manager_;
  PostBox& manager_box_;
  std::unordered_map<Term, Outgoing> out_;  // by child id
  std::unordered_map<Term, Incoming> in_;   // by child id
  // Members that may still run an instance from an offer of ours. It is no duplicate, but blank.
  std::unordered_map<Term, Term> unsettled_;
};

}  // namespace supervisorring
