// Draining: members that are up and own no children, because their operator has said so. The
// commands are `ringnode drain` and `supervisorring:drain/0,1`. A cordoned member owns none either,
// but keeps those that it holds, so it needs recorded ownership.
//
// There is one for each node, on its thread. The peer process passes on what members say with
// heard(), then calls refresh(). Who is drained is agreed by cluster/member/member_words.h, what
// follows from it by placement/owners/eligible.h.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "cluster/gossip/ring_view.h"
#include "cluster/member/current_view.h"
#include "cluster/member/member_words.h"
#include "cluster/member/peer_topic.h"
#include "cluster/member/peers.h"
#include "cluster/member/settings.h"
#include "otp/node/process.h"
#include "otp/util/shared_function.h"
#include "placement/manager/move_rate.h"
#include "placement/owners/eligible.h"

namespace supervisorring {

class OwnerResolver;
struct Supervisors;

class Draining : public PeerTopic {
 public:
  Draining(const RingView& ring, const MemberSettings& settings, const Peers& peers,
           const CurrentView& views, const Supervisors& supervisors, MoveRate& move_rate)
      : ring_(ring),
        settings_(settings),
        peers_(peers),
        views_(views),
        supervisors_(supervisors),
        move_rate_(move_rate),
        drains_(ring.self(), atom("false")) {}
  // Call it once, before any other method. The resolver is not owned.
  void connect(OwnerResolver& resolver) { resolver_ = &resolver; }

  // ---- asking -------------------------------------------------------------------------------
  // A member is drained, or was at the last refresh().
  bool any() const { return drains_.any() || !in_effect_.empty(); }
  // It is drained or cordoned.
  bool said(const Term& node) const { return !drains_.of(node).is_atom("false"); }
  bool is_cordoned(const Term& node) const { return drains_.of(node).is_atom("cordoned"); }
  bool any_cordoned() const;
  // The drained or cordoned members that are up and own nothing, by name.
  const std::vector<Term>& in_effect() const { return in_effect_; }
  bool in_effect(const Term& node) const;
  bool self_drained() const { return drains_.own().value.is_atom("true"); }
  // Why this member's drain ended without undrain(); empty: it did not.
  const std::string& note() const { return note_; }
  std::optional<Term::Pair> entry() const override;

  // ---- telling ------------------------------------------------------------------------------
  void started(ProcessContext&);
  Result<bool> on_hello(ProcessContext&, const Term& node, const Term& entries) override;
  void gone(ProcessContext&, const Term& node) override { drains_.gone(node); }
  void forget_if(const SharedFunction<bool(const Term& node)>& stranger) {
    drains_.forget_if(stranger);
  }
  // `up`: all up members. Ends the drain of this member if one of them would place children here
  // all the same. True: in_effect() has changed.
  bool refresh(ProcessContext&, const std::vector<MemberFacts>& up);
  // Answers ok, or {error, Why}: {legacy_members, [Node]}, {not_heard_yet, [Node]},
  // no_other_member, {only_owner, [Supervisor]} or not_up. A second call changes the rate.
  Term drain(ProcessContext&, std::optional<std::int64_t> moves_a_second);
  Term cordon(ProcessContext&);   // the same results
  Term undrain(ProcessContext&);  // also ends a cordon
  void end_cordon(ProcessContext&, const std::string& why);
  // The first drains this member, and the second puts back what its operator has asked for.
  void drain_without_database(ProcessContext&);
  void database_is_back(ProcessContext&);

 private:
  Term refusal(ProcessContext&) const;  // []: it may be drained
  Term ask_for(ProcessContext&, const Term& value, const char* log_line);
  void changed(ProcessContext&);
  void forget_asked();

  const RingView& ring_;
  const MemberSettings& settings_;
  const Peers& peers_;
  const CurrentView& views_;
  const Supervisors& supervisors_;
  MoveRate& move_rate_;
  OwnerResolver* resolver_ = nullptr;
  MemberWords drains_;
  std::vector<Term> in_effect_;
  std::string note_;
  std::optional<Term> asked_;  // its own value before it was drained for lack of the database
};

}  // namespace supervisorring
