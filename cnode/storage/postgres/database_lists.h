// DatabaseLists: the SpecStore whose specs are in PostgreSQL.
//
// Every member has a copy of all specs. It reads them at each new connection, and reads a row again
// when it is notified of a change. Store::remove() deletes a spec together with its child's states.
//
// The spec of a new child is proposed before its start, and goes to the database with its claim.
// It is written only if that claim is granted, and is taken out again if the start fails.
#pragma once

#include <memory>

#include "storage/interface/spec_store.h"
#include "storage/postgres/keys.h"
#include "storage/postgres/session.h"

namespace supervisorring {

class DatabaseLists final : public SpecStore {
 public:
  DatabaseLists(const Peers& peers, const ChildTables& tables, FaultListener& fault_listener,
                postgres::Session& session);

  void reload(ProcessContext&);
  bool is_loaded() const { return loaded_; }
  // The database has this spec for {Supervisor, Id}, or none if it is empty.
  void stored(ProcessContext&, const Term& name, BytesView spec);
  std::optional<Term> name_of(const postgres::RowKey&) const;
  void forget_callers() { waiting_.clear(); }
  // Has the claim of {Supervisor, Id} also write the proposed spec, if there is one.
  void attach_proposal(const Term& name, postgres::Request& claim);
  // The supervisor has ended, and its starts with it.
  void drop_proposals(const Term& supervisor);

  bool is_complete() const override { return loaded_ && !reloading_ && !session_.outage(); }
  void when_complete(ProcessContext&, ProcessWork then) override;
  void write(ProcessContext&, const Term& supervisor, const Term& id,
             const std::optional<Term>& spec, Answer then) override;
  // A start may fail because another member holds the child, whose spec then has to stay.
  bool adds_while_starting() const override { return false; }
  bool propose(const Term& supervisor, const Term& id, const Term& spec) override;
  void retract(ProcessContext&, const Term& supervisor, const Term& id, Answer then) override;
  void confirm(ProcessContext&, const Term& supervisor, const Term& id, Answer then) override;
  bool is_confirmed(const Term& supervisor, const Term& id) const override {
    return !adding_.contains(tuple(supervisor, id));
  }

 private:
  struct Adding {
    Term spec;
    std::size_t requests = 0;
  };

  struct Proposal {
    enum class Phase : std::uint8_t {
      open,
      in_doubt,  // The claim may have committed.
      written,
      retracted,  // The start has failed, perhaps before its claim has committed.
    };
    Term spec;  // with its attempt
    Phase phase = Phase::open;
  };

  std::optional<Term> spec_of(const Term& name) const override;
  void visit_specs(const Visit&) const override;
  void add(ProcessContext&, const Term& name, const Term& spec, Answer then);
  void proposal_concluded(ProcessContext&, const Term& name, Proposal&, const postgres::Outcome&);
  void erase_proposed(ProcessContext&, const Term& name, const Term& spec, Answer then);
  void set_spec(ProcessContext&, const Term& name, const std::optional<Term>& spec);

  postgres::Session& session_;
  OrderedTable<Term, Term> specs_;         // by {Supervisor, Id}, as the database has them
  OrderedTable<Term, Adding> adding_;      // those that are not acknowledged yet
  std::unordered_map<Bytes, Term> names_;  // of specs_, by the digest of their RowKey
  std::unordered_map<Term, std::shared_ptr<Proposal>> proposals_;  // by {Supervisor, Id}
  std::vector<ProcessWork> waiting_;
  bool loaded_ = false, reloading_ = false;
};

}  // namespace supervisorring
