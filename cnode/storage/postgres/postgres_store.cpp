#include "storage/postgres/postgres_store.h"

#include <algorithm>
#include <unordered_set>

#include "storage/interface/backup_record.h"
#include "storage/interface/spliced_state.h"
#include "storage/postgres/statements.h"
#include "supervisorring/external_format.h"

namespace supervisorring {

using postgres::Outcome;
using postgres::row_key;

namespace {

// The target of a handoff presents its hop within this time. Releasing the claim sooner would
// let the other side of a partition take the child in between.
constexpr Duration kHopIsPresented = std::chrono::seconds(1);
// By then a new port program has taken over the tables of all supervisors.
constexpr Duration kTablesAreTakenOver = std::chrono::seconds(10);
// An instance that restores later than this after its claim asks the database again.
constexpr Duration kReadAheadIsKept = std::chrono::seconds(5);
// So many are read again within two minutes of a repair.
constexpr std::size_t kMaxDamagedRows = 100;
constexpr Duration kDamagedRowPause = std::chrono::seconds(1);

StoreResult report_damaged_row(ProcessContext& context, const Term& name, const Term& part) {
  const std::string text = damage_in_database(name, part);
  context.log(LogLevel::error, text);
  return StoreResult::permanent(text);
}

postgres::Asker asker_for(Role role) {
  return role == Role::candidate ? postgres::Asker::candidate : postgres::Asker::holder;
}

}  // namespace

std::string damage_in_database(const Term& name, const Term& part) {
  return describe_key({stored_name({name[0], name[1]}), stored_part(part)}) +
         " is damaged in PostgreSQL. Use ringnode restore --overwrite FILE SUPERVISOR ID, or "
         "delete the child";
}

PostgresStore::PostgresStore(const MemberSettings& settings, const CurrentView& views,
                             const ChildTables& tables, ChildHolders& holders,
                             postgres::Session& session, postgres::Session& scans,
                             postgres::Session& backup, DatabaseLists& lists)
    : settings_(settings),
      views_(views),
      tables_(tables),
      holders_(holders),
      session_(session),
      scans_(scans),
      backup_(session, scans, backup, std::bind_front(&PostgresStore::refresh, this)),
      lists_(lists) {}

PostgresStore::Holding* PostgresStore::find(const Term& name, Serial serial) {
  const auto found = holdings_.find(name);
  return found != holdings_.end() && found->second.serial == serial ? &found->second : nullptr;
}

// An instance without a holding is one of the previous port program, which may have offered its
// claim, or not yet presented its hop.
PostgresStore::Holding& PostgresStore::holding(ProcessContext& context, const Term& name) {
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

void PostgresStore::set_epoch(const Term& name, Holding& own, Epoch epoch) {
  if (std::exchange(own.epoch, epoch) == epoch) return;
  if (epoch == Epoch::none) settings_.host->unkeep(kept_key("epoch", name));
  else settings_.host->keep(kept_key("epoch", name), to_term(epoch));
}

// ---- instances -------------------------------------------------------------------------------

void PostgresStore::begin(const ChildKey& child, Role role, bool /*shadow*/) {
  const Term name = name_of(child);
  if (role == Role::candidate) candidates_.erase(name);
  else if (const auto own = holdings_.find(name); own != holdings_.end())
    set_epoch(name, own->second, Epoch::none);
}

// follow() sees when a holder has ended.
void PostgresStore::end(const ChildKey& child, Role role) {
  if (role == Role::candidate) candidates_.erase(name_of(child));
}

bool PostgresStore::may_have(const ChildKey& child) const {
  const auto found = holdings_.find(name_of(child));
  return found == holdings_.end() || found->second.phase != Phase::held || found->second.has_state;
}

// ---- their requests --------------------------------------------------------------------------

// Returns nullopt if it has answered with a refusal.
std::optional<PostgresStore::Serial> PostgresStore::begin_request(ProcessContext& context,
                                                                  const ChildKey& child, Role role,
                                                                  Answer& then) {
  then = holders_.excusing(child, role, std::move(then));
  std::optional<StoreError> why = holders_.store_refusal(child, role);
  if (!why && role == Role::candidate) return Serial{};
  if (!why) {
    const Term name = name_of(child);
    Holding& own = holding(context, name);
    if (own.phase == Phase::offered) renew(context, name, own);
    if (own.phase != Phase::lost && own.phase != Phase::ended) return own.serial;
    why = StoreError::superseded;
  }
  then(context, *why);
  return std::nullopt;
}

StoreResult PostgresStore::superseded(ProcessContext& context, const Term& name, Serial serial) {
  if (Holding* const own = find(name, serial)) lose(context, name, *own);
  return StoreError::superseded;
}

void PostgresStore::look(ProcessContext& context, const ChildKey& child, Role role, Answer then) {
  then(context, StoreResult::ok(Term::boolean(role == Role::candidate || may_have(child))));
}

void PostgresStore::restore(ProcessContext& context, const ChildKey& child, Role role,
                            const Term& part, Answer then) {
  const auto serial = begin_request(context, child, role, then);
  if (!serial) return;
  const Term name = name_of(child);
  if (role == Role::holder && part.is_nil()) {
    // A new claim waits for a long write of the previous instance, or voids it.
    if (Holding& own = holdings_.at(name); std::exchange(own.has_long_write, false))
      renew(context, name, own);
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

void PostgresStore::read_rows(ProcessContext& context, const ChildKey& child, Role role,
                              const store::RowQuery& query, Answer then) {
  const auto serial = begin_request(context, child, role, then);
  if (!serial) return;
  const Term name = name_of(child);
  const store::Key key = postgres::record_key(name, Term());

  const auto conclude = [=, this](ProcessContext& in, const Outcome& outcome) {
    const postgres::Record record = postgres::read_result(key, outcome.results);
    if (record.status == postgres::Status::superseded) return superseded(in, name, *serial);
    if (record.status == postgres::Status::damaged) return report_damaged_row(in, name, Term());
    return StoreResult::ok(side_rows_term(record.side_rows));
  };
  session_.submit(context, {postgres::read_rows(key, asker_for(role), query), conclude,
                            std::move(then), postgres::kWriteTimeout});
}

void PostgresStore::read(ProcessContext& context, const ChildKey& child,
                         store::WithLazyRows with_lazy, Answer then) {
  const Term name = name_of(child);
  const store::Key key = postgres::record_key(name, Term());
  const auto conclude = [=, this](ProcessContext& in, const Outcome& outcome) {
    if (outcome.results[0].empty()) return StoreResult::ok(Term());
    return restored(in, name, Term(), Serial{}, postgres::read_result(key, outcome.results));
  };
  const Duration timeout =
      with_lazy == store::WithLazyRows::yes ? postgres::kWriteTimeout : kReadTimeout;
  session_.submit(context, {postgres::read(key, postgres::Asker::candidate, with_lazy), conclude,
                            std::move(then), timeout});
}

StoreResult PostgresStore::restored(ProcessContext& context, const Term& name, const Term& part,
                                    Serial serial, const postgres::Record& record) {
  if (record.status == postgres::Status::damaged) damaged_.add(name, part);
  if (record.status == postgres::Status::superseded) return superseded(context, name, serial);
  if (record.status == postgres::Status::damaged) return report_damaged_row(context, name, part);
  if (Holding* const own = find(name, serial); own && part.is_nil())
    own->may_have_splices = record.has_splices;
  return StoreResult::ok(
      record.state ? tuple(Term::binary(*record.state->bytes), side_rows_term(record.side_rows))
                   : Term());
}

void PostgresStore::commit(ProcessContext& context, const ChildKey& child, Role role,
                           const Term& part, Commit change, Answer then) {
  const Term name = name_of(child);
  if (const auto error = store::check_size(change.state))
    return then(context, StoreResult::permanent(*error));
  if (role == Role::candidate) {
    candidates_[name].unwritten[part].append(std::move(change));
    return then(context, StoreResult::ok());
  }
  write(context, child, role, part, change, Awaited::yes, std::move(then));
}

void PostgresStore::write(ProcessContext& context, const ChildKey& child, Role role,
                          const Term& part, const Commit& change, Awaited awaited, Answer then) {
  const Term name = name_of(child);
  const auto serial = begin_request(context, child, role, then);
  if (!serial) return;
  Holding& own = holdings_.at(name);
  const bool is_splice = spliced::predecessor_of(change.state).has_value();
  const bool had_splices =
      part.is_nil() && std::exchange(own.may_have_splices, spliced::is_head(change.state));
  const bool erases = had_splices && !is_splice && tables_.is_on_demand(child);
  own.has_state = true;
  ++own.writes;
  read_ahead_.erase(name);
  postgres::Request request{
      .answer = std::move(then),
      .timeout = postgres::kWriteTimeout,
      .by_arrays = change.edits.empty() && !erases && !change.erases_lazy_rows};
  const store::Key key = postgres::record_key(name, part);
  if (request.by_arrays) request.statements.push_back(postgres::batched_commit(key, change.state));
  else
    request.statements =
        postgres::commit(key, change.state, change.edits, postgres::ErasesSplices{erases},
                         postgres::ErasesLazyRows{change.erases_lazy_rows});
  request.conclude = [this, name, serial, is_splice](ProcessContext& in, const Outcome& outcome) {
    if (postgres::is_committed(outcome.results)) return StoreResult::ok();
    if (is_splice) return StoreResult(StoreError::needs_whole);
    const StoreResult refused = superseded(in, name, *serial);
    // The first attempt may have committed before the claim was lost.
    const bool is_known = outcome.attempt == postgres::Attempt::first;
    return is_known ? refused : StoreError::not_replicated;
  };
  if (!change.is_long() || awaited == Awaited::no || scans_.outage())
    return session_.submit(context, std::move(request));
  own.has_long_write = true;
  submit_long(context, key.name, std::move(request));
}

// On the member's own connection it would cost the lease. A request there comes before it, to keep
// the order, and another after it, whose receipt would show that the server has lost it.
void PostgresStore::submit_long(ProcessContext& context, const std::string& key,
                                postgres::Request request) {
  const Answer then = std::exchange(request.answer, {});
  const auto write = std::make_shared<postgres::Request>(std::move(request));
  write->timeout = kLargeImportTimeout;
  write->is_repeatable = false;
  write->answer = [this, key, then](ProcessContext& in, const StoreResult& written) {
    if (!written) return then(in, written);
    const auto answer = [then](ProcessContext& later, const StoreResult& confirmed) {
      then(later, confirmed ? StoreResult::ok() : StoreError::not_replicated);
    };
    session_.submit(in, {postgres::current_claim(key), {}, answer, postgres::kWriteTimeout});
  };

  const auto fence = [write, key](ProcessContext&, const Outcome& outcome) {
    const postgres::ClaimId claim = postgres::current_claim_result(outcome.results);
    write->statements.push_back(postgres::keep_claim(key, claim));
    return StoreResult::ok();
  };
  const auto send = [this, write, then](ProcessContext& in, const StoreResult& fenced) {
    if (!fenced) return then(in, StoreError::store_unavailable);
    scans_.act_for(session_);
    scans_.submit(in, std::move(*write));
  };
  session_.submit(context, {postgres::current_claim(key), fence, send, postgres::kWriteTimeout});
}

void PostgresStore::claim_epoch(ProcessContext& context, const ChildKey& child, Role role,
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
    return StoreResult::ok(to_term(epoch));
  };
  session_.submit(context, {postgres::next_epoch(row_key(name).digest, asker_for(role)), conclude,
                            std::move(then)});
}

std::optional<postgres::ClaimId> PostgresStore::last_claim(const Term& name) const {
  if (const auto own = holdings_.find(name); own != holdings_.end())
    return postgres::ClaimId{own->second.claim, own->second.hop};
  for (const auto* const claims : {&released_, &released_before_})
    if (const auto found = claims->find(name); found != claims->end()) return found->second;
  return std::nullopt;
}

void PostgresStore::remove(ProcessContext& context, const ChildKey& child, Answer then) {
  const Term name = name_of(child);
  const auto own = holdings_.find(name);
  const bool is_void = own != holdings_.end() && own->second.phase == Phase::lost;
  remove(context, name, is_void ? std::nullopt : last_claim(name), std::move(then));
}

void PostgresStore::remove_ended(ProcessContext& context, const ChildKey& child) {
  const Term name = name_of(child);
  remove(context, name, last_claim(name).value_or(postgres::ClaimId{}), {});
}

// A deletion that is not confirmed in time still takes place, since the child has ended already.
// Without `claim`, it ends the one that the database names while the caller waits.
void PostgresStore::remove(ProcessContext& context, const Term& name,
                           std::optional<postgres::ClaimId> claim, Answer then) {
  released_.erase(name);
  released_before_.erase(name);
  erase(name);
  read_ahead_.erase(name);
  const auto conclude = [this, name](ProcessContext& in, const Outcome& outcome) {
    if (postgres::is_removed(outcome.results)) {
      lists_.stored(in, name, {});
      return StoreResult::ok();
    }
    const bool is_known = outcome.attempt == postgres::Attempt::first;
    return StoreResult(is_known ? StoreError::running : StoreError::not_replicated);
  };
  const Bytes key = row_key(name).digest;
  const postgres::Takeover how = takeover(context.time().now);
  postgres::Request request{
      .statements = claim ? postgres::remove(key, how, *claim) : postgres::current_claim(key),
      .conclude = conclude,
      .answer = std::move(then),
      .timeout = postgres::kWriteTimeout,
      .outlasts_timeout = true};
  if (!claim)
    request.sequel = [key, how](const Outcome& outcome) {
      return postgres::remove(key, how, postgres::current_claim_result(outcome.results));
    };
  session_.submit(context, std::move(request));
}

// A long snapshot keeps deleted rows in the index, which makes this slow. So it runs beside the
// saves, unless the server has no connection to spare.
void PostgresStore::due(ProcessContext& context, store::DueTime until, const store::DueRow& after,
                        std::size_t count, DuePage then) {
  if (session_.outage() || session_.identity().empty())
    return then(context, Error{"PostgreSQL is not available"});
  const auto page = std::make_shared<std::vector<Due>>();
  const auto conclude = [page](ProcessContext&, const Outcome& outcome) {
    for (auto& [row, label] : postgres::due_result(outcome.results)) {
      const Result<Term> name = decode_whole(label);
      const bool is_named = name && name->is_tuple(2);
      page->push_back({std::move(row), is_named ? ChildKey{(*name)[0], (*name)[1]} : ChildKey{}});
    }
    return StoreResult::ok();
  };
  const auto answer = [page, then = std::move(then)](ProcessContext& in,
                                                     const StoreResult& result) {
    if (result) then(in, std::exchange(*page, {}));
    else then(in, Error{"PostgreSQL has not answered: " + to_text(result.to_term(), 200)});
  };
  const bool is_refused = scans_.outage() && scans_.outage()->is_refused;
  if (is_refused) scans_.submit(context, {.statements = {{"select"}}, .timeout = kReadTimeout});
  (is_refused ? session_ : scans_)
      .submit(context, {.statements = postgres::due(until, after, static_cast<std::int64_t>(count)),
                        .conclude = conclude,
                        .answer = answer,
                        .timeout = 2 * postgres::kWriteTimeout,
                        .is_repeatable = false});
}

// ---- for handoffs ----------------------------------------------------------------------------

class PostgresStore::OfSupervisor final : public SavedStates {
 public:
  OfSupervisor(PostgresStore& store, Term supervisor)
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

  PostgresStore& store_;
  const Term supervisor_;
};

std::unique_ptr<SavedStates> PostgresStore::states_of(const Term& supervisor) {
  return std::make_unique<OfSupervisor>(*this, supervisor);
}

// ---- claims ----------------------------------------------------------------------------------

bool PostgresStore::is_in_table(const Term& name) const {
  const Supervisor* const local = tables_.table_of(name[0]);
  return local && local->find(name[1]);
}

bool PostgresStore::moves(const Term& name) const { return holders_.moves({name[0], name[1]}); }

// ---- taking a claim --------------------------------------------------------------------------

bool PostgresStore::may_start(const ChildKey& child) const {
  const auto found = holdings_.find(name_of(child));
  return found != holdings_.end() &&
         (found->second.phase == Phase::held || found->second.phase == Phase::doubted);
}

void PostgresStore::admit(ProcessContext& context, const ChildKey& child, Listed listed,
                          Answer then) {
  claim(context, {child, listed, context.time().now + postgres::kWriteTimeout,
                  holders_.excusing(child, Role::holder, std::move(then))});
}

void PostgresStore::claim(ProcessContext& context, Contended start) {
  const Term name = name_of(start.child);
  const Instant now = context.time().now;
  const store::Key key = postgres::record_key(name, Term());
  const Serial serial = next_serial();
  const bool is_listed = start.listed == Listed::yes;
  read_ahead_[name] = {serial, now + kReadAheadIsKept};
  const auto conclude = [=, this](ProcessContext& in, const Outcome& outcome) {
    postgres::Claimed claimed = postgres::claim_result(key, outcome.results);
    const auto known = holdings_.find(name);
    if (!claimed.claim || (known != holdings_.end() && known->second.serial > serial)) {
      describe(in, name, nullptr, claimed.description);
      if (is_listed && claimed.description.spec.empty()) return StoreResult(StoreError::deleted);
      return StoreResult::held_by(claimed.previous_holder);
    }
    const auto ahead = read_ahead_.find(name);
    const bool has_splices = claimed.record.has_splices;
    if (ahead != read_ahead_.end() && ahead->second.serial == serial)
      ahead->second.record = std::move(claimed.record);
    const Phase phase = is_in_table(name) ? Phase::held : Phase::ended;
    erase(name);
    describe(in, name, &(holdings_[name] = {serial, phase, *claimed.claim}), claimed.description);
    if (Holding* const own = find(name, serial)) own->may_have_splices = has_splices;
    if (phase == Phase::ended) review_later(name, {});
    return StoreResult::ok();
  };
  const auto answer = [this, start](ProcessContext& in, const StoreResult& result) {
    if (result.is(StoreError::not_replicated)) return start.then(in, StoreError::store_unavailable);
    if (!result.is(StoreError::held_by)) return start.then(in, result);
    if (in.time().now < start.until &&
        is_about_to_release(result.detail().bytes(), start.child, in.time().now))
      contended_.push_back(start);
    else start.then(in, result);
  };
  postgres::Request request{
      postgres::claim(key, external_form(name), takeover(now), postgres::NeedsSpec{is_listed}),
      conclude, answer, std::max<Duration>(start.until - now, std::chrono::seconds(1))};
  if (!is_listed) lists_.attach_proposal(name, request);
  session_.submit(context, std::move(request));
}

// A member of the view that has not declared the child does not run it.
bool PostgresStore::is_about_to_release(BytesView holder, const ChildKey& child,
                                        Instant now) const {
  if (holders_.is_routed_elsewhere(child, now)) return false;
  const View* const view = views_.view();
  const auto is_holder = [&](const View::Member& each) { return each.node.atom_name() == holder; };
  return holder.empty() || (view && std::ranges::any_of(view->members, is_holder));
}

void PostgresStore::adopt(ProcessContext& context, const ChildKey& child, const Term& /*lineage*/,
                          const Term& claim) {
  const Term name = name_of(child);
  const Candidate candidate = std::move(candidates_[name]);
  candidates_.erase(name);
  erase(name);
  take_hop(context, name, claim);
  set_epoch(name, holdings_.at(name), candidate.epoch);
  holdings_.at(name).as_candidate = candidate.serial;
  for (const auto& [part, state] : candidate.unwritten)
    write(context, child, Role::holder, part, state, Awaited::no,
          [](ProcessContext&, const StoreResult&) {});
}

// `offered` is {Claim, Hop, HasState}. A BEAM keeps it until the database has it.
void PostgresStore::take_hop(ProcessContext& context, const Term& name, const Term& offered) {
  Holding& own = holdings_[name] = {next_serial(), Phase::held};
  if (offered.is_tuple(3)) {
    own.claim = offered[0].as_int64().value_or(0);
    own.hop = offered[1].as_int64().value_or(0);
    own.has_state = offered[2].is_atom("true");
  }
  settings_.host->keep(kept_key("hop", name), offered);
  submit_claim(context, name,
               {postgres::kTransfer,
                {row_key(name).parameter(), sql::bigint(own.claim), sql::bigint(own.hop)}});
}

void PostgresStore::renew(ProcessContext& context, const Term& name, Holding& own) {
  own.phase = Phase::renewing;
  read_ahead_.erase(name);
  submit_claim(context, name, {postgres::kRenewClaim, {row_key(name).parameter()}});
}

// The statement returns the claim and its hop, unless this member has lost the child.
void PostgresStore::submit_claim(ProcessContext& context, const Term& name,
                                 sql::Statement statement) {
  const bool renews = statement.text == postgres::kRenewClaim;
  const auto conclude = [this, name, renews, serial = holdings_.at(name).serial](
                            ProcessContext& in, const Outcome& outcome) {
    Holding* const own = find(name, serial);
    describe(in, name, outcome.row(0) ? own : nullptr,
             postgres::describe_result(outcome.results[1]));
    if (!own) return StoreResult::ok();
    if (!renews) settings_.host->unkeep(kept_key("hop", name));
    if (!outcome.row(0)) {
      lose(in, name, *own);
      return StoreResult::ok();
    }
    own->claim = outcome.row(0)->bigint(0);
    own->hop = outcome.row(0)->bigint(1);
    if (renews && own->phase == Phase::renewing) {
      own->phase = Phase::held;
      own->was_offered = false;
    }
    raise_highest(in, name, *own, Epoch::none);
    return StoreResult::ok();
  };
  session_.submit(context,
                  {{std::move(statement), postgres::describe(row_key(name).digest)}, conclude});
}

void PostgresStore::describe(ProcessContext& context, const Term& name, Holding* own,
                             const postgres::Description& description) {
  lists_.stored(context, name, description.spec);
  if (!own) return;
  own->has_state = own->has_state || description.has_state;
  raise_highest(context, name, *own, description.highest);
}

void PostgresStore::inherit(ProcessContext& context) {
  const auto conclude = [this](ProcessContext& in, const Outcome& outcome) {
    for (const sql::Row& row : outcome.results[0]) {
      const Result<Term> name = decode_whole(row.bytes(0));
      if (!name || !name->is_tuple(2) || holdings_.contains(*name)) continue;
      holding(in, *name);
      review_later(*name, in.time().now + kTablesAreTakenOver);
    }
    return StoreResult::ok();
  };
  session_.submit(context, {{{postgres::kHeldNames}}, conclude});
}

// ---- what others have done -------------------------------------------------------------------

void PostgresStore::doubt_claims() {
  for (auto& [name, own] : holdings_)
    if (own.phase == Phase::held) {
      own.phase = Phase::doubted;
      review_later(name, {});
    }
}

bool PostgresStore::doubts_any_claim() const {
  const auto is_doubted = [](const auto& each) {
    const Phase phase = each.second.phase;
    return phase == Phase::doubted || phase == Phase::renewing || phase == Phase::lost;
  };
  auto found = holdings_.find(last_doubted_);
  if (found == holdings_.end() || !is_doubted(*found))
    found = std::ranges::find_if(holdings_, is_doubted);
  if (found != holdings_.end()) last_doubted_ = found->first;
  return found != holdings_.end();
}

void PostgresStore::give_up(ProcessContext& context, Which which,
                            const SharedFunction<bool(const Term&)>& is_chosen) {
  for (const Term& supervisor : tables_.supervisors()) {
    if (!is_chosen(supervisor)) continue;
    for (auto& [name, own] : holdings_)
      if (name[0] == supervisor &&
          (which == Which::all || own.has_state || tables_.is_on_demand({name[0], name[1]})))
        lose(context, name, own);
  }
}

void PostgresStore::refresh(ProcessContext& context, const std::vector<postgres::RowKey>& keys) {
  std::vector<BytesView> digests;
  for (const postgres::RowKey& key : keys) digests.push_back(key.digest);
  const auto conclude = [this, keys](ProcessContext& in, const postgres::Outcome& outcome) {
    std::unordered_set<BytesView> found;
    for (const sql::Row& row : outcome.results[0]) {
      found.insert(row.bytes(0));
      const Result<Term> name = decode_whole(row.bytes(1));
      if (!name || !name->is_tuple(2)) continue;
      lists_.stored(in, *name, row.bytes(2));
      row_changed(in, *name, {row.boolean(3), Epoch{row.bigint(4)}});
    }
    for (const postgres::RowKey& key : keys) {
      const auto name = found.contains(key.digest) ? std::nullopt : lists_.name_of(key);
      if (!name) continue;
      lists_.stored(in, *name, {});
      row_changed(in, *name, {});
    }
    return StoreResult::ok();
  };
  if (!keys.empty())
    session_.submit(context, {{{postgres::kReadChildren, {sql::bytea_array(digests)}}}, conclude});
}

void PostgresStore::row_changed(ProcessContext& context, const Term& name, RowFacts facts) {
  const auto found = holdings_.find(name);
  if (found == holdings_.end()) return;
  Holding& own = found->second;
  raise_highest(context, name, own, facts.highest);
  if (facts.held_here || own.phase != Phase::held) return;
  own.phase = Phase::doubted;
  if (moves(name)) review_later(name, {});
  else renew(context, name, own);
}

void PostgresStore::raise_highest(ProcessContext& context, const Term& name, Holding& own,
                                  Epoch epoch) {
  own.highest = std::max(own.highest, epoch);
  if (own.epoch == Epoch::none || own.epoch >= own.highest) return;
  holders_.review(context, {name[0], name[1]});
}

void PostgresStore::lose(ProcessContext& context, const Term& name, Holding& own) {
  if (own.phase == Phase::lost || own.phase == Phase::ended) return;
  own.phase = Phase::lost;
  holders_.claim_lost(context, {name[0], name[1]});
}

// ---- renewing and releasing ------------------------------------------------------------------

void PostgresStore::follow(ProcessContext& context, const Term& supervisor, std::uint64_t since) {
  const Supervisor* const local = tables_.table_of(supervisor);
  if (!local) lists_.drop_proposals(supervisor);
  std::vector<Term> ids;
  if (!local || !local->recent_changes().since(since, ids)) {
    for (const auto& [name, own] : holdings_)
      if (name[0] == supervisor) ids.push_back(name[1]);
    if (local) local->for_each([&](const Supervisor::View& view) { ids.push_back(view.spec.id); });
  }
  std::vector<postgres::Released> released;
  for (const Term& id : ids) {
    const Term name = tuple(supervisor, id);
    const auto found = holdings_.find(name);
    if (const auto view = local ? local->find(id) : std::nullopt) {
      const bool has_run = view->state == Supervisor::ChildState::running ||
                           view->state == Supervisor::ChildState::restarting;
      if (found == holdings_.end() && has_run) holding(context, name);
    } else if (found != holdings_.end() && found->second.phase != Phase::ended) {
      // A port program that ends takes its supervisors along, and leaves their instances.
      const bool lingers = !local || found->second.phase == Phase::offered || moves(name);
      if (!moves(name)) found->second.phase = Phase::ended;
      if (lingers) review_later(name, context.time().now + kHopIsPresented);
      else review(context, name, released);
    }
  }
  release(context, released);
}

void PostgresStore::review_later(const Term& name, Instant when) {
  Instant& due = to_review_[name];
  due = std::max(due, when);
}

void PostgresStore::tick(ProcessContext& context) {
  damaged_.tick(context, session_);
  for (Contended& start : std::exchange(contended_, {}))
    if (is_in_table(name_of(start.child))) claim(context, std::move(start));
  const Instant now = context.time().now;
  released_before_ = std::exchange(released_, {});
  std::erase_if(read_ahead_, [now](const auto& each) { return each.second.until <= now; });
  std::vector<postgres::Released> released;
  for (const auto& [name, due] : std::exchange(to_review_, {})) {
    if (due > now) review_later(name, due);
    else if (moves(name)) review_later(name, is_in_table(name) ? now : now + kHopIsPresented);
    else review(context, name, released);
  }
  release(context, released);
}

void PostgresStore::review(ProcessContext& context, const Term& name,
                           std::vector<postgres::Released>& released) {
  const auto found = holdings_.find(name);
  if (found == holdings_.end()) return;
  Holding& own = found->second;
  if (!is_in_table(name)) {
    const bool is_on_demand = tables_.is_on_demand({name[0], name[1]});
    released.push_back({row_key(name).digest, is_on_demand && !own.was_offered});
    if (own.phase != Phase::lost && !own.was_offered) released_[name] = {own.claim, own.hop};
    erase(name);
  } else if (own.phase == Phase::offered || own.phase == Phase::doubted) {
    renew(context, name, own);
  } else if (own.phase == Phase::ended) {
    review_later(name, {});  // a new start is asking for the claim, and may be given up
  }
}

void PostgresStore::release(ProcessContext& context,
                            const std::vector<postgres::Released>& claims) {
  for (const postgres::Released& each : claims)
    session_.submit(context, {.statements = {postgres::batched_release(each)}, .by_arrays = true});
}

void PostgresStore::erase(const Term& name) {
  if (holdings_.erase(name) == 0) return;
  to_review_.erase(name);
  settings_.host->unkeep(kept_key("epoch", name));
  settings_.host->unkeep(kept_key("hop", name));
}

// ---- DamagedRows -----------------------------------------------------------------------------

void DamagedRows::add(const Term& name, const Term& part) {
  const Term row = tuple(name, part);
  if (rows_.size() < kMaxDamagedRows && !std::ranges::contains(rows_, row)) rows_.push_back(row);
}

void DamagedRows::tick(ProcessContext& context, postgres::Session& session) {
  if (rows_.empty() || session.outage() || context.time().now < read_again_at_) return;
  read_again_at_ = context.time().now + kDamagedRowPause;
  const Term row = rows_.front();
  rows_.pop_front();
  rows_.push_back(row);
  const store::Key key = postgres::record_key(row[0], row[1]);
  const auto conclude = [this, row, key](ProcessContext&, const postgres::Outcome& outcome) {
    if (outcome.results[0].empty() ||
        postgres::read_result(key, outcome.results).status != postgres::Status::damaged)
      std::erase(rows_, row);
    return StoreResult::ok();
  };
  session.submit(context, {postgres::read(key, postgres::Asker::candidate), conclude});
}

}  // namespace supervisorring
