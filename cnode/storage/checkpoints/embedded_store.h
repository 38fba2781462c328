// EmbeddedStore: the Store on the records that all members keep (replica_driver.h).
//
// storage/checkpoints/versions.h says which of concurrent versions counts. This class tracks on
// which of them each instance here is based. Requests wait in read_queue.h, backup.h exports, and
// importer.h imports.
//
// Invariants:
//   - Where this member may lag, an instance reads or writes only after a barrier has passed that
//     began when it was the holder. From then on, nobody else writes its records.
//   - The requests of one child run in their order.
//   - A damaged record is repaired or is an error. It never counts as absent.
#pragma once

#include <unordered_map>
#include <unordered_set>
#include <variant>

#include "cluster/gossip/ring_view.h"
#include "cluster/member/current_view.h"
#include "cluster/member/settings.h"
#include "otp/util/ordered_table.h"
#include "storage/checkpoints/backup.h"
#include "storage/checkpoints/epoch_bounds.h"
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
  void begin(const ChildKey&, Role, bool shadow = false) override;
  void end(const ChildKey&, Role) override;
  void adopt(ProcessContext&, const ChildKey&, const Term& lineage, const Term& claim) override;
  void absorb(const ChildKey&, const Term& lineage) override;
  void discard(ProcessContext&, const ChildKey&, const Term& lineage) override;
  Result<Term> diverged_state(const ChildKey&) override;
  void remove(ProcessContext&, const ChildKey&, Answer) override;
  void read(ProcessContext&, const ChildKey&, store::WithLazyRows, Answer) override;
  void due(ProcessContext&, store::DueTime, const store::DueRow&, std::size_t, DuePage) override;
  std::unique_ptr<SavedStates> states_of(const Term& supervisor) override;

  // A view has passed without this member.
  void fence(ProcessContext&);
  void forget_callers() {
    records_.forget_callers();
    queue_.forget_callers();
    again_.clear();
  }

 private:
  class OfSupervisor;
  using Part = std::string;  // as in a store::Key
  using Run = ReadQueue::Run;
  using Barrier = ReadQueue::Barrier;

  struct Child : ChildKey {
    std::string name;
    Child(const ChildKey& key) : ChildKey(key), name(stored_name(key)) {}
  };
  // Names an instance that has asked for an epoch, also after it has become the holder.
  enum class Claimant : std::uint32_t { none };
  // What the store knows of an instance on this member.
  struct Holding {
    struct Based {
      Basis basis;
      bool is_presumed = false;  // it is what was here when the instance began, which has not read
    };
    std::map<Part, Based> bases;
    Epoch epoch = Epoch::none;  // the one that it has asked for
    std::uint64_t writes = 0;
    bool shadow = false;
    bool is_current = false;  // its barrier has passed
    Claimant claimant = Claimant::none;
    std::vector<std::pair<Part, Commit>> unwritten;  // a candidate's states
    // The diverged versions that are being merged into this instance.
    std::vector<std::pair<Part, store::Dot>> merging;
    std::weak_ptr<store::HeldRows> draft;  // of its long write

    const Basis& basis(const Part&) const;
    void merges(const Part&, const store::Version*);
  };

  store::Replica& replica() const { return records_.replica(); }
  bool is_unused() const;
  store::Records records_of(const Child&) const;  // without tombstones
  Consistency consistency() const { return consistency_in(views_.view()); }
  bool runs_here(const ChildKey&) const;
  Holding& holding(const Child&, Role);
  const Holding& holder(const Child&) const;

  void for_instance(ProcessContext&, const Child&, Role, std::optional<Duration>, Answer, Run);
  void stepped(ProcessContext& context) override { queue_.run_ready(context); }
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
  Role role_of(const Child&, Claimant) const;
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

  void presume_bases(const Child&, Holding&);
  void drop_presumed_record(const Child&, Holding&) const;
  Term lineage_of(const Child&) const;
  void inherit();
  void inherit(const Child&);
  void keep_lineage(const Child&);
  void keep_writer();
  void changed(const store::Key&) override;

  const MemberSettings& settings_;
  CurrentView& views_;
  const ChildTables& tables_;
  ChildHolders& child_holders_;
  ReplicaDriver& records_;
  EpochBounds epochs_;
  ReadQueue queue_;
  Backup backup_;
  Importer importer_;
  std::unordered_map<std::string, Holding> holders_, candidates_;           // by name
  std::unordered_map<Term, OrderedTable<Term, std::monostate>> contested_;  // ids, by supervisor
  std::vector<ProcessWork> again_;  // claims that did not succeed
  Epoch of_removed_ = Epoch::none;  // no child that was removed had a higher one
  std::uint32_t claimants_ = 0;
  bool keeps_writer_ = false;
};

// Returns the state of a loaded version as {State}, or [] if there is none.
Result<Term> state_of(const store::Version*);

}  // namespace supervisorring
