// Checkpoints: the Store that all members keep, on a replicated map (shared_map.h).
//
// The keys are {Supervisor, Id} and {Supervisor, Id, Part}. Part 0 has no state, and counts the
// epochs that instances ask for. A write is acknowledged when every member of the view has it, so
// whoever holds the child next has it too. store/versions.h says which of concurrent versions
// counts, and checkpoints_lineage.cpp tracks which of them each instance here is based on.
#pragma once

#include <deque>
#include <unordered_map>
#include <unordered_set>
#include <variant>

#include "cluster/shared_map.h"
#include "cluster/store.h"
#include "store/large_states.h"
#include "store/versions.h"
#include "term/ordered_table.h"

namespace supervisorring {

class Checkpoints : public SharedMap, public Store, private replica::LargeValues {
 public:
  using Answer = Store::Answer;

  explicit Checkpoints(SupervisionState& all)
      : SharedMap(all, "checkpoints", "what children have saved", kAllMembers) {}

  // As SharedMap's. With a disk, large states are kept there only.
  Result<bool> start(const std::vector<replica::Row>& rows, Disk* disk, std::uint64_t seed);
  std::size_t states() const { return map().entries().size(); }
  std::size_t bytes() const { return map().map().bytes() + map().large_bytes(); }
  Epoch highest() const { return highest_; }
  // Returns the children of the supervisor that have saved anything.
  std::unordered_set<Term> ids_of(const Term& supervisor) const;

  // ---- for backups (api/backup.h) --------------------------------------------------------------
  // Returns [] for an entry without a state. REQUIRES: i < states().
  Result<Term> record_at(std::size_t i) const;
  bool has_state(const Term& key) const { return diverged_from(map().find(key), {}) != nullptr; }
  void raise_highest(Epoch epoch) { highest_ = std::max(highest_, epoch); }
  // Replaces what is saved, whoever holds the child. REQUIRES: this member has a view.
  void import(ProcessContext&, const Term& key, const Term& state, Answer);

  void look(ProcessContext&, const ChildKey&, Role, Answer) override;
  void restore(ProcessContext&, const ChildKey&, Role, const Term& part, Answer) override;
  void save(ProcessContext&, const ChildKey&, Role, const Term& part, Term state, Answer) override;
  void claim_epoch(ProcessContext&, const ChildKey&, Role, Answer) override;

  bool may_have(const ChildKey& child) const override { return has(child) || !is_available(); }
  void begin(const ChildKey&, Role, bool shadow = false) override;
  void end(const ChildKey&, Role) override;
  void adopt(ProcessContext&, const ChildKey&, const Term& lineage, const Term& claim) override;
  void absorb(const ChildKey&, const Term& lineage) override;
  void discard(ProcessContext&, const ChildKey&, const Term& lineage) override;
  Result<Term> diverged_state(const ChildKey&) override;
  void remove(ProcessContext&, const ChildKey&, Answer) override;
  void list_ids(ProcessContext&, const Term& supervisor, const Term& cursor, Answer) override;
  std::unique_ptr<SavedStates> states_of(const Term& supervisor) override;

  void fence(ProcessContext&) override;
  void sweep(ProcessContext&) override;
  void forget_callers() override { SharedMap::forget_callers(), waiting_.clear(), again_.clear(); }

 private:
  class OfSupervisor;
  static constexpr std::size_t kAllMembers = SIZE_MAX;

  // Names an instance that has asked for an epoch, also after it has become the holder.
  enum class Claimant : std::uint32_t { none };
  // What the store knows of an instance on this member.
  struct Holding {
    std::vector<std::pair<Term, Basis>> bases;  // by key
    Epoch epoch = Epoch::none;                  // the one that it has asked for
    std::uint64_t writes = 0;
    bool shadow = false;
    Claimant claimant = Claimant::none;
    std::vector<std::pair<Term, Term>> unwritten;  // a candidate's states, by key
    // The diverged versions that are being merged into this instance, by key.
    std::vector<std::pair<Term, replica::Dot>> merging;

    Basis& basis(const Term& key);
    const Basis& basis(const Term& key) const;
    void merges(const Term& key, const replica::Version*);
  };
  // A request that waits until the store is available.
  struct Waiting {
    std::optional<Instant> until;
    ProcessWork run;
    Answer refuse;
  };

  static Term key_of(const ChildKey&, const Term& part = Term());
  static Term epoch_key(const ChildKey& child) { return key_of(child, integer(0)); }
  std::vector<Term> keys_of(const ChildKey&) const;  // those that are in the map
  bool has(const ChildKey&) const;
  Consistency consistency() const;
  bool is_available() const;
  bool runs_here(const ChildKey&) const;
  Holding& holding(const ChildKey&, Role);
  const Holding& holder(const ChildKey&) const;

  void when_available(ProcessContext&, const ChildKey&, Role, std::optional<Duration> patience,
                      Answer, std::function<void(ProcessContext&, const Answer&)> run);
  void restore_now(ProcessContext&, const ChildKey&, Role, const Term& part, const Answer&);
  Role role_of(const ChildKey&, Claimant) const;
  void claim_epoch_of(ProcessContext&, const ChildKey&, Claimant, Answer);
  void claim(ProcessContext&, const ChildKey&, Role, const Term& key, Saved,
             std::function<void(ProcessContext&, Epoch)> claimed, ProcessWork again);
  void write(ProcessContext&, const ChildKey&, const Term& key, Term state, const Answer&);
  void inherit();
  void keep_lineage(const ChildKey&);
  void keep_life();
  // Returns the version with its state, which may have to be read from the disk.
  Result<Saved> load(const replica::Version*) const;
  void index(const Term& key, const replica::Versions&);
  std::optional<Term> stub_of(const Term& value) const override { return stub_of_saved(value); }
  std::size_t size_behind(const Term& stub) const override { return size_behind_stub(stub); }
  Result<Term> read(const Term& row_key) const override { return disk()->read(row_key); }
  void changed(ProcessContext&, const Term& key) override;
  void lost(ProcessContext&, const Term& key) override;
  void settled(ProcessContext&) override;

  std::unordered_map<Term, OrderedTable<Term, std::monostate>> parts_;      // keys, by {Sup, Id}
  std::unordered_map<Term, Holding> holders_, candidates_;                  // by {Sup, Id}
  std::unordered_map<Term, OrderedTable<Term, std::monostate>> contested_;  // ids, by supervisor
  std::deque<Waiting> waiting_;
  std::vector<ProcessWork> again_;  // claims that did not succeed
  Epoch highest_ = Epoch::none;     // of all that were seen
  Epoch of_removed_ = Epoch::none;  // no child that was removed had a higher one
  std::uint32_t claimants_ = 0;
  bool inherited_ = false;
};

}  // namespace supervisorring
