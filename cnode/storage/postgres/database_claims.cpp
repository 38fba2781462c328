// The life of a claim in PostgreSQL: how it is taken, handed on, renewed, lost and released.
#include <unordered_set>

#include "otp/term/answer.h"
#include "storage/postgres/database_store.h"
#include "storage/postgres/statements.h"
#include "supervisorring/external_format.h"

namespace supervisorring {

using postgres::Outcome;
using postgres::row_key;

namespace {

// The target of a handoff presents its hop within this time. An earlier release would let the
// other side of a partition take the child in between.
constexpr Duration kHopIsPresented = std::chrono::seconds(1);
// By then a new port program has taken over the tables of all supervisors.
constexpr Duration kTablesAreTakenOver = std::chrono::seconds(10);
// An instance that restores later than this after its claim asks the database again.
constexpr Duration kReadAheadIsKept = std::chrono::seconds(5);

}  // namespace

bool DatabaseStore::is_in_table(const Term& name) const {
  const Supervisor* const local = tables_.table_of(name[0]);
  return local && local->find(name[1]);
}

bool DatabaseStore::moves(const Term& name) const { return holders_.moves({name[0], name[1]}); }

// ---- taking a claim --------------------------------------------------------------------------

bool DatabaseStore::may_start(const ChildKey& child) const {
  const auto found = holdings_.find(name_of(child));
  return found != holdings_.end() &&
         (found->second.phase == Phase::held || found->second.phase == Phase::doubted);
}

void DatabaseStore::admit(ProcessContext& context, const ChildKey& child, Listed listed,
                          Answer then) {
  claim(context, {child, listed, context.time().now + postgres::kWriteTimeout,
                  holders_.excusing(child, Role::holder, std::move(then))});
}

void DatabaseStore::claim(ProcessContext& context, Contended start) {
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
      if (is_listed && claimed.description.spec.empty()) return error_answer(atom("deleted"));
      return error_answer(tuple(atom("held_by"), Term::binary(claimed.previous_holder)));
    }
    const auto ahead = read_ahead_.find(name);
    if (ahead != read_ahead_.end() && ahead->second.serial == serial)
      ahead->second.record = std::move(claimed.record);
    const Phase phase = is_in_table(name) ? Phase::held : Phase::ended;
    erase(name);
    describe(in, name, &(holdings_[name] = {serial, phase, *claimed.claim}), claimed.description);
    if (phase == Phase::ended) review_later(name, {});
    return atom("ok");
  };
  const auto answer = [this, start](ProcessContext& in, const Term& result) {
    const Term why = result.is_tuple(2) ? result[1] : Term();
    if (why.is_atom("not_replicated"))
      return start.then(in, error_answer(atom("store_unavailable")));
    if (!why.is_tagged("held_by", 2)) return start.then(in, result);
    if (in.time().now < start.until &&
        is_about_to_release(why[1].bytes(), start.child, in.time().now))
      contended_.push_back(start);
    else start.then(in, result);
  };
  session_.submit(
      context,
      {postgres::claim(key, external_form(name), takeover(now), postgres::NeedsSpec{is_listed}),
       conclude, answer, std::max<Duration>(start.until - now, std::chrono::seconds(1))});
}

// A member of the view that has not declared the child does not run it.
bool DatabaseStore::is_about_to_release(BytesView holder, const ChildKey& child,
                                        Instant now) const {
  if (holders_.is_routed_elsewhere(child, now)) return false;
  const View* const view = views_.view();
  const auto is_holder = [&](const View::Member& each) { return each.node.atom_name() == holder; };
  return holder.empty() || (view && std::ranges::any_of(view->members, is_holder));
}

void DatabaseStore::adopt(ProcessContext& context, const ChildKey& child, const Term& /*lineage*/,
                          const Term& claim) {
  const Term name = name_of(child);
  const Candidate candidate = std::move(candidates_[name]);
  candidates_.erase(name);
  erase(name);
  take_hop(context, name, claim);
  set_epoch(name, holdings_.at(name), candidate.epoch);
  holdings_.at(name).as_candidate = candidate.serial;
  for (const auto& [part, state] : candidate.unwritten)
    commit(context, child, Role::holder, part, state, [](ProcessContext&, const Term&) {});
}

// `offered` is {Claim, Hop, HasState}. A BEAM keeps it until the database has it.
void DatabaseStore::take_hop(ProcessContext& context, const Term& name, const Term& offered) {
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

void DatabaseStore::renew(ProcessContext& context, const Term& name, Holding& own) {
  own.phase = Phase::renewing;
  read_ahead_.erase(name);
  submit_claim(context, name, {postgres::kRenewClaim, {row_key(name).parameter()}});
}

// The statement returns the claim and its hop, unless this member has lost the child.
void DatabaseStore::submit_claim(ProcessContext& context, const Term& name,
                                 sql::Statement statement) {
  const bool renews = statement.text == postgres::kRenewClaim;
  const auto conclude = [this, name, renews, serial = holdings_.at(name).serial](
                            ProcessContext& in, const Outcome& outcome) {
    Holding* const own = find(name, serial);
    describe(in, name, outcome.row(0) ? own : nullptr,
             postgres::describe_result(outcome.results[1]));
    if (!own) return Term();
    if (!renews) settings_.host->unkeep(kept_key("hop", name));
    if (!outcome.row(0)) return lose(in, name, *own), Term();
    own->claim = outcome.row(0)->bigint(0);
    own->hop = outcome.row(0)->bigint(1);
    if (renews && own->phase == Phase::renewing) {
      own->phase = Phase::held;
      own->was_offered = false;
    }
    raise_highest(in, name, *own, Epoch::none);
    return Term();
  };
  session_.submit(context,
                  {{std::move(statement), postgres::describe(row_key(name).digest)}, conclude});
}

void DatabaseStore::describe(ProcessContext& context, const Term& name, Holding* own,
                             const postgres::Description& description) {
  lists_.stored(context, name, description.spec);
  if (!own) return;
  own->has_state = own->has_state || description.has_state;
  raise_highest(context, name, *own, description.highest);
}

void DatabaseStore::inherit(ProcessContext& context) {
  const auto conclude = [this](ProcessContext& in, const Outcome& outcome) {
    for (const sql::Row& row : outcome.results[0]) {
      const Result<Term> name = decode_whole(row.bytes(0));
      if (!name || !name->is_tuple(2) || holdings_.contains(*name)) continue;
      holding(in, *name);
      review_later(*name, in.time().now + kTablesAreTakenOver);
    }
    return Term();
  };
  session_.submit(context, {{{postgres::kHeldNames}}, conclude});
}

// ---- what others have done -------------------------------------------------------------------

void DatabaseStore::doubt_claims() {
  for (auto& [name, own] : holdings_)
    if (own.phase == Phase::held) own.phase = Phase::doubted, review_later(name, {});
}

void DatabaseStore::give_up(ProcessContext& context, Which which,
                            const std::function<bool(const Term&)>& is_chosen) {
  for (const Term& supervisor : tables_.supervisors()) {
    if (!is_chosen(supervisor)) continue;
    for (auto& [name, own] : holdings_)
      if (name[0] == supervisor &&
          (which == Which::all || own.has_state || tables_.is_on_demand({name[0], name[1]})))
        lose(context, name, own);
  }
}

void DatabaseStore::refresh(ProcessContext& context, const std::vector<postgres::RowKey>& keys) {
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
    return Term();
  };
  if (!keys.empty())
    session_.submit(context, {{{postgres::kReadChildren, {sql::bytea_array(digests)}}}, conclude});
}

void DatabaseStore::row_changed(ProcessContext& context, const Term& name, RowFacts facts) {
  const auto found = holdings_.find(name);
  if (found == holdings_.end()) return;
  Holding& own = found->second;
  raise_highest(context, name, own, facts.highest);
  if (facts.held_here || own.phase != Phase::held) return;
  own.phase = Phase::doubted;
  if (moves(name)) review_later(name, {});
  else renew(context, name, own);
}

void DatabaseStore::raise_highest(ProcessContext& context, const Term& name, Holding& own,
                                  Epoch epoch) {
  own.highest = std::max(own.highest, epoch);
  if (own.epoch == Epoch::none || own.epoch >= own.highest) return;
  holders_.review(context, {name[0], name[1]});
}

void DatabaseStore::lose(ProcessContext& context, const Term& name, Holding& own) {
  if (own.phase == Phase::lost || own.phase == Phase::ended) return;
  own.phase = Phase::lost;
  holders_.claim_lost(context, {name[0], name[1]});
}

// ---- renewing and releasing ------------------------------------------------------------------

void DatabaseStore::follow(ProcessContext& context, const Term& supervisor, std::uint64_t since) {
  const Supervisor* const local = tables_.table_of(supervisor);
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

void DatabaseStore::review_later(const Term& name, Instant when) {
  Instant& due = to_review_[name];
  due = std::max(due, when);
}

void DatabaseStore::sweep(ProcessContext& context) {
  for (Contended& start : std::exchange(contended_, {}))
    if (is_in_table(name_of(start.child))) claim(context, std::move(start));
  const Instant now = context.time().now;
  std::erase_if(read_ahead_, [now](const auto& each) { return each.second.until <= now; });
  std::vector<postgres::Released> released;
  for (const auto& [name, due] : std::exchange(to_review_, {})) {
    if (due > now) review_later(name, due);
    else if (moves(name)) review_later(name, is_in_table(name) ? now : now + kHopIsPresented);
    else review(context, name, released);
  }
  release(context, released);
}

void DatabaseStore::review(ProcessContext& context, const Term& name,
                           std::vector<postgres::Released>& released) {
  const auto found = holdings_.find(name);
  if (found == holdings_.end()) return;
  Holding& own = found->second;
  if (!is_in_table(name)) {
    const bool is_on_demand = tables_.is_on_demand({name[0], name[1]});
    released.push_back({row_key(name).digest, is_on_demand && !own.was_offered});
    erase(name);
  } else if (own.phase == Phase::offered || own.phase == Phase::doubted) {
    renew(context, name, own);
  } else if (own.phase == Phase::ended) {
    review_later(name, {});  // a new start is asking for the claim, and may be given up
  }
}

void DatabaseStore::release(ProcessContext& context,
                            const std::vector<postgres::Released>& claims) {
  for (const postgres::Released& each : claims)
    session_.submit(context, {.statements = {postgres::batched_release(each)}, .by_arrays = true});
}

void DatabaseStore::erase(const Term& name) {
  if (holdings_.erase(name) == 0) return;
  to_review_.erase(name);
  settings_.host->unkeep(kept_key("epoch", name));
  settings_.host->unkeep(kept_key("hop", name));
}

}  // namespace supervisorring
