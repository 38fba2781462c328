#include "storage/postgres/database_store.h"

#include "otp/term/answer.h"
#include "storage/postgres/statements.h"
#include "supervisorring/external_format.h"

namespace supervisorring {

using postgres::Outcome;
using postgres::row_key;

std::string damage_in_database(const Term& name, const Term& part) {
  return describe_key({stored_name({name[0], name[1]}), stored_part(part)}) +
         " is damaged in PostgreSQL. Use ringnode restore --overwrite, or delete the child";
}

namespace {

Term report_damaged_row(ProcessContext& context, const Term& name, const Term& part) {
  const std::string text = damage_in_database(name, part);
  context.log(LogLevel::error, text);
  return error_answer(Term::binary(text));
}

postgres::Asker asker_for(Role role) {
  return role == Role::candidate ? postgres::Asker::candidate : postgres::Asker::holder;
}

}  // namespace

DatabaseStore::Holding* DatabaseStore::find(const Term& name, Serial serial) {
  const auto found = holdings_.find(name);
  return found != holdings_.end() && found->second.serial == serial ? &found->second : nullptr;
}

// An instance without a holding is one of the previous port program, which may have offered its
// claim, or not yet presented its hop.
DatabaseStore::Holding& DatabaseStore::holding(ProcessContext& context, const Term& name) {
  if (const auto found = holdings_.find(name); found != holdings_.end()) return found->second;
  if (const Term* const hop = settings_.host->kept(kept_key("hop", name)))
    take_hop(context, name, Term(*hop));
  Holding& inherited = holdings_.try_emplace(name, Holding{next_serial()}).first->second;
  inherited.phase = Phase::offered;
  inherited.was_offered = true;
  if (const Term* const epoch = settings_.host->kept(kept_key("epoch", name)))
    inherited.epoch = Epoch{epoch->as_int64().value_or(0)};
  review_later(name, {});
  return inherited;
}

void DatabaseStore::set_epoch(const Term& name, Holding& own, Epoch epoch) {
  if (std::exchange(own.epoch, epoch) == epoch) return;
  if (epoch == Epoch::none) settings_.host->unkeep(kept_key("epoch", name));
  else settings_.host->keep(kept_key("epoch", name), to_term(epoch));
}

// ---- instances -------------------------------------------------------------------------------

void DatabaseStore::begin(const ChildKey& child, Role role, bool /*shadow*/) {
  const Term name = name_of(child);
  if (role == Role::candidate) candidates_.erase(name);
  else if (const auto own = holdings_.find(name); own != holdings_.end())
    set_epoch(name, own->second, Epoch::none);
}

// follow() sees when a holder has ended.
void DatabaseStore::end(const ChildKey& child, Role role) {
  if (role == Role::candidate) candidates_.erase(name_of(child));
}

bool DatabaseStore::may_have(const ChildKey& child) const {
  const auto found = holdings_.find(name_of(child));
  return found == holdings_.end() || found->second.phase != Phase::held || found->second.has_state;
}

// ---- their requests --------------------------------------------------------------------------

// Returns nullopt if it has answered with a refusal.
std::optional<DatabaseStore::Serial> DatabaseStore::begin_request(ProcessContext& context,
                                                                  const ChildKey& child, Role role,
                                                                  Answer& then) {
  then = holders_.excusing(child, role, std::move(then));
  Term why = holders_.store_refusal(child, role);
  if (why.is_nil() && role == Role::candidate) return Serial{};
  if (why.is_nil()) {
    const Term name = name_of(child);
    Holding& own = holding(context, name);
    if (own.phase == Phase::offered) renew(context, name, own);
    if (own.phase != Phase::lost && own.phase != Phase::ended) return own.serial;
    why = atom("superseded");
  }
  then(context, error_answer(why));
  return std::nullopt;
}

Term DatabaseStore::superseded(ProcessContext& context, const Term& name, Serial serial) {
  if (Holding* const own = find(name, serial)) lose(context, name, *own);
  return error_answer(atom("superseded"));
}

void DatabaseStore::look(ProcessContext& context, const ChildKey& child, Role role, Answer then) {
  then(context, ok_answer(Term::boolean(role == Role::candidate || may_have(child))));
}

void DatabaseStore::restore(ProcessContext& context, const ChildKey& child, Role role,
                            const Term& part, Answer then) {
  const auto serial = begin_request(context, child, role, then);
  if (!serial) return;
  const Term name = name_of(child);
  if (role == Role::holder && part.is_nil()) {
    const auto ahead = read_ahead_.extract(name);
    if (ahead && ahead.mapped().serial == *serial && ahead.mapped().record &&
        holdings_.at(name).phase == Phase::held)
      return then(context, restored(context, name, part, *serial, *ahead.mapped().record));
  }
  const store::Key key = postgres::record_key(name, part);
  const auto conclude = [=, this](ProcessContext& in, const Outcome& outcome) {
    return restored(in, name, part, *serial, postgres::read_result(key, outcome.results));
  };
  session_.submit(context, {postgres::read(key, asker_for(role)), conclude, std::move(then)});
}

void DatabaseStore::read(ProcessContext& context, const ChildKey& child, Answer then) {
  const Term name = name_of(child);
  const store::Key key = postgres::record_key(name, Term());
  const auto conclude = [=, this](ProcessContext& in, const Outcome& outcome) {
    if (outcome.results[0].empty()) return ok_answer(Term());
    return restored(in, name, Term(), Serial{}, postgres::read_result(key, outcome.results));
  };
  session_.submit(context, {postgres::read(key, postgres::Asker::candidate), conclude,
                            std::move(then), kReadTimeout});
}

Term DatabaseStore::restored(ProcessContext& context, const Term& name, const Term& part,
                             Serial serial, const postgres::Record& record) {
  if (record.status == postgres::Status::superseded) return superseded(context, name, serial);
  if (record.status == postgres::Status::damaged) return report_damaged_row(context, name, part);
  return ok_answer(record.state
                       ? tuple(Term::binary(*record.state->bytes), side_rows_term(record.side_rows))
                       : Term());
}

void DatabaseStore::commit(ProcessContext& context, const ChildKey& child, Role role,
                           const Term& part, Commit change, Answer then) {
  const Term name = name_of(child);
  if (const auto error = store::check_size(change.state))
    return then(context, error_answer(Term::binary(*error)));
  if (role == Role::candidate) {
    candidates_[name].unwritten[part].append(std::move(change));
    return then(context, atom("ok"));
  }
  const auto serial = begin_request(context, child, role, then);
  if (!serial) return;
  Holding& own = holdings_.at(name);
  own.has_state = true;
  ++own.writes;
  read_ahead_.erase(name);
  postgres::Request request{.answer = std::move(then),
                            .timeout = postgres::kWriteTimeout,
                            .by_arrays = change.edits.empty()};
  const store::Key key = postgres::record_key(name, part);
  if (request.by_arrays) request.statements.push_back(postgres::batched_commit(key, change.state));
  else request.statements = postgres::commit(key, change.state, change.edits);
  request.conclude = [this, name, serial](ProcessContext& in, const Outcome& outcome) {
    if (postgres::is_committed(outcome.results)) return atom("ok");
    const Term refused = superseded(in, name, *serial);
    // The first attempt may have committed before the claim was lost.
    const bool is_known = outcome.attempt == postgres::Attempt::first;
    return is_known ? refused : error_answer(atom("not_replicated"));
  };
  session_.submit(context, std::move(request));
}

void DatabaseStore::claim_epoch(ProcessContext& context, const ChildKey& child, Role role,
                                Answer then) {
  auto serial = begin_request(context, child, role, then);
  if (!serial) return;
  const Term name = name_of(child);
  if (role == Role::candidate) serial = candidates_[name].serial = next_serial();
  const auto conclude = [this, name, serial = *serial](ProcessContext& in, const Outcome& outcome) {
    const auto [status, epoch] = postgres::next_epoch_result(outcome.results);
    if (status == postgres::Status::superseded) return superseded(in, name, serial);
    if (status == postgres::Status::damaged) return report_damaged_row(in, name, integer(0));
    const auto next = candidates_.find(name);
    if (next != candidates_.end() && next->second.serial == serial) next->second.epoch = epoch;
    if (const auto found = holdings_.find(name); found != holdings_.end()) {
      Holding& own = found->second;
      if (own.serial == serial || own.as_candidate == serial) set_epoch(name, own, epoch);
      raise_highest(in, name, own, epoch);
    }
    return ok_answer(to_term(epoch));
  };
  session_.submit(context, {postgres::next_epoch(row_key(name).digest, asker_for(role)), conclude,
                            std::move(then)});
}

// A deletion that is not confirmed in time still takes place, since the child has ended already.
void DatabaseStore::remove(ProcessContext& context, const ChildKey& child, Answer then) {
  const Term name = name_of(child);
  erase(name);
  read_ahead_.erase(name);
  const auto conclude = [this, name](ProcessContext& in, const Outcome& outcome) {
    if (postgres::is_removed(outcome.results)) return lists_.stored(in, name, {}), atom("ok");
    const bool is_known = outcome.attempt == postgres::Attempt::first;
    return error_answer(atom(is_known ? "running" : "not_replicated"));
  };
  session_.submit(
      context, {.statements = postgres::remove(row_key(name).digest, takeover(context.time().now)),
                .conclude = conclude,
                .answer = std::move(then),
                .timeout = postgres::kWriteTimeout,
                .outlasts_timeout = true});
}

// The cursor is the last key that was read.
void DatabaseStore::list_ids(ProcessContext& context, const Term& supervisor, const Term& cursor,
                             Answer then) {
  const auto conclude = [supervisor](ProcessContext&, const Outcome& outcome) {
    std::vector<Term> ids;
    Term next = atom("done");
    for (const sql::Row& row : outcome.results[0]) {
      const Result<Term> name = decode_whole(row.bytes(1));
      if (row.boolean(2) && name && name->is_tuple(2) && (*name)[0] == supervisor)
        ids.push_back((*name)[1]);
      next = Term::binary(row.bytes(0));
    }
    return tuple(atom("ok"), Term::list(std::move(ids)), next);
  };
  sql::Statement statement{postgres::kListChildren,
                           {sql::bytea(Bytes(cursor.is_binary() ? cursor.bytes() : "")),
                            sql::bytea(external_form(Term()))}};
  scans_.submit(context,
                {{std::move(statement)}, conclude, std::move(then), postgres::kWriteTimeout});
}

void DatabaseStore::due(ProcessContext& context, store::DueTime until, const store::DueRow& after,
                        std::size_t count, DuePage then) {
  const auto page = std::make_shared<std::vector<Due>>();
  const auto conclude = [page](ProcessContext&, const Outcome& outcome) {
    for (auto& [row, label] : postgres::due_result(outcome.results)) {
      const Result<Term> name = decode_whole(label);
      const bool is_named = name && name->is_tuple(2);
      page->push_back({std::move(row), is_named ? ChildKey{(*name)[0], (*name)[1]} : ChildKey{}});
    }
    return atom("ok");
  };
  const auto answer = [page, then = std::move(then)](ProcessContext& in, const Term& result) {
    if (result.is_atom("ok")) then(in, std::exchange(*page, {}));
    else then(in, Error{"PostgreSQL has not answered: " + to_text(result, 200)});
  };
  session_.submit(context, {postgres::due(until, after, static_cast<std::int64_t>(count)), conclude,
                            answer, postgres::kWriteTimeout});
}

// ---- for handoffs ----------------------------------------------------------------------------

class DatabaseStore::OfSupervisor final : public SavedStates {
 public:
  OfSupervisor(DatabaseStore& store, Term supervisor)
      : store_(store), supervisor_(std::move(supervisor)) {}

  bool arbitrates() const override { return true; }
  bool has(const Term& id) const override { return has_state(id); }
  bool has_state(const Term& id) const override { return of(id).has_state; }
  Revision revision(const Term& id) const override { return Revision{of(id).writes}; }

  Standing standing(const Term& id) const override {
    if (of(id).phase == Phase::lost) return Standing::stale;
    return of(id).has_state ? Standing::latest : Standing::unsaved;
  }

  bool is_outranked(const Term& id) const override {
    return of(id).epoch != Epoch::none && of(id).highest > of(id).epoch;
  }

  bool is_claimed(const Term& id) const override {
    return of(id).phase == Phase::held || of(id).phase == Phase::doubted;
  }

  Term offer_claim(const Term& id) override {
    const Term name = tuple(supervisor_, id);
    const auto found = store_.holdings_.find(name);
    if (found == store_.holdings_.end()) return {};
    Holding& own = found->second;
    if (own.phase != Phase::lost) own.phase = Phase::offered;
    own.was_offered = true;
    store_.review_later(name, {});
    return tuple(integer(own.claim), integer(own.hop + 1), Term::boolean(own.has_state));
  }

 private:
  const Holding& of(const Term& id) const {
    static const Holding kNone{Serial{}, Phase::ended};
    const auto found = store_.holdings_.find(tuple(supervisor_, id));
    return found == store_.holdings_.end() ? kNone : found->second;
  }

  DatabaseStore& store_;
  const Term supervisor_;
};

std::unique_ptr<SavedStates> DatabaseStore::states_of(const Term& supervisor) {
  return std::make_unique<OfSupervisor>(*this, supervisor);
}

}  // namespace supervisorring
