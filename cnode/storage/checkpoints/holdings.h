// Holdings: on which stored versions each instance on this member is based.
//
// EmbeddedStore notes here what an instance reads and writes. From that follows whether it is stale
// or has diverged, which the child manager asks. A *lineage* is those bases as a term. It goes with
// a handoff, and a BEAM keeps it for the next port program, which its instances outlive.
#pragma once

#include <map>
#include <unordered_map>
#include <variant>

#include "cluster/member/current_view.h"
#include "cluster/member/settings.h"
#include "otp/util/ordered_table.h"
#include "storage/checkpoints/read_queue.h"
#include "storage/checkpoints/replica_driver.h"
#include "storage/checkpoints/versions.h"
#include "storage/interface/store.h"
#include "storage/interface/upcalls.h"

namespace supervisorring {

class Holdings {
 public:
  using Part = std::string;                                // as in a store::Key
  using Unwritten = std::vector<std::pair<Part, Commit>>;  // a candidate's states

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
    Unwritten unwritten;
    // The diverged versions that are being merged into this instance.
    std::vector<std::pair<Part, store::Dot>> merging;
    std::weak_ptr<store::HeldRows> draft;  // of its long write

    const Basis& basis(const Part&) const;
    void merges(const Part&, const store::Version*);
  };

  Holdings(const MemberSettings& settings, const CurrentView& views, const ChildTables& tables,
           ReplicaDriver& records, const ReadQueue& queue)
      : settings_(settings), views_(views), tables_(tables), records_(records), queue_(queue) {}

  Holding& holding(const Child&, Role);
  const Holding& holder(const Child&) const;
  bool has_shadow(const Child&) const;
  Claimant claimant_of(const Child&, Role);
  Role role_of(const Child&, Claimant) const;

  bool is_unused() const;
  store::Records records_of(const Child&) const;  // without tombstones
  bool runs_here(const ChildKey&) const;

  // These are the functions of Store. adopt() returns what the new holder still has to write.
  void begin(const ChildKey&, Role, bool shadow = false);
  void end(const ChildKey&, Role);
  Unwritten adopt(const ChildKey&, const Term& lineage);
  void absorb(const ChildKey&, const Term& lineage);
  void discard(ProcessContext&, const ChildKey&, const Term& lineage);
  std::unique_ptr<SavedStates> states_of(const Term& supervisor);

  void barrier_passed(const Child&);
  void changed(const store::Key&);

  // The first two leave with the BEAM what the third finds in the next port program.
  void keep_lineage(const Child&);
  void keep_writer();
  void inherit();

 private:
  class OfSupervisor;

  store::Replica& replica() const { return records_.replica(); }
  Consistency consistency() const { return consistency_in(views_.view()); }
  void presume_bases(const Child&, Holding&);
  void drop_presumed_record(const Child&, Holding&) const;
  Term lineage_of(const Child&) const;
  void inherit(const Child&);

  const MemberSettings& settings_;
  const CurrentView& views_;
  const ChildTables& tables_;
  ReplicaDriver& records_;
  const ReadQueue& queue_;
  std::unordered_map<std::string, Holding> holders_, candidates_;           // by name
  std::unordered_map<Term, OrderedTable<Term, std::monostate>> contested_;  // ids, by supervisor
  std::uint32_t claimants_ = 0;
  bool keeps_writer_ = false;
};

}  // namespace supervisorring
