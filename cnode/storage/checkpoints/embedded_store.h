// EmbeddedStore: the Store on the records that all members keep (replica_driver.h).
//
// storage/checkpoints/versions.h says which of concurrent versions counts. holdings.h tracks on
// which of them each instance here is based. Requests wait in read_queue.h, backup.h exports, and
// importer.h imports.
//
// Under `quorum` a local read may be stale. So a new holder, a deletion, a scan and a backup first
// pass a barrier (storage/embedded/outbox.h). A new holder also *claims* the versions of earlier
// views. It writes them again with the first epoch of its view, so that a late write of a fenced
// instance loses. Real writes have a higher epoch, so a claim on a stale copy is harmless, and
// claim and barrier share one round. A server on demand without a state claims nothing. A late
// write can create a part that has no claim. If that is a server's record, the server starts again
// from it.
//
// Invariants:
//   - Where this member may lag, an instance reads or writes only after a barrier has passed that
//     began when it was the holder. From then on, nobody else writes its records.
//   - The requests of one child run in their order.
//   - A damaged record is repaired or is an error. It never counts as absent.
#pragma once

#include <unordered_set>

#include "cluster/gossip/ring_view.h"
#include "cluster/member/current_view.h"
#include "cluster/member/settings.h"
#include "storage/checkpoints/backup.h"
#include "storage/checkpoints/epoch_bounds.h"
#include "storage/checkpoints/holdings.h"
#include "storage/checkpoints/importer.h"
#include "storage/checkpoints/read_queue.h"
#include "storage/checkpoints/replica_driver.h"
#include "storage/checkpoints/versions.h"
#include "storage/interface/store.h"
#include "storage/interface/upcalls.h"

namespace supervisorring {

class EmbeddedStore final : public Store, private ReplicaDriver::Listener {
 public:
  EmbeddedStore(const RingView&, const MemberSettings&, CurrentView&, const ChildTables&,
                ChildHolders&, ReplicaDriver&, ReplicatedLists&);

  Epoch highest() const { return epochs_.highest(); }
  // Returns the children of the supervisor that have saved anything.
  std::unordered_set<Term> ids_of(const Term& supervisor) const;

  Exports& exports() override { return backup_; }
  Imports& imports() override { return importer_; }

  void look(ProcessContext&, const ChildKey&, Role, Answer) override;
  void restore(ProcessContext&, const ChildKey&, Role, const Term& part, Answer) override;
  void read_rows(ProcessContext&, const ChildKey&, Role, const store::RowQuery&, Answer) override;
  void commit(ProcessContext&, const ChildKey&, Role, const Term& part, Commit, Answer) override;
  void claim_epoch(ProcessContext&, const ChildKey&, Role, Answer) override;

  void follow(ProcessContext&, const Term& supervisor, std::uint64_t since) override;
  bool may_have(const ChildKey&) const override;
  void begin(const ChildKey& child, Role role, bool shadow = false) override {
    holdings_.begin(child, role, shadow);
  }
  void end(const ChildKey& child, Role role) override { holdings_.end(child, role); }
  void adopt(ProcessContext&, const ChildKey&, const Term& lineage, const Term& claim) override;
  void absorb(const ChildKey& child, const Term& lineage) override {
    holdings_.absorb(child, lineage);
  }
  void discard(ProcessContext& context, const ChildKey& child, const Term& lineage) override {
    holdings_.discard(context, child, lineage);
  }
  Result<Term> diverged_state(const ChildKey&) override;
  void remove(ProcessContext&, const ChildKey&, Answer) override;
  void read(ProcessContext&, const ChildKey&, store::WithLazyRows, Answer) override;
  void due(ProcessContext&, store::DueTime, const store::DueRow&, std::size_t, DuePage) override;
  void await_due(ProcessContext&, Answer) override;
  std::unique_ptr<SavedStates> states_of(const Term& supervisor) override {
    return holdings_.states_of(supervisor);
  }

  // A view has passed without this member.
  void fence(ProcessContext&);
  void forget_callers() {
    records_.forget_callers();
    queue_.forget_callers();
    gate_.forget_callers();
    again_.clear();
  }

 private:
  using Part = Holdings::Part;
  using Child = Holdings::Child;
  using Claimant = Holdings::Claimant;
  using Holding = Holdings::Holding;
  using Run = ReadQueue::Run;
  using Barrier = ReadQueue::Barrier;

  store::Replica& replica() const { return records_.replica(); }
  Consistency consistency() const { return consistency_in(views_.view()); }

  void for_instance(ProcessContext&, const Child&, Role, std::optional<Duration>, Answer, Run);
  // Holds a request at the gate.
  void await_founding(ProcessContext&, const ChildKey&, Role, Answer, FoundingGate::Run);
  void stepped(ProcessContext& context) override {
    queue_.run_ready(context);
    gate_.release(context);
  }
  void swept(ProcessContext&) override;

  void claim_early(ProcessContext&, const Child&, Role);
  Result<store::Sequence> claim_parts(ProcessContext&, const Child&);
  Result<store::Dot> claim(ProcessContext&, const Child&, Role, const store::Record&, Epoch);
  void restore_part(ProcessContext&, const Child&, Role, const Part&, Answer);
  void restore_now(ProcessContext&, const Child&, Role, const Part&, const Answer&);
  void restore_again(ProcessContext&, const Child&, Role, const Part&, const Answer&);
  void claim_restored(ProcessContext&, const Child&, const store::Record&,
                      const StoreResult& restored, const Answer&);
  enum class Repaired : bool { no, yes };
  void read_rows(ProcessContext&, const Child&, Role, const store::RowQuery&, Repaired, Answer);
  void claim_epoch_of(ProcessContext&, const Child&, Claimant, Answer);
  void claim_epoch_now(ProcessContext&, const Child&, Claimant, const Answer&);
  void save_value(ProcessContext&, const Child&, const Part&, Commit, Answer);
  // The side rows after a long write, and those from which they were made.
  struct Drafted {
    store::HeldRowsPtr draft;
    store::SideRows of_base;
  };
  void save_long(ProcessContext&, const Child&, const Part&, Commit, Answer);
  void write(ProcessContext&, const Child&, const Part&, const Commit&, const Answer&,
             const Drafted* = nullptr);
  Result<store::Sequence> erase(ProcessContext&, const store::Records&, Epoch below);

  void changed(const store::Key&) override;

  CurrentView& views_;
  const ChildTables& tables_;
  ChildHolders& child_holders_;
  ReplicaDriver& records_;
  EpochBounds epochs_;
  FoundingGate gate_;
  ReadQueue queue_;
  Holdings holdings_;
  Backup backup_;
  Importer importer_;
  std::vector<ProcessWork> again_;  // claims that did not succeed
  Epoch of_removed_ = Epoch::none;  // no child that was removed had a higher one
};

// Returns the state of a loaded version as {State}, or [] if there is none.
Result<Term> state_of(const store::Version*);

}  // namespace supervisorring
