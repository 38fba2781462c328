// UnownedData: the states and timers of supervisors that no member runs, as after a rename.
//
// It counts them in the background after each new view, one page in a tick, and again while there
// are any. No holder can make an operator's changes to them, so it writes those to the store.
#pragma once

#include <cstdint>
#include <map>
#include <optional>

#include "cluster/member/peer_topic.h"
#include "otp/node/node.h"
#include "placement/membership/connected_nodes.h"
#include "placement/owners/supervisors.h"
#include "storage/interface/state_scan.h"
#include "storage/stores.h"
#include "worker/server/table_request.h"

namespace supervisorring {

class UnownedData final : public PeerTopic {
 public:
  UnownedData(const Supervisors& supervisors, const CurrentView& views, Stores& stores,
              StateScan& scan)
      : supervisors_(supervisors), views_(views), stores_(stores), scan_(scan) {}

  // Tells whether this member is in a view in which nobody runs the supervisor.
  bool is_unowned(const Term& supervisor) const;
  // The same, unless a count has shown that the supervisor has no states.
  bool may_have_states(const Term& supervisor) const;
  // Returns [#{supervisor, states, timers}]. The numbers are absent until they have been counted,
  // and `timers` includes pending messages.
  Term status(Instant now) const;

  // Deletes all that is stored of the child. Answers ok or an error.
  void remove(ProcessContext&, const ChildKey&, const StoreAnswer&);
  // Answers as MessageEditor::edit() does, in any process.
  void edit_messages(ProcessContext&, const ChildKey&, const TableChange&, const TermAnswer&);

  void tick(ProcessContext&) override;

 private:
  struct Counts {
    std::uint64_t states = 0, timers = 0;
  };
  struct Found {
    Instant since;
    std::optional<Counts> counts = {};
  };
  struct Pass {
    ViewNumber view;
    Instant began;
    Term cursor = atom("start");
    store::DueRow last_row = {};
    std::map<Term, Counts, Precedes> counts = {};
  };

  void count_states(ProcessContext&);
  void count_timers(ProcessContext&);
  void finish_pass(Instant now);

  const Supervisors& supervisors_;
  const CurrentView& views_;
  Stores& stores_;
  StateScan& scan_;
  std::map<Term, Found, Precedes> found_;  // by supervisor
  std::optional<Pass> pass_;
  bool is_reading_ = false;
  ViewNumber counted_in_ = ViewNumber::none;
  Instant next_pass_{};
};

// Defines clear(Supervisor, StaticIds), which a BEAM asks before it starts a supervisor that has
// `persist => false`.
//
// Unless another member of the view runs that supervisor, it deletes the supervisor's dynamic
// children and all its checkpoints. The result is ok, {error, Why}, or `wait` while this member is
// in no active view.
void define_clear(Node&, const MemberSettings&, const RingView&, const CurrentView&,
                  ConnectedNodes&, Stores&);

}  // namespace supervisorring
