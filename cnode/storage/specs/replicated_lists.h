// ReplicatedLists: the SpecStore that all our members keep, as one replicated map (spec_map/).
//
// The key {Supervisor, Id} has the spec. {Supervisor, Id, Request} has the number of an attempt
// that has voided the earlier ones (otp/supervisor/start_attempt.h), until no member can still
// bring one of those. What other members say comes from the peer process, what the disk has written
// by persisted().
#pragma once

#include <vector>

#include "storage/interface/spec_store.h"
#include "storage/specs/shared_map.h"

namespace supervisorring {

// A repeat is forgotten when all members have been in the view with it for this long.
inline constexpr Duration kRememberRepeats = std::chrono::seconds(60);

class ReplicatedLists : public SharedMap, public SpecStore {
 public:
  using Answer = SpecStore::Answer;

  ReplicatedLists(const RingView& ring, const MemberSettings& settings, const Peers& peers,
                  CurrentView& views, const ChildTables& tables, FaultListener& fault_listener,
                  const StoreCheck& check);

  Result<bool> start(const std::vector<replica::Row>& rows, Disk* disk, std::uint64_t seed);

  bool is_complete() const override { return ready(); }
  void when_complete(ProcessContext& context, ProcessWork then) override {
    when_ready(context, std::move(then));
  }
  void write(ProcessContext&, const Term& supervisor, const Term& id,
             const std::optional<Term>& spec, Answer then) override;
  bool adds_while_starting() const override { return true; }
  void retract(ProcessContext&, const Term& supervisor, const Term& id, Answer then) override;
  void confirm(ProcessContext&, const Term& supervisor, const Term& id, Answer then) override;
  bool is_confirmed(const Term& supervisor, const Term& id) const override {
    return is_acknowledged(tuple(supervisor, id));
  }

  bool is_void(const Term& spec) const override;

  std::size_t size() const { return map().entries().size(); }
  // For a backup (api/data/backup.h). Returns [] for an entry that is no child. REQUIRES: i <
  // size().
  Term record_at(std::size_t i) const;

  void tick(ProcessContext&) override;
  void forget_callers() override {
    SharedMap::forget_callers();
    unheard_.clear();
  }

 private:
  // A child that was deleted here before this member has heard of it.
  struct Unheard {
    Term supervisor, id;
    Instant until;
    Answer then;
  };

  struct Repeat {
    Term key;
    std::int64_t attempt = 0;
    std::optional<Instant> all_know_since = {};
  };

  const Term* spec_in(const replica::Versions&) const;
  void index_repeat(const Term& key);
  void forget_repeats(ProcessContext&);
  std::optional<Term> spec_of(const Term& key) const override;
  void visit_specs(const Visit&) const override;
  bool needs_disk(const Term& key) const override;
  void changed(ProcessContext&, const Term& key) override;
  void settled(ProcessContext&) override;  // children are known now that were deleted before

  std::vector<Unheard> unheard_;
  OrderedTable<Term, Repeat> repeats_;  // by request
};

}  // namespace supervisorring
