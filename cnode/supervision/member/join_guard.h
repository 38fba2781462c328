// JoinGuard: asks the members of a ring what they run, then says whether this node may own its
// share of the children.
//
// Spawn one for each question. It answers `from` with {ok, true} or {error, Text}, and ends.
// Members of ours have said in their hello what they run; legacy members are asked over erpc.
// supervision/member/join_check.h decides. Beside a BEAM, supervision/port/beam_join_guard.h
// asks other questions.
#pragma once

#include <string>
#include <string_view>
#include <unordered_set>
#include <vector>

#include "cluster/gossip/ring_view.h"
#include "cluster/member/peers.h"
#include "otp/node/process.h"
#include "placement/owners/owner_resolver.h"
#include "placement/owners/supervisors.h"
#include "storage/stores.h"
#include "supervision/member/join_check.h"
#include "supervision/member/top_sup.h"
#include "supervisorring/worker.h"

namespace supervisorring {

struct JoinGuardParts {
  const RingView& ring;
  const Peers& peers;
  const Supervisors& supervisors;
  OwnerResolver& resolver;
  Stores& stores;
  const WorkerRegistry& workers;
  TopSupHandle& top;
};

class JoinGuard : public Process {
 public:
  JoinGuard(const JoinGuardParts& parts, Term from, std::vector<Term> members)
      : parts_(parts), from_(std::move(from)), members_(std::move(members)) {}

  void started(ProcessContext&) override;
  void handle_message(ProcessContext&, const Term& message) override;

 protected:
  static constexpr Duration kLook = std::chrono::milliseconds(2);
  static constexpr Duration kAnswer = std::chrono::seconds(5);
  // How the Elixir library ends the name of the process that has a supervisor's children.
  static constexpr std::string_view kManager = ".ChildManager";

  virtual void ask_all(ProcessContext&);  // every member is known, or had its time
  // Says why this node, which is joining, cannot share the members' store. Empty: it can.
  std::string other_store() const;
  // A BEAM that is booting has said no hello either, but is no legacy member.
  void note_registered(const Term& node, const CallResult& names);

  const JoinGuardParts parts_;
  const Term from_;
  const std::vector<Term> members_;
  std::size_t open_ = 0;
  Instant begun_{};
  std::unordered_set<Term> booting_;

 private:
  bool all_known() const;
  bool reading() const;  // one of their supervisors is still being read here
  void refresh_children();
  std::vector<ChildSpec> known_children(const Term& supervisor) const;
  void ask_for_added(ProcessContext&);
  bool owned_here(const PeerHello&, const Term& supervisor) const;
  // Why this node may not join while the legacy member runs the supervisor; empty: it may.
  std::string refused(const Term& legacy, const Term& supervisor) const;
  void ask_beam(ProcessContext&, const Term& node);
  void ask_manager(ProcessContext&, const Term& node, const Term& manager);
  void ask_handler(ProcessContext&, const Term& node, std::size_t supervisor, const Term& module);
  // A member that does not answer is passed over, with a line in the log.
  void skip(ProcessContext&, const Term& node, const std::string& what, const Term& why);
  void start_again(ProcessContext&);  // supervisors that are down here and run elsewhere
  Shortfall shortfall_of(const SupervisorState&) const;
  void leave_to_beams(ProcessContext&);
  void answered(ProcessContext&);  // one question less; the last one gives the answer

  std::vector<RemoteSupervisor> found_;
  Instant until_{}, reading_until_{};
  bool awaits_definition_ = false;  // of a supervisor that a legacy member runs
  bool hello_is_late_ = false;      // of a BEAM that was asked as a legacy member
};

}  // namespace supervisorring
