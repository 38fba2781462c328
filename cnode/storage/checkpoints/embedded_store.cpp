#include "storage/checkpoints/embedded_store.h"

#include <algorithm>

#include "otp/term/answer.h"
#include "supervisorring/external_format.h"

namespace supervisorring {

namespace {

constexpr Epoch kAnyEpoch{INT64_MAX};

bool has_rival(const store::Versions& versions, Epoch epoch) {
  return std::ranges::count(versions, epoch, &store::Version::epoch) > 1;
}

Term not_written(const std::string& why) { return error_answer(binary(why)); }

Term restore_answer(const store::Version* version) {
  const auto bytes = version && version->value ? version->value->bytes : nullptr;
  if (!bytes) return ok_answer(Term());
  const auto& rows = version->side_rows.all;
  return ok_answer(tuple(Term::binary_view(*bytes, bytes), rows ? side_rows_term(*rows) : Term()));
}

}  // namespace

Result<Term> state_of(const store::Version* version) {
  if (version == nullptr || !version->value) return Term();
  if (version->damaged) return Error{"its saved state is damaged"};
  const Result<Term> state = decode_state(*version->value->bytes);
  return state ? tuple(*state) : state;
}

bool EmbeddedStore::is_unused() const {
  return replica().header().history.last() == store::Position::none && holders_.empty() &&
         candidates_.empty();
}

store::Records EmbeddedStore::records_of(const Child& child) const {
  store::Records records = replica().group(child.name);
  std::erase_if(records, [](const auto& each) { return each->versions.empty() && !each->lost; });
  return records;
}

bool EmbeddedStore::may_have(const ChildKey& child) const {
  return records_.may_lag() || !is_available() || (!is_unused() && !records_of(child).empty());
}

Consistency EmbeddedStore::consistency() const {
  const View* const view = views_.view();
  if (!view) return Consistency::older;
  return view->voters.exist() ? Consistency::fenced : Consistency::branching;
}

// Another member may still have the floor of a tombstone that has been collected here.
Epoch EmbeddedStore::least_epoch(const store::Record& record) const {
  if (record.lost) return highest();
  if (record.versions.empty()) return replica().header().highest_floor;
  return highest_epoch(record.versions);
}

// ---- claims ----------------------------------------------------------------------------------

// A claim copies the state, so that a late write of a fenced instance does not replace it.
Result<store::Dot> EmbeddedStore::claim(ProcessContext& context, const Child& child, Role role,
                                        const store::Record& loaded, Epoch epoch) {
  store::Write write{loaded.key, store::Write::State{epoch}};
  if (const store::Version* const version = to_restore(loaded.versions, {}, consistency())) {
    write.state = {epoch, version->number, version->value};
    write.base = version->dot;
  }
  keep_writer();
  const auto dot = records_.write(context, std::move(write));
  if (dot) holding(child, role).bases[loaded.key.part] = {{*dot}};
  return dot;
}

// Parts that are read later, or never, need the same protection as the first. Returns the last
// write of this member on which they depend.
Result<store::Sequence> EmbeddedStore::claim_parts(ProcessContext& context, const Child& child) {
  const Epoch epoch = epoch_of_claims(views_.view()->number);
  store::Sequence last = 0;
  for (const store::RecordPtr& record : replica().group(child.name)) {
    last = std::max(last, record->seen.of(replica().next_dot().writer));
    if (record->key.part == kEpochPart || record->versions.empty() ||
        highest_epoch(record->versions) >= epoch)
      continue;
    const store::Record loaded = replica().load(*record);
    if (loaded.lost || to_restore(loaded.versions, {}, Consistency::fenced)->damaged) continue;
    const auto dot = claim(context, child, Role::holder, loaded, epoch);
    if (!dot) return Error{dot.error()};
    last = dot->sequence;
  }
  return last;
}

// The claims share a message with the barrier, so an activation takes one round.
void EmbeddedStore::claim_early(ProcessContext& context, const Child& child, Role role) {
  if (role == Role::holder && records_.may_lag() && inherited_ && is_available() &&
      !holder(child).is_current && !waiting_of_.contains(child.name) &&
      child_holders_.store_refusal(child, role).is_nil())
    (void)claim_parts(context, child);  // restore_now() tries again, and reports an error
}

void EmbeddedStore::look(ProcessContext& context, const ChildKey& key, Role role, Answer then) {
  const Child child(key);
  claim_early(context, child, role);
  for_instance(context, child, role, std::nullopt,
               child_holders_.excusing(child, role, std::move(then)),
               [this, child](ProcessContext& in, const Answer& answer) {
                 answer(in, ok_answer(Term::boolean(!records_of(child).empty())));
               });
}

void EmbeddedStore::restore(ProcessContext& context, const ChildKey& key, Role role,
                            const Term& part, Answer then) {
  const Child child(key);
  claim_early(context, child, role);
  restore_part(context, child, role, stored_part(part),
               child_holders_.excusing(child, role, std::move(then)));
}

void EmbeddedStore::read(ProcessContext& context, const ChildKey& child, Answer then) {
  const store::Key key{stored_name(child), {}};
  const auto read_now = [this, key](ProcessContext& in, const Answer& answer) {
    const store::Record record = replica().load(*replica().find(key));
    if (record.is_damaged()) answer(in, error_answer(binary(describe_key(key) + " is damaged")));
    else answer(in, restore_answer(to_restore(record.versions, {}, consistency())));
  };
  when_readable(context, key.name, Barrier::yes, kReadTimeout, std::move(then), read_now);
}

void EmbeddedStore::restore_part(ProcessContext& context, const Child& child, Role role,
                                 const Part& part, Answer then) {
  for_instance(context, child, role, std::nullopt, std::move(then),
               [=, this](ProcessContext& in, const Answer& answer) {
                 restore_now(in, child, role, part, answer);
               });
}

void EmbeddedStore::restore_now(ProcessContext& context, const Child& child, Role role,
                                const Part& part, const Answer& then) {
  const store::Record record = replica().load(*replica().find({child.name, part}));
  Holding& own = holding(child, role);
  const Basis preferred = holder(child).basis(part);
  const store::Version* version = own.shadow ? diverged_from(record.versions, preferred) : nullptr;
  if (version) holding(child, Role::holder).merges(part, version);
  if (!version) version = to_restore(record.versions, preferred, consistency());
  if (record.lost || (version && version->damaged))
    return records_.repair(context, record.key, [=, this](ProcessContext& in, const Term& result) {
      if (result.is_atom("ok")) restore_again(in, child, role, part, then);
      else then(in, result);
    });
  const Term restored = restore_answer(version);
  own.bases[part] = {basis_of_new(record.versions, preferred, consistency())};
  if (role != Role::holder) return then(context, restored);
  if (consistency() != Consistency::branching)
    return claim_restored(context, child, record, restored, then);
  keep_lineage(child);
  if (record.versions.size() > 1) child_holders_.diverged(child);
  then(context, restored);
}

// A claim for a start that was given up meanwhile would fence the holder elsewhere.
void EmbeddedStore::restore_again(ProcessContext& context, const Child& child, Role role,
                                  const Part& part, const Answer& then) {
  if (role != Role::holder || runs_here(child)) restore_part(context, child, role, part, then);
  else then(context, error_answer(atom("superseded")));
}

// Any id of a server on demand can be read, so nothing is stored for one that was never written.
void EmbeddedStore::claim_restored(ProcessContext& context, const Child& child,
                                   const store::Record& record, const Term& restored,
                                   const Answer& then) {
  const bool is_fenced = consistency() == Consistency::fenced;
  const Epoch epoch = is_fenced
                          ? std::max(least_epoch(record), epoch_of_claims(views_.view()->number))
                          : next(least_epoch(record));
  Result<store::Sequence> last = is_fenced ? claim_parts(context, child) : store::Sequence{0};
  if (last && (record.versions.empty() ? !tables_.is_unlisted(child) : !is_fenced)) {
    const auto dot = claim(context, child, Role::holder, record, epoch);
    last = dot ? Result<store::Sequence>(dot->sequence) : Error{dot.error()};
  }
  keep_lineage(child);
  const auto claimed = [=, this, key = record.key](ProcessContext& in, const Term& result) {
    if (result.is_atom("ok") && (is_fenced || !has_rival(replica().find(key)->versions, epoch)))
      return then(in, restored);
    again_.push_back([=, this](ProcessContext& own) {
      restore_again(own, child, Role::holder, key.part, then);
    });
  };
  if (last) records_.await(context, *last, claimed);
  else claimed(context, not_written(last.error()));
}

// ---- epochs ----------------------------------------------------------------------------------

void EmbeddedStore::claim_epoch(ProcessContext& context, const ChildKey& key, Role role,
                                Answer then) {
  const Child child(key);
  // A shadow only lends its state to the holder, and must not outrank it.
  const auto candidate = role == Role::candidate ? candidates_.find(child.name) : candidates_.end();
  if (candidate != candidates_.end() && candidate->second.shadow &&
      holder(child).epoch != Epoch::none)
    return then(context, ok_answer(to_term(holder(child).epoch)));
  if (role == Role::retired)
    return then(context, error_answer(child_holders_.store_refusal(child, role)));
  Claimant& claimant = holding(child, role).claimant;
  while (claimant == Claimant::none) claimant = Claimant{++claimants_};
  // A refusal excuses the instance that has asked, and not its successor.
  const auto answer = [=, this, then = std::move(then)](ProcessContext& in, const Term& result) {
    child_holders_.excusing(child, role_of(child, claimant), then)(in, result);
  };
  claim_epoch_of(context, child, claimant, answer);
}

Role EmbeddedStore::role_of(const Child& child, Claimant claimant) const {
  if (holder(child).claimant == claimant) return Role::holder;
  const auto candidate = candidates_.find(child.name);
  const bool is_candidate =
      candidate != candidates_.end() && candidate->second.claimant == claimant;
  return is_candidate ? Role::candidate : Role::retired;
}

// A candidate elsewhere may have taken an epoch, so even a holder needs a barrier.
void EmbeddedStore::claim_epoch_of(ProcessContext& context, const Child& child, Claimant claimant,
                                   Answer then) {
  if (const Term why = child_holders_.store_refusal(child, role_of(child, claimant)); !why.is_nil())
    return then(context, error_answer(why));
  when_readable(context, child.name, Barrier::yes, std::nullopt, std::move(then),
                [=, this](ProcessContext& in, const Answer& answer) {
                  claim_epoch_now(in, child, claimant, answer);
                });
}

// While its request waits or is repeated, an instance may become the holder, or end. An epoch that
// is claimed after its end would outrank its successor.
void EmbeddedStore::claim_epoch_now(ProcessContext& context, const Child& child, Claimant claimant,
                                    const Answer& then) {
  const Role role = role_of(child, claimant);
  if (const Term why = child_holders_.store_refusal(child, role); !why.is_nil())
    return then(context, error_answer(why));
  const ProcessWork again = [=, this](ProcessContext& in) {
    claim_epoch_of(in, child, claimant, then);
  };
  const store::RecordPtr record = replica().find({child.name, kEpochPart});
  Epoch epoch =
      next(std::max(least_epoch(*record), record->versions.empty() ? of_removed_ : Epoch::none));
  if (const View* const view = views_.view()) {
    epoch = std::max(epoch, first_epoch(view->number));
    if (view_of(epoch) > view->number) {
      raise_highest(epoch);
      views_.renew(context);
      return again_.push_back(again);
    }
  }
  const auto dot = claim(context, child, role, store::Record{record->key}, epoch);
  if (!dot) return again_.push_back(again);
  holding(child, role).epoch = epoch;
  if (role == Role::holder) keep_lineage(child);
  // Two that claim at the same time can take the same epoch. Both try again, a moment later.
  const Run conclude = [=, this](ProcessContext& in, const Answer& answer) {
    if (has_rival(replica().find(record->key)->versions, epoch)) again_.push_back(again);
    else answer(in, ok_answer(to_term(epoch)));
  };
  records_.await(context, dot->sequence, [=, this](ProcessContext& in, const Term& result) {
    if (!result.is_atom("ok")) again_.push_back(again);
    else if (!records_.may_lag()) conclude(in, then);
    else when_readable(in, child.name, Barrier::yes, std::nullopt, then, conclude);
  });
}

// ---- writes ----------------------------------------------------------------------------------

void EmbeddedStore::commit(ProcessContext& context, const ChildKey& key, Role role,
                           const Term& part, Commit value, Answer then) {
  const Child child(key);
  const Part stored = stored_part(part);
  if (const auto error = store::check_size(value.state)) return then(context, not_written(*error));
  if (role == Role::retired)
    return then(context, error_answer(child_holders_.store_refusal(child, role)));
  if (role == Role::holder)
    return save_value(context, child, stored, std::move(value), std::move(then));
  auto& unwritten = holding(child, role).unwritten;
  const auto earlier = std::ranges::find(unwritten, stored, &std::pair<Part, Commit>::first);
  if (earlier != unwritten.end()) earlier->second.append(std::move(value));
  else unwritten.emplace_back(stored, std::move(value));
  then(context, atom("ok"));
}

void EmbeddedStore::save_value(ProcessContext& context, const Child& child, const Part& part,
                               Commit value, Answer then) {
  for_instance(context, child, Role::holder, kStoreTimeout,
               child_holders_.excusing(child, Role::holder, std::move(then)),
               [=, this, value = std::move(value)](ProcessContext& in, const Answer& answer) {
                 write(in, child, part, value, answer);
               });
}

void EmbeddedStore::write(ProcessContext& context, const Child& child, const Part& part,
                          const Commit& value, const Answer& then) {
  const Consistency how = consistency();
  const store::RecordPtr record = replica().find({child.name, part});
  const store::Versions& versions = record->versions;
  Holding& own = holding(child, Role::holder);
  const Basis& basis = own.basis(part);
  // Under `keep_all` a stale instance begins a branch, unless an import has replaced its state.
  const bool may_branch = how == Consistency::branching && highest_epoch(versions) > record->floor;
  if (!may_branch && standing_of(versions, basis, how) == Standing::stale)
    return then(context, error_answer(atom("superseded")));

  Epoch epoch = least_epoch(*record);
  if (how != Consistency::older) epoch = std::max(epoch, epoch_of_writes(views_.view()->number));
  else if (own.writes == 0 || epoch == Epoch::none) epoch = next(epoch);
  store::Write write{record->key, {{epoch, next_number(versions, epoch), value.state}}};
  write.edits = value.edits;
  if (how == Consistency::branching) write.replaces = basis;
  const store::Version* const base = to_restore(versions, basis, how);
  if (base && std::ranges::count(basis, base->dot) > 0) write.base = base->dot;
  keep_writer();
  const auto dot = records_.write(context, std::move(write));
  if (!dot) return then(context, not_written(dot.error()));
  ++own.writes;
  const bool has_siblings = how == Consistency::branching && diverged_from(versions, basis);
  own.bases[part] = {{*dot}};
  if (has_siblings) changed(record->key);
  if (how != Consistency::older) return records_.await(context, dot->sequence, then);
  // Without views, a newer epoch shows only in what other members send before they acknowledge.
  records_.await(context, dot->sequence, [=, this](ProcessContext& in, const Term& result) {
    const bool superseded =
        result.is_atom("ok") && highest_epoch(replica().find(record->key)->versions) > epoch;
    then(in, superseded ? error_answer(atom("superseded")) : result);
  });
}

// The next holder of a child that has left the table must hear of its last write first.
void EmbeddedStore::follow(ProcessContext& context, const Term& supervisor, std::uint64_t since) {
  if (replica().outbox().committed() == replica().outbox().last()) return;
  const Supervisor* const local = tables_.table_of(supervisor);
  std::vector<Term> ids;
  if (!local || !local->recent_changes().since(since, ids) ||
      !std::ranges::all_of(ids, [&](const Term& id) {
        return runs_here({supervisor, id});
      }))
    records_.announce_writes(context);
}

// ---- deletions -------------------------------------------------------------------------------

// Returns the last write of this member on which their absence depends. Under `quorum` the floor
// keeps a late write of a fenced instance from bringing a record back.
Result<store::Sequence> EmbeddedStore::erase(ProcessContext& context, const store::Records& records,
                                             Epoch below) {
  store::Sequence last = 0;
  for (const store::RecordPtr& record : records) {
    last = std::max(last, record->seen.of(replica().next_dot().writer));
    if ((record->versions.empty() && !record->lost) || highest_epoch(record->versions) >= below)
      continue;
    store::Write write{record->key};
    if (consistency() == Consistency::fenced) write.floor = epoch_of_writes(views_.view()->number);
    const auto dot = records_.write(context, std::move(write));
    if (!dot) return Error{dot.error()};
    if (record->key.part == kEpochPart) of_removed_ = highest();
    last = dot->sequence;
  }
  return last;
}

// What is here goes at once, since the child has ended. What this member may lack goes after a
// barrier, unless a later view has written it.
void EmbeddedStore::remove(ProcessContext& context, const ChildKey& key, Answer then) {
  const Child child(key);
  const bool is_current = holder(child).is_current || !records_.may_lag();
  end(child, Role::holder);
  const auto conclude = [this](ProcessContext& in, const Result<store::Sequence>& last,
                               const Answer& answer) {
    if (!last) answer(in, not_written(last.error()));
    else if (*last == 0) answer(in, atom("ok"));
    else records_.await(in, *last, answer);
  };
  store::Records records = replica().group(child.name);
  const bool is_intact = std::erase_if(records, [](const auto& each) { return each->lost; }) == 0;
  const auto last = erase(context, records, kAnyEpoch);
  if (!last || (is_current && is_intact && !waiting_of_.contains(child.name)))
    return conclude(context, last, then);
  const View* const view = views_.view();
  const Epoch below = view ? first_epoch(view->number + 1) : kAnyEpoch;
  const auto answer = [then = std::move(then)](ProcessContext& in, const Term& result) {
    const bool is_unknown = result.is_tuple(2) && result[1].is_atom();
    then(in, is_unknown ? error_answer(atom("not_replicated")) : result);
  };
  when_readable(context, child.name, Barrier::yes, kStoreTimeout, answer,
                [=, this](ProcessContext& in, const Answer& done) {
                  conclude(in, erase(in, replica().group(child.name), below), done);
                });
}

}  // namespace supervisorring
