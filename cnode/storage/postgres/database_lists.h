// DatabaseLists: the SpecStore whose specs are in PostgreSQL.
//
// Every member has a copy of all specs. It reads them at each new connection, and reads a row again
// when it is notified of a change. Store::remove() deletes a spec together with its child's states.
#pragma once

#include "storage/interface/spec_store.h"
#include "storage/postgres/keys.h"
#include "storage/postgres/session.h"

namespace supervisorring {

class DatabaseLists final : public SpecStore {
 public:
  DatabaseLists(const Peers& peers, const ChildTables& tables, FaultListener& fault_listener,
                postgres::Session& session)
      : SpecStore(peers, tables, fault_listener), session_(session) {}

  void reload(ProcessContext&);
  bool is_loaded() const { return loaded_; }
  // The database has this spec for {Supervisor, Id}, or none if it is empty.
  void stored(ProcessContext&, const Term& name, BytesView spec);
  std::optional<Term> name_of(const postgres::RowKey&) const;
  void forget_callers() { waiting_.clear(); }

  bool is_complete() const override { return loaded_ && !reloading_ && !session_.outage(); }
  void when_complete(ProcessContext&, ProcessWork then) override;
  void write(ProcessContext&, const Term& supervisor, const Term& id,
             const std::optional<Term>& spec, Answer then) override;
  // A start may fail because another member holds the child, whose spec then has to stay.
  bool adds_while_starting() const override { return false; }
  void retract(ProcessContext& context, const Term&, const Term&, Answer then) override {
    then(context, StoreResult::ok());
  }
  void confirm(ProcessContext&, const Term& supervisor, const Term& id, Answer then) override;
  bool is_confirmed(const Term& supervisor, const Term& id) const override {
    return !adding_.contains(tuple(supervisor, id));
  }

 private:
  struct Adding {
    Term spec;
    std::size_t requests = 0;
  };

  std::optional<Term> spec_of(const Term& name) const override;
  void visit_specs(const Visit&) const override;
  void add(ProcessContext&, const Term& name, const Term& spec, Answer then);
  void set_spec(ProcessContext&, const Term& name, const std::optional<Term>& spec);

  postgres::Session& session_;
  OrderedTable<Term, Term> specs_;         // by {Supervisor, Id}, as the database has them
  OrderedTable<Term, Adding> adding_;      // those that are not acknowledged yet
  std::unordered_map<Bytes, Term> names_;  // of specs_, by the digest of their RowKey
  std::vector<ProcessWork> waiting_;
  bool loaded_ = false, reloading_ = false;
};

}  // namespace supervisorring
