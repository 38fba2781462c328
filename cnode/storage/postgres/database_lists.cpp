#include "storage/postgres/database_lists.h"

#include <unordered_set>

#include "otp/supervisor/start_attempt.h"
#include "storage/postgres/records.h"
#include "storage/postgres/statements.h"
#include "storage/spec_map/limits.h"
#include "supervisorring/external_format.h"

namespace supervisorring {

DatabaseLists::DatabaseLists(const Peers& peers, const ChildTables& tables,
                             FaultListener& fault_listener, postgres::Session& session)
    : SpecStore(peers, tables, fault_listener), session_(session) {}

std::optional<Term> DatabaseLists::spec_of(const Term& name) const {
  if (const auto adding = adding_.find(name); adding != adding_.end()) return adding->second.spec;
  const auto found = specs_.find(name);
  return found == specs_.end() ? std::nullopt : std::optional(found->second);
}

void DatabaseLists::visit_specs(const Visit& visit) const {
  for (const auto& [name, spec] : specs_)
    if (!adding_.contains(name)) visit(name, spec);
  for (const auto& [name, adding] : adding_) visit(name, adding.spec);
}

std::optional<Term> DatabaseLists::name_of(const postgres::RowKey& key) const {
  const auto found = names_.find(key.digest);
  return found == names_.end() ? std::nullopt : std::optional(found->second);
}

// ---- what the database says ------------------------------------------------------------------

void DatabaseLists::reload(ProcessContext& context) {
  if (std::exchange(reloading_, true)) return;
  const auto conclude = [this](ProcessContext& in, const postgres::Outcome& outcome) {
    std::unordered_set<Term> gone;
    for (const auto& [name, spec] : specs_) gone.insert(name);
    for (const sql::Row& row : outcome.results[0])
      if (const Result<Term> name = decode_whole(row.bytes(0))) {
        gone.erase(*name);
        stored(in, *name, row.bytes(1));
      }
    for (const Term& name : gone) set_spec(in, name, std::nullopt);
    loaded_ = true;
    return StoreResult::ok();
  };
  const auto answer = [this](ProcessContext& in, const StoreResult&) {
    reloading_ = false;
    if (!loaded_) return;
    for (const ProcessWork& then : std::exchange(waiting_, {})) then(in);
  };
  session_.submit(context, {{{postgres::kAllSpecs}}, conclude, answer});
}

// A member that has lost its connection goes on with the children that it knows.
void DatabaseLists::when_complete(ProcessContext& context, ProcessWork then) {
  if (loaded_) then(context);
  else waiting_.push_back(std::move(then));
}

void DatabaseLists::stored(ProcessContext& context, const Term& name, BytesView spec) {
  if (spec.empty()) return set_spec(context, name, std::nullopt);
  const Result<Term> decoded = decode_whole(spec);
  // spec_changed() reports what is no spec.
  set_spec(context, name, decoded ? *decoded : Term::binary(spec));
}

void DatabaseLists::set_spec(ProcessContext& context, const Term& name,
                             const std::optional<Term>& spec) {
  const auto known = specs_.find(name);
  if (known == specs_.end() ? !spec : known->second == spec) return;
  const std::optional<Term> before = spec_of(name);
  if (spec) {
    specs_[name] = *spec;
    names_.emplace(postgres::row_key(name).digest, name);
  } else {
    specs_.erase(known);
    names_.erase(postgres::row_key(name).digest);
  }
  if (spec_of(name) != before) spec_changed(context, name);
}

// ---- writing ---------------------------------------------------------------------------------

void DatabaseLists::write(ProcessContext& context, const Term& supervisor, const Term& id,
                          const std::optional<Term>& spec, Answer then) {
  const Term name = tuple(supervisor, id);
  if (spec) return add(context, name, *spec, std::move(then));
  if (!keeps(supervisor, id) || session_.outage()) return then(context, StoreResult::ok());
  // The holder has deleted the child. The caller is not to find it on this member afterwards.
  const auto conclude = [this, name](ProcessContext& in, const postgres::Outcome& outcome) {
    stored(in, name, postgres::describe_result(outcome.results[0]).spec);
    return StoreResult::ok();
  };
  session_.submit(context,
                  {{postgres::describe(postgres::row_key(name).digest)},
                   conclude,
                   [then](ProcessContext& in, const StoreResult&) { then(in, StoreResult::ok()); },
                   std::chrono::seconds(1)});
}

void DatabaseLists::add(ProcessContext& context, const Term& name, const Term& given, Answer then) {
  const StartAttempt attempt = attempt_in(given).value_or(StartAttempt{});
  const Term spec = with_attempt(given, std::nullopt);
  const auto proposal = proposals_.extract(name);
  if (proposal && proposal.mapped()->phase == Proposal::Phase::written &&
      proposal.mapped()->spec == given && spec_of(name) == spec)
    return then(context, StoreResult::ok());

  Bytes encoded = external_form(spec);
  if (encoded.size() > replica::kMaxEntryBytes)
    return then(context, StoreResult::permanent("the child spec has more than 1 MiB"));
  Adding& adding = adding_[name];
  adding.spec = spec;
  ++adding.requests;
  spec_changed(context, name);
  const auto conclude = [=, this](ProcessContext& in, const postgres::Outcome& outcome) {
    const sql::Row& row = outcome.results[0].at(0);
    if (row.boolean(1)) return StoreResult(StoreError::superseded);
    if (row.boolean(0) || !specs_.contains(name)) set_spec(in, name, spec);
    return StoreResult::ok();
  };
  const auto answer = [=, this](ProcessContext& in, const StoreResult& result) {
    const std::optional<Term> before = spec_of(name);
    if (--adding_.at(name).requests == 0) adding_.erase(name);
    if (spec_of(name) != before) spec_changed(in, name);
    then(in, result);
  };
  const sql::Parameter request = sql::bytea(external_form(attempt.request));
  sql::Transaction statements{
      {postgres::kAddSpec,
       {postgres::row_key(name).parameter(), sql::bytea(external_form(name)),
        sql::bytea(std::move(encoded)), request, sql::bigint(attempt.number)}}};
  if (attempt.is_repeat())
    statements.push_back({postgres::kVoidAttempts, {request, sql::bigint(attempt.number)}});
  session_.submit(context, {std::move(statements), conclude, answer, postgres::kWriteTimeout});
}

// It is answered after the child's earlier requests.
void DatabaseLists::confirm(ProcessContext& context, const Term& supervisor, const Term& id,
                            Answer then) {
  const auto answer = [this, name = tuple(supervisor, id), then](ProcessContext& in,
                                                                 const StoreResult&) {
    then(in, specs_.contains(name) ? StoreResult::ok() : StoreError::not_replicated);
  };
  session_.submit(context, {.answer = answer,
                            .timeout = postgres::kWriteTimeout,
                            .subject = postgres::row_key(tuple(supervisor, id)).digest});
}

// ---- proposals -------------------------------------------------------------------------------

// A repeat also has to void the earlier attempts, so it is left to add().
bool DatabaseLists::propose(const Term& supervisor, const Term& id, const Term& spec) {
  if (is_repeat(spec) || external_form(spec).size() > replica::kMaxEntryBytes) return false;
  return proposals_.try_emplace(tuple(supervisor, id), std::make_shared<Proposal>(Proposal{spec}))
      .second;
}

void DatabaseLists::drop_proposals(const Term& supervisor) {
  std::erase_if(proposals_, [&](const auto& each) { return each.first[0] == supervisor; });
}

void DatabaseLists::attach_proposal(const Term& name, postgres::Request& claim) {
  const auto found = proposals_.find(name);
  if (found == proposals_.end()) return;

  const std::shared_ptr<Proposal> proposal = found->second;
  const StartAttempt attempt = attempt_in(proposal->spec).value_or(StartAttempt{});
  claim.statements.push_back(
      {postgres::kAddClaimedSpec,
       {postgres::row_key(name).parameter(),
        sql::bytea(external_form(with_attempt(proposal->spec, std::nullopt))),
        sql::bytea(external_form(attempt.request)), sql::bigint(attempt.number)}});

  claim.conclude = [=, this, of_claim = std::move(claim.conclude)](
                       ProcessContext& in, const postgres::Outcome& outcome) {
    StoreResult result = of_claim(in, outcome);
    proposal_concluded(in, name, *proposal, outcome);
    return result;
  };
  claim.answer = [proposal, of_claim = std::move(claim.answer)](ProcessContext& in,
                                                                const StoreResult& result) {
    if (result.is(StoreError::not_replicated) && proposal->phase == Proposal::Phase::open)
      proposal->phase = Proposal::Phase::in_doubt;
    of_claim(in, result);
  };
}

void DatabaseLists::proposal_concluded(ProcessContext& context, const Term& name,
                                       Proposal& proposal, const postgres::Outcome& outcome) {
  const Term spec = with_attempt(proposal.spec, std::nullopt);
  const bool has_written = !outcome.results.back().empty();
  if (proposal.phase == Proposal::Phase::retracted) {
    if (has_written) erase_proposed(context, name, spec, {});
  } else if (has_written) {
    proposal.phase = Proposal::Phase::written;
    set_spec(context, name, spec);
  } else if (outcome.attempt == postgres::Attempt::repeated && spec_of(name) == spec) {
    // The spec may be that of the lost transaction, or one that another member has acknowledged.
    proposal.phase = Proposal::Phase::in_doubt;
  }
}

// Only a proposal is taken back. What add() has written belongs to a child that has started.
void DatabaseLists::retract(ProcessContext& context, const Term& supervisor, const Term& id,
                            Answer then) {
  const Term name = tuple(supervisor, id);
  const auto found = proposals_.extract(name);
  if (!found) return then(context, StoreResult::ok());

  Proposal& proposal = *found.mapped();
  const Proposal::Phase before = std::exchange(proposal.phase, Proposal::Phase::retracted);
  if (before == Proposal::Phase::written)
    erase_proposed(context, name, with_attempt(proposal.spec, std::nullopt), std::move(then));
  else if (before == Proposal::Phase::in_doubt) then(context, StoreError::not_replicated);
  else then(context, StoreResult::ok());
}

void DatabaseLists::erase_proposed(ProcessContext& context, const Term& name, const Term& spec,
                                   Answer then) {
  // The child manager would otherwise start the child again meanwhile.
  set_spec(context, name, std::nullopt);

  const auto conclude = [=, this](ProcessContext& in, const postgres::Outcome& outcome) {
    stored(in, name, postgres::describe_result(outcome.results[1]).spec);
    const auto left = specs_.find(name);
    const bool stays = left != specs_.end() && left->second == spec;
    return stays ? StoreResult(StoreError::not_replicated) : StoreResult::ok();
  };
  const postgres::RowKey key = postgres::row_key(name);
  sql::Transaction statements{
      {postgres::kEraseClaimedSpec, {key.parameter(), sql::bytea(external_form(spec))}},
      postgres::describe(key.digest)};
  session_.submit(context, {.statements = std::move(statements),
                            .conclude = conclude,
                            .answer = std::move(then),
                            .timeout = postgres::kWriteTimeout,
                            .outlasts_timeout = true});
}

}  // namespace supervisorring
