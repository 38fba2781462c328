// PostgresStore: the Store in PostgreSQL, where the database says which member holds a child.
//
// A member claims a child before it starts an instance, and every write is conditional on that
// claim. The database grants a claim if the holder has released the child or is dead
// (storage/postgres/schema.h). A handoff does not wait for the database: its commit carries the
// next hop of the source's claim, which the target presents before its first write.
//
// Invariants:
//   - A claim that has been offered is renewed before its member writes or offers it again. That
//     voids the hop, so either the source or the target goes on, and never both.
//   - A child that has left the supervisor's table is released.
//   - A deletion names the claim that it ends, so a late one spares what a later holder has saved.
//   - An instance whose claim is lost is terminated.
//
// An activation and `delete_rows` can change all rows of a server at once. Such a long write takes
// the connection for scans, so that other servers do not wait for it. The child's claim fences it.
//
// No epoch repeats after the database has gone back in time. If all members were stopped meanwhile,
// that relies on the clock of the new server. Updates reuse the space of old rows, unless a long
// transaction holds back the vacuum.
#pragma once

#include <deque>
#include <unordered_map>

#include "cluster/member/current_view.h"
#include "cluster/member/settings.h"
#include "cluster/views/view.h"
#include "otp/util/shared_function.h"
#include "storage/interface/store.h"
#include "storage/interface/upcalls.h"
#include "storage/postgres/database_backup.h"
#include "storage/postgres/database_lists.h"
#include "storage/postgres/records.h"

namespace supervisorring {

// Says that this part of {Supervisor, Id} is damaged, and what to do. The part 0 is the epoch.
std::string damage_in_database(const Term& name, const Term& part);

// DamagedRows: the states in PostgreSQL that this member has found damaged, for its status.
//
// Another member or an operator's SQL can repair or delete a row, so they are read again in turn.
class DamagedRows {
 public:
  // `name` is {Supervisor, Id}.
  void add(const Term& name, const Term& part);
  std::size_t count() const { return rows_.size(); }
  // Reads the next row again.
  void tick(ProcessContext&, postgres::Session&);

 private:
  std::deque<Term> rows_;  // {Name, Part}
  Instant read_again_at_{};
};

class PostgresStore final : public Store {
 public:
  PostgresStore(const MemberSettings& settings, const CurrentView& views, const ChildTables& tables,
                ChildHolders& holders, postgres::Session& session, postgres::Session& scans,
                postgres::Session& backup, DatabaseLists& lists);

  // Takes up the claims of the previous port program.
  void inherit(ProcessContext&);
  // The lease has lapsed, so any claim may have been taken.
  void doubt_claims();
  // Tells whether an instance here has a claim that may have been taken.
  bool doubts_any_claim() const;
  // Terminates instances of the chosen supervisors, whose claims are void or free for others.
  enum class Which : bool { saved, all };
  void give_up(ProcessContext&, Which, const SharedFunction<bool(const Term& supervisor)>&);
  struct RowFacts {
    bool held_here = false;
    Epoch highest = Epoch::none;
  };
  void row_changed(ProcessContext&, const Term& name, RowFacts);
  // Reads the rows of these children again.
  void refresh(ProcessContext&, const std::vector<postgres::RowKey>&);
  void tick(ProcessContext&);
  std::size_t damaged_rows() const { return damaged_.count(); }
  void forget_callers() { contended_.clear(); }

  bool may_start(const ChildKey&) const override;
  void admit(ProcessContext&, const ChildKey&, Listed, Answer) override;
  void follow(ProcessContext&, const Term& supervisor, std::uint64_t since) override;
  void look(ProcessContext&, const ChildKey&, Role, Answer) override;
  void restore(ProcessContext&, const ChildKey&, Role, const Term& part, Answer) override;
  void read_rows(ProcessContext&, const ChildKey&, Role, const store::RowQuery&, Answer) override;
  void commit(ProcessContext&, const ChildKey&, Role, const Term& part, Commit, Answer) override;
  void claim_epoch(ProcessContext&, const ChildKey&, Role, Answer) override;
  bool may_have(const ChildKey&) const override;
  void begin(const ChildKey&, Role, bool shadow) override;
  void end(const ChildKey&, Role) override;
  void adopt(ProcessContext&, const ChildKey&, const Term& lineage, const Term& claim) override;
  void remove(ProcessContext&, const ChildKey&, Answer) override;
  void remove_ended(ProcessContext&, const ChildKey&) override;
  void read(ProcessContext&, const ChildKey&, store::WithLazyRows, Answer) override;
  void due(ProcessContext&, store::DueTime, const store::DueRow&, std::size_t, DuePage) override;
  Exports& exports() override { return backup_; }
  Imports& imports() override { return backup_; }
  std::unique_ptr<SavedStates> states_of(const Term& supervisor) override;

 private:
  class OfSupervisor;

  enum class Phase : std::uint8_t {
    held,
    doubted,   // it may have been taken, and is renewed when no handoff is under way
    offered,   // its next hop may be with another member
    renewing,  // the database has been asked
    ended,     // the child has left the table, and the claim is about to be released
    lost,
  };
  // Tells the answers about one claim from those about the next.
  enum class Serial : std::uint64_t {};
  struct Holding {
    Serial serial;
    Phase phase = Phase::held;
    std::int64_t claim = 0, hop = 0;
    bool has_state = false;
    Epoch epoch = Epoch::none, highest = Epoch::none;  // of this instance, and of any
    std::uint64_t writes = 0;
    Serial as_candidate{};     // The instance may have asked for its epoch before it was adopted.
    bool was_offered = false;  // Another member may yet present a hop, and needs the row for it.
    bool may_have_splices = true;
    bool has_long_write = false;  // It may yet commit, on another connection.
  };
  // The whole state as a claim has read it, for the first restore(). Any write discards it.
  struct ReadAhead {
    Serial serial{};
    Instant until;
    std::optional<postgres::Record> record;  // nullopt: the claim is under way
  };
  struct Candidate {
    Serial serial{};  // of its last request for an epoch
    Epoch epoch = Epoch::none;
    std::unordered_map<Term, Commit> unwritten;  // states, by part
  };
  // A start that waits for a member of the view to release the child.
  struct Contended {
    ChildKey child;
    Listed listed;
    Instant until;
    Answer then;
  };

  static Term name_of(const ChildKey& child) { return tuple(child.supervisor, child.id); }
  static Term kept_key(const char* kind, const Term& name) {
    return tuple(atom(kind), name[0], name[1]);
  }
  Serial next_serial() { return Serial{++serials_}; }
  Holding* find(const Term& name, Serial);
  Holding& holding(ProcessContext&, const Term& name);
  std::optional<Serial> begin_request(ProcessContext&, const ChildKey&, Role, Answer&);
  StoreResult superseded(ProcessContext&, const Term& name, Serial);
  enum class Awaited : bool { no, yes };
  void write(ProcessContext&, const ChildKey&, Role, const Term& part, const Commit&, Awaited,
             Answer);
  void submit_long(ProcessContext&, const std::string& key, postgres::Request);
  std::optional<postgres::ClaimId> last_claim(const Term& name) const;
  void remove(ProcessContext&, const Term& name, std::optional<postgres::ClaimId>, Answer);
  void set_epoch(const Term& name, Holding&, Epoch);
  StoreResult restored(ProcessContext&, const Term& name, const Term& part, Serial,
                       const postgres::Record&);
  postgres::Takeover takeover(Instant now) const {
    return {session_.may_take_over(now), postgres::kLease};
  }

  void claim(ProcessContext&, Contended);
  bool is_about_to_release(BytesView holder, const ChildKey&, Instant now) const;
  void take_hop(ProcessContext&, const Term& name, const Term& offered);
  void renew(ProcessContext&, const Term& name, Holding&);
  void submit_claim(ProcessContext&, const Term& name, sql::Statement);
  void describe(ProcessContext&, const Term& name, Holding*, const postgres::Description&);
  void raise_highest(ProcessContext&, const Term& name, Holding&, Epoch);
  void lose(ProcessContext&, const Term& name, Holding&);
  void review_later(const Term& name, Instant when);
  void review(ProcessContext&, const Term& name, std::vector<postgres::Released>& released);
  void release(ProcessContext&, const std::vector<postgres::Released>&);
  void erase(const Term& name);
  bool is_in_table(const Term& name) const;
  bool moves(const Term& name) const;

  const MemberSettings& settings_;
  const CurrentView& views_;
  const ChildTables& tables_;
  ChildHolders& holders_;
  postgres::Session& session_;
  postgres::Session& scans_;  // for reads that may be slow
  DatabaseBackup backup_;
  DatabaseLists& lists_;
  std::unordered_map<Term, Holding> holdings_;  // by {Supervisor, Id}
  // The claims that were released since the last tick, and in the period before.
  std::unordered_map<Term, postgres::ClaimId> released_, released_before_;
  std::unordered_map<Term, Candidate> candidates_;
  std::unordered_map<Term, ReadAhead> read_ahead_;
  std::unordered_map<Term, Instant>
      to_review_;  // claims that are to be renewed or released, and when
  std::vector<Contended> contended_;
  mutable Term last_doubted_;  // It saves doubts_any_claim() most searches.
  std::uint64_t serials_ = 0;
  DamagedRows damaged_;
};

}  // namespace supervisorring
