#include "storage/checkpoints/embedded_store.h"

#include <algorithm>
#include <iterator>

#include "storage/checkpoints/drafts.h"
#include "storage/checkpoints/whole_version.h"

namespace supervisorring {

namespace {

constexpr Epoch kAnyEpoch{INT64_MAX};

bool has_rival(const store::Versions& versions, Epoch epoch) {
  return std::ranges::count(versions, epoch, &store::Version::epoch) > 1;
}

StoreResult restore_answer(const store::Key& key, const store::Version* stored) {
  if (!stored || !stored->value || !stored->value->bytes) return StoreResult::ok(Term());
  const store::Version version = whole_version(*stored);
  if (version.damaged) return damaged_splices(key);
  const auto& bytes = version.value->bytes;
  const auto& rows = version.side_rows.all;
  return StoreResult::ok(
      tuple(Term::binary_view(*bytes, bytes), rows ? side_rows_term(*rows) : Term()));
}

// ---- what a commit does to the side rows of the version that it continues --------------------

// A power cut must take neither a message that has left, nor the receipt of one that was erased.
// docs/internals/formats.md has the names of their rows.
bool is_message_or_receipt(const store::SideRow& row) {
  return row.name.starts_with('m') || row.name.starts_with('i');
}

// The cache has no values of a record whose versions are large together.
std::vector<std::string> splice_rows_of(store::Replica& replica, const store::Record& record,
                                        const store::Version& version) {
  if (!version.side_rows.exist() || !version.value || version.value->size > spliced::kMaxHeadBytes)
    return {};
  if (version.value->bytes) return spliced::row_names_of(*version.value);
  const store::Record loaded = replica.load(record, store::Loads::eager_rows);
  const store::Version* const found = loaded.find(version.dot);
  return found ? spliced::row_names_of(*found->value) : std::vector<std::string>();
}

// Lets the write begin a new branch with the other side rows of its base, so that no replica needs
// the names of the lazy ones. Returns false if the base is damaged.
bool drop_lazy_rows(store::Replica& replica, const store::Record& record, store::Write& write) {
  const store::Record loaded = replica.load(record, store::Loads::eager_rows);
  const store::Version* const base = loaded.find(*std::exchange(write.base, std::nullopt));
  if (!base || base->damaged) return false;

  Commit whole;
  if (base->side_rows.all) whole.edits.put = *base->side_rows.all;
  whole.append({.state = {}, .edits = std::move(write.edits)});
  write.edits = {.put = std::move(whole.edits.put)};
  return true;
}

// Returns true if any version has a lazy row, or if its rows cannot be read.
bool has_lazy_rows(store::Replica& replica, const store::Record& record) {
  const store::RowRange first{store::kLazyRows, store::kLazyRowsEnd, {}, 1};
  return std::ranges::any_of(record.versions, [&](const store::Version& version) {
    const auto rows = replica.side_rows(record.key, version, first);
    return !rows || !rows->empty();
  });
}

// Sets the base, the edits and `needs_sync` of the write. `base` is null if the commit continues no
// version. After an error, the write must not be made.
StoreResult plan_side_rows(store::Replica& replica, const store::Record& record,
                           const store::Version* base, const Commit& commit, store::Write& write) {
  write.edits = commit.edits;
  if (base) write.base = base->dot;

  if (const auto predecessor = spliced::predecessor_of(commit.state)) {
    if (!base || !base->value || base->value->checksum != *predecessor)
      return StoreError::needs_whole;
  } else if (base) {
    std::ranges::move(splice_rows_of(replica, record, *base),
                      std::back_inserter(write.edits.erase));
  }
  if (commit.erases_lazy_rows && base && !drop_lazy_rows(replica, record, write))
    return StoreResult::permanent(describe_key(record.key) + " is damaged");

  write.needs_sync = std::ranges::any_of(write.edits.put, is_message_or_receipt);
  return StoreResult::ok();
}

}  // namespace

Result<Term> state_of(const store::Version* version) {
  if (version == nullptr || !version->value) return Term();
  const store::Version whole = whole_version(*version);
  if (whole.damaged) return Error{"its saved state is damaged"};
  const Result<Term> state = decode_state(*whole.value->bytes);
  return state ? tuple(*state) : state;
}

EmbeddedStore::EmbeddedStore(const RingView& ring, const MemberSettings& settings,
                             CurrentView& views, const ChildTables& tables, ChildHolders& holders,
                             ReplicaDriver& records, ReplicatedLists& lists)
    : views_(views),
      tables_(tables),
      child_holders_(holders),
      records_(records),
      epochs_(records),
      gate_(views),
      queue_(ring, views, records, [this] { holdings_.inherit(); }),
      holdings_(settings, views, tables, records, queue_),
      backup_(ring, views, records, lists, queue_, epochs_),
      importer_(ring, views, records, lists, queue_, epochs_) {
  records.set_listener(*this);
}

bool EmbeddedStore::may_have(const ChildKey& child) const {
  return records_.may_lag() || !queue_.is_available() ||
         (gate_.is_closed() && tables_.is_unlisted(child)) ||
         (!holdings_.is_unused() && !holdings_.records_of(child).empty());
}

// ---- waiting ---------------------------------------------------------------------------------

void EmbeddedStore::for_instance(ProcessContext& context, const Child& child, Role role,
                                 std::optional<Duration> patience, Answer then, Run run) {
  if (const auto why = child_holders_.store_refusal(child, role)) return then(context, *why);
  // A holder needs one barrier for the writes of its predecessor. All later ones are its own.
  const bool is_current = role == Role::holder && holdings_.holder(child).is_current;
  queue_.when_readable(context, child.name, Barrier{!is_current}, patience, std::move(then),
                       [this, child, role, is_current, run = std::move(run)](ProcessContext& in,
                                                                             const Answer& answer) {
                         // The instance may have been deposed while it waited.
                         if (const auto why = child_holders_.store_refusal(child, role))
                           return answer(in, *why);
                         if (!is_current && role == Role::holder) holdings_.barrier_passed(child);
                         run(in, answer);
                       });
}

// A child that fails for this reason uses up no restart, so that its supervisor lives on.
void EmbeddedStore::await_founding(ProcessContext& context, const ChildKey& child, Role role,
                                   Answer then, FoundingGate::Run again) {
  gate_.hold(context, child_holders_.excusing(child, role, std::move(then)), std::move(again));
}

void EmbeddedStore::fence(ProcessContext& context) {
  records_.fence(context);
  queue_.fence(context);
}

void EmbeddedStore::swept(ProcessContext& context) {
  for (const ProcessWork& claim : std::exchange(again_, {})) claim(context);
  queue_.expire(context);
  gate_.release(context);
  backup_.expire(context.time().now);
  importer_.expire(context.time().now);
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
  holdings_.keep_writer();
  const auto dot = records_.write(context, std::move(write));
  if (dot) holdings_.holding(child, role).bases[loaded.key.part] = {{*dot}};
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
    const store::Record loaded = replica().load(*record, store::Loads::eager_rows);
    if (loaded.lost || to_restore(loaded.versions, {}, Consistency::fenced)->damaged) continue;
    const auto dot = claim(context, child, Role::holder, loaded, epoch);
    if (!dot) return Error{dot.error()};
    last = dot->sequence;
  }
  return last;
}

// The claims share a message with the barrier, so an activation takes one round.
void EmbeddedStore::claim_early(ProcessContext& context, const Child& child, Role role) {
  if (role == Role::holder && records_.may_lag() && queue_.has_been_available() &&
      queue_.is_available() && !holdings_.holder(child).is_current &&
      !queue_.has_waiting(child.name) && !child_holders_.store_refusal(child, role))
    (void)claim_parts(context, child);  // restore_now() tries again, and reports an error
}

void EmbeddedStore::look(ProcessContext& context, const ChildKey& key, Role role, Answer then) {
  // Any plain C++ child looks for a state, whether or not it ever saves one.
  if (gate_.is_closed() && tables_.is_unlisted(key))
    return await_founding(context, key, role, std::move(then), [=, this](auto& in, Answer later) {
      look(in, key, role, std::move(later));
    });

  const Child child(key);
  claim_early(context, child, role);
  for_instance(context, child, role, std::nullopt,
               child_holders_.excusing(child, role, std::move(then)),
               [this, child](ProcessContext& in, const Answer& answer) {
                 answer(in, StoreResult::ok(Term::boolean(!holdings_.records_of(child).empty())));
               });
}

void EmbeddedStore::restore(ProcessContext& context, const ChildKey& key, Role role,
                            const Term& part, Answer then) {
  if (gate_.is_closed())
    return await_founding(context, key, role, std::move(then), [=, this](auto& in, Answer later) {
      restore(in, key, role, part, std::move(later));
    });

  const Child child(key);
  claim_early(context, child, role);
  restore_part(context, child, role, stored_part(part),
               child_holders_.excusing(child, role, std::move(then)));
}

void EmbeddedStore::read(ProcessContext& context, const ChildKey& child,
                         store::WithLazyRows with_lazy, Answer then) {
  const store::Key key{stored_name(child), {}};
  const auto read_now = [this, key, with_lazy](ProcessContext& in, const Answer& answer) {
    const store::Record record = replica().load(
        *replica().find(key),
        with_lazy == store::WithLazyRows::yes ? store::Loads::all_rows : store::Loads::eager_rows);
    if (record.is_damaged()) answer(in, StoreResult::permanent(describe_key(key) + " is damaged"));
    else answer(in, restore_answer(key, to_restore(record.versions, {}, consistency())));
  };
  queue_.when_readable(context, key.name, Barrier::yes, kReadTimeout, std::move(then), read_now);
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
  const store::Record record =
      replica().load(*replica().find({child.name, part}), store::Loads::eager_rows);
  Holding& own = holdings_.holding(child, role);
  if (part.empty()) own.draft.reset();
  const Basis preferred = holdings_.holder(child).basis(part);
  const store::Version* version = own.shadow ? diverged_from(record.versions, preferred) : nullptr;
  if (version) holdings_.holding(child, Role::holder).merges(part, version);
  if (!version) version = to_restore(record.versions, preferred, consistency());
  if (record.lost || (version && version->damaged))
    return records_.repair(context, record.key,
                           [=, this](ProcessContext& in, const StoreResult& result) {
                             if (result) restore_again(in, child, role, part, then);
                             else then(in, result);
                           });
  const StoreResult restored = restore_answer(record.key, version);
  if (!restored) {
    context.log(LogLevel::error, std::string(restored.detail().bytes()));
    return then(context, restored);
  }
  own.bases[part] = {basis_of_new(record.versions, preferred, consistency())};
  if (role != Role::holder) return then(context, restored);
  if (consistency() != Consistency::branching)
    return claim_restored(context, child, record, restored, then);
  holdings_.keep_lineage(child);
  if (record.versions.size() > 1) child_holders_.diverged(child);
  then(context, restored);
}

// A claim for a start that was given up meanwhile would fence the holder elsewhere.
void EmbeddedStore::restore_again(ProcessContext& context, const Child& child, Role role,
                                  const Part& part, const Answer& then) {
  if (role != Role::holder || holdings_.runs_here(child))
    restore_part(context, child, role, part, then);
  else then(context, StoreError::superseded);
}

// Any id of a server on demand can be read, so nothing is stored for one that was never written.
void EmbeddedStore::claim_restored(ProcessContext& context, const Child& child,
                                   const store::Record& record, const StoreResult& restored,
                                   const Answer& then) {
  const bool is_fenced = consistency() == Consistency::fenced;
  const Epoch epoch =
      is_fenced ? std::max(epochs_.least_for(record), epoch_of_claims(views_.view()->number))
                : next(epochs_.least_for(record));
  Result<store::Sequence> last = is_fenced ? claim_parts(context, child) : store::Sequence{0};
  if (last && (record.versions.empty() ? !tables_.is_unlisted(child) : !is_fenced)) {
    const auto dot = claim(context, child, Role::holder, record, epoch);
    last = dot ? Result<store::Sequence>(dot->sequence) : Error{dot.error()};
  }
  holdings_.keep_lineage(child);
  const auto claimed = [=, this, key = record.key](ProcessContext& in, const StoreResult& result) {
    if (result && (is_fenced || !has_rival(replica().find(key)->versions, epoch)))
      return then(in, restored);
    again_.push_back([=, this](ProcessContext& own) {
      restore_again(own, child, Role::holder, key.part, then);
    });
  };
  if (last) records_.await(context, *last, claimed);
  else claimed(context, StoreResult::permanent(last.error()));
}

// ---- lazy rows -------------------------------------------------------------------------------

void EmbeddedStore::read_rows(ProcessContext& context, const ChildKey& child, Role role,
                              const store::RowQuery& query, Answer then) {
  read_rows(context, child, role, query, Repaired::no,
            child_holders_.excusing(child, role, std::move(then)));
}

// Only the version that the instance's next write continues has the rows that fit its state.
void EmbeddedStore::read_rows(ProcessContext& context, const Child& child, Role role,
                              const store::RowQuery& query, Repaired repaired, Answer then) {
  const Run read_now = [=, this](ProcessContext& in, const Answer& answer) {
    const store::RecordPtr record = replica().find({child.name, {}});
    const Holding& own = holdings_.holding(child, role);
    const store::Version* version = to_continue(record->versions, own.basis({}), consistency());
    // The holder serves during a C++ candidate's setup, and then sends it the latest state.
    if (!version && role == Role::candidate && !own.shadow && has_state(*record))
      version = to_restore(record->versions, own.basis({}), consistency());
    if (!version && !record->lost)
      return answer(in, has_state(*record) ? StoreError::superseded : StoreResult::ok(Term()));

    const auto rows = version ? replica().side_rows(record->key, *version, query) : Error{};
    if (rows) return answer(in, StoreResult::ok(side_rows_term(*rows)));
    if (repaired == Repaired::yes)
      return answer(in, StoreResult::permanent(describe_key(record->key) + " is damaged"));
    records_.repair(in, record->key, [=, this](ProcessContext& own, const StoreResult& result) {
      if (result) read_rows(own, child, role, query, Repaired::yes, answer);
      else answer(own, result);
    });
  };
  for_instance(context, child, role, kStoreTimeout, std::move(then), read_now);
}

// ---- epochs ----------------------------------------------------------------------------------

void EmbeddedStore::claim_epoch(ProcessContext& context, const ChildKey& key, Role role,
                                Answer then) {
  if (gate_.is_closed())
    return await_founding(context, key, role, std::move(then), [=, this](auto& in, Answer later) {
      claim_epoch(in, key, role, std::move(later));
    });

  const Child child(key);
  // A shadow only lends its state to the holder, and must not outrank it.
  if (role == Role::candidate && holdings_.has_shadow(child) &&
      holdings_.holder(child).epoch != Epoch::none)
    return then(context, StoreResult::ok(to_term(holdings_.holder(child).epoch)));
  if (role == Role::retired)
    return then(context,
                child_holders_.store_refusal(child, role).value_or(StoreError::superseded));
  const Claimant claimant = holdings_.claimant_of(child, role);
  // A refusal excuses the instance that has asked, and not its successor.
  const auto answer = [=, this, then = std::move(then)](ProcessContext& in,
                                                        const StoreResult& result) {
    child_holders_.excusing(child, holdings_.role_of(child, claimant), then)(in, result);
  };
  claim_epoch_of(context, child, claimant, answer);
}

// A candidate elsewhere may have taken an epoch, so even a holder needs a barrier.
void EmbeddedStore::claim_epoch_of(ProcessContext& context, const Child& child, Claimant claimant,
                                   Answer then) {
  if (const auto why = child_holders_.store_refusal(child, holdings_.role_of(child, claimant)))
    return then(context, *why);
  queue_.when_readable(context, child.name, Barrier::yes, std::nullopt, std::move(then),
                       [=, this](ProcessContext& in, const Answer& answer) {
                         claim_epoch_now(in, child, claimant, answer);
                       });
}

// While its request waits or is repeated, an instance may become the holder, or end. An epoch that
// is claimed after its end would outrank its successor.
void EmbeddedStore::claim_epoch_now(ProcessContext& context, const Child& child, Claimant claimant,
                                    const Answer& then) {
  const Role role = holdings_.role_of(child, claimant);
  if (const auto why = child_holders_.store_refusal(child, role)) return then(context, *why);
  const ProcessWork again = [=, this](ProcessContext& in) {
    claim_epoch_of(in, child, claimant, then);
  };
  const store::RecordPtr record = replica().find({child.name, kEpochPart});
  Epoch epoch = next(
      std::max(epochs_.least_for(*record), record->versions.empty() ? of_removed_ : Epoch::none));
  if (const View* const view = views_.view()) {
    epoch = std::max(epoch, first_epoch(view->number));
    if (view_of(epoch) > view->number) {
      epochs_.reserve(epoch);
      views_.renew(context);
      return again_.push_back(again);
    }
  }
  const auto dot = claim(context, child, role, store::Record{record->key}, epoch);
  if (!dot) return again_.push_back(again);
  holdings_.holding(child, role).epoch = epoch;
  if (role == Role::holder) holdings_.keep_lineage(child);
  // Two that claim at the same time can take the same epoch. Both try again, a moment later.
  const Run conclude = [=, this](ProcessContext& in, const Answer& answer) {
    if (has_rival(replica().find(record->key)->versions, epoch)) again_.push_back(again);
    else answer(in, StoreResult::ok(to_term(epoch)));
  };
  records_.await(context, dot->sequence, [=, this](ProcessContext& in, const StoreResult& result) {
    if (!result) again_.push_back(again);
    else if (!records_.may_lag()) conclude(in, then);
    else queue_.when_readable(in, child.name, Barrier::yes, std::nullopt, then, conclude);
  });
}

// ---- writes ----------------------------------------------------------------------------------

void EmbeddedStore::commit(ProcessContext& context, const ChildKey& key, Role role,
                           const Term& part, Commit value, Answer then) {
  if (gate_.is_closed())
    return await_founding(context, key, role, std::move(then), [=, this](auto& in, Answer later) {
      commit(in, key, role, part, value, std::move(later));
    });

  const Child child(key);
  const Part stored = stored_part(part);
  if (const auto error = store::check_size(value.state))
    return then(context, StoreResult::permanent(*error));
  if (role == Role::retired)
    return then(context,
                child_holders_.store_refusal(child, role).value_or(StoreError::superseded));
  if (role == Role::holder && value.is_long())
    return save_long(context, child, stored, std::move(value), std::move(then));
  if (role == Role::holder)
    return save_value(context, child, stored, std::move(value), std::move(then));
  auto& unwritten = holdings_.holding(child, role).unwritten;
  const auto earlier = std::ranges::find(unwritten, stored, &std::pair<Part, Commit>::first);
  if (earlier != unwritten.end()) earlier->second.append(std::move(value));
  else unwritten.emplace_back(stored, std::move(value));
  then(context, StoreResult::ok());
}

void EmbeddedStore::save_value(ProcessContext& context, const Child& child, const Part& part,
                               Commit value, Answer then) {
  for_instance(context, child, Role::holder, kStoreTimeout,
               child_holders_.excusing(child, Role::holder, std::move(then)),
               [=, this, value = std::move(value)](ProcessContext& in, const Answer& answer) {
                 write(in, child, part, value, answer);
               });
}

// The edits go into a draft first, and the write then has only the state.
void EmbeddedStore::save_long(ProcessContext& context, const Child& child, const Part& part,
                              Commit value, Answer then) {
  const auto whole = std::make_shared<const Commit>(std::move(value));
  const Run draft = [=, this](ProcessContext& in, const Answer& answer) {
    const store::RecordPtr record = replica().find({child.name, part});
    Holding& own = holdings_.holding(child, Role::holder);
    const store::Version* const base =
        to_continue(record->versions, own.basis(part), consistency());
    store::Write plan;
    if (const StoreResult planned = plan_side_rows(replica(), *record, base, *whole, plan);
        !planned)
      return answer(in, planned);

    const Drafted drafted{replica().begin_draft(record->key),
                          base ? base->side_rows : store::SideRows{}};
    own.draft = drafted.draft;
    const Run finish = [=, this, state = whole->state](ProcessContext& later, const Answer& done) {
      write(later, child, part, {state}, done, &drafted);
    };
    const bool keeps_rows = base && plan.base && base->side_rows.exist();
    fill_draft(in, records_, drafted.draft,
               edited_rows(records_, keeps_rows ? replica().hold(record->key, *base) : nullptr,
                           std::move(plan.edits)),
               [=, this](ProcessContext& later, const StoreResult& filled) {
                 if (!filled) return answer(later, filled);
                 for_instance(later, child, Role::holder, kStoreTimeout, answer, finish);
               });
  };
  for_instance(context, child, Role::holder, kStoreTimeout,
               child_holders_.excusing(child, Role::holder, std::move(then)), draft);
}

void EmbeddedStore::write(ProcessContext& context, const Child& child, const Part& part,
                          const Commit& value, const Answer& then, const Drafted* drafted) {
  const Consistency how = consistency();
  const store::RecordPtr record = replica().find({child.name, part});
  const store::Versions& versions = record->versions;
  Holding& own = holdings_.holding(child, Role::holder);
  const Basis& basis = own.basis(part);
  // Under `keep_all` a stale instance begins a branch, unless an import has replaced its state.
  const bool may_branch = how == Consistency::branching && highest_epoch(versions) > record->floor;
  if (!may_branch && standing_in(*record, basis, how) == Standing::stale)
    return then(context, StoreError::superseded);
  if (replica().lacks_disks(context.time().now))
    return then(context, StoreError::store_unavailable);

  Epoch epoch = epochs_.least_for(*record);
  if (how != Consistency::older) epoch = std::max(epoch, epoch_of_writes(views_.view()->number));
  else if (own.writes == 0 || epoch == Epoch::none) epoch = next(epoch);
  const std::int64_t number =
      how == Consistency::branching ? next_in_history(versions) : next_number(versions, epoch);
  store::Write write{record->key, {{epoch, number, value.state}}};
  if (how == Consistency::branching) write.replaces = basis;
  const store::Version* const base = to_continue(versions, basis, how);
  // The branch of a stale instance has no side rows, and a merge may keep that one.
  if (!base && may_branch && has_lazy_rows(replica(), *record))
    return then(context, StoreError::superseded);
  if (drafted) {
    // Another instance may have begun here meanwhile, and has then read the old state.
    if (own.draft.lock() != drafted->draft ||
        !drafted->of_base.equals(base ? base->side_rows : store::SideRows{}))
      return then(context, StoreError::superseded);
    write.draft = drafted->draft;
  } else if (auto planned = plan_side_rows(replica(), *record, base, value, write); !planned) {
    return then(context, planned);
  }
  holdings_.keep_writer();
  const auto dot = records_.write(context, std::move(write));
  if (!dot) return then(context, StoreResult::permanent(dot.error()));
  ++own.writes;
  const bool has_siblings = how == Consistency::branching && diverged_from(versions, basis);
  own.bases[part] = {{*dot}};
  if (has_siblings) changed(record->key);
  if (how != Consistency::older) return records_.await(context, dot->sequence, then);
  // Without views, a newer epoch shows only in what other members send before they acknowledge.
  records_.await(context, dot->sequence, [=, this](ProcessContext& in, const StoreResult& result) {
    const bool superseded = result && highest_epoch(replica().find(record->key)->versions) > epoch;
    then(in, superseded ? StoreError::superseded : result);
  });
}

// The next holder of a child that has left the table must hear of its last write first.
void EmbeddedStore::follow(ProcessContext& context, const Term& supervisor, std::uint64_t since) {
  if (replica().outbox().committed() == replica().outbox().last()) return;
  const Supervisor* const local = tables_.table_of(supervisor);
  std::vector<Term> ids;
  if (!local || !local->recent_changes().since(since, ids) ||
      !std::ranges::all_of(ids, [&](const Term& id) {
        return holdings_.runs_here({supervisor, id});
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
  const bool is_current = holdings_.holder(child).is_current || !records_.may_lag();
  end(child, Role::holder);
  const auto conclude = [this](ProcessContext& in, const Result<store::Sequence>& last,
                               const Answer& answer) {
    if (!last) answer(in, StoreResult::permanent(last.error()));
    else if (*last == 0) answer(in, StoreResult::ok());
    else records_.await(in, *last, answer);
  };
  store::Records records = replica().group(child.name);
  const bool is_intact = std::erase_if(records, [](const auto& each) { return each->lost; }) == 0;
  const auto last = erase(context, records, kAnyEpoch);
  if (!last || (is_current && is_intact && !queue_.has_waiting(child.name)))
    return conclude(context, last, then);
  const View* const view = views_.view();
  const Epoch below = view ? first_epoch(view->number + 1) : kAnyEpoch;
  const auto answer = [then = std::move(then)](ProcessContext& in, const StoreResult& result) {
    then(in, result.is_temporary() ? StoreError::not_replicated : result);
  };
  queue_.when_readable(context, child.name, Barrier::yes, kStoreTimeout, answer,
                       [=, this](ProcessContext& in, const Answer& done) {
                         conclude(in, erase(in, replica().group(child.name), below), done);
                       });
}

// ---- scans -----------------------------------------------------------------------------------

std::unordered_set<Term> EmbeddedStore::ids_of(const Term& supervisor) const {
  const std::string prefix = stored_prefix(supervisor);
  std::unordered_set<Term> ids;
  for (store::Key first{prefix, {}};;) {
    const auto records = replica().scan(first, store::kScannedRecords);
    if (!records) return ids;
    for (const store::RecordPtr& record : *records) {
      if (!record->key.name.starts_with(prefix)) return ids;
      const auto child = child_named(record->key.name);
      if (child && (record->lost || !record->versions.empty())) ids.insert(child->id);
    }
    if (records->size() < store::kScannedRecords) return ids;
    first = records->back()->key;
  }
}

void EmbeddedStore::due(ProcessContext& context, store::DueTime until, const store::DueRow& after,
                        std::size_t count, DuePage then) {
  if (!queue_.is_available()) return then(context, Error{"this member is in no active view"});
  std::vector<Due> page;
  if (!replica().header().has_had_side_rows) return then(context, page);
  const auto rows = replica().due(until, after, count);
  if (!rows) return then(context, Error{rows.error()});
  // The rows of one child share its id, which may be long.
  std::map<store::Key, ChildKey> children;
  for (const store::DueRow& row : *rows) {
    const auto [child, is_new] = children.try_emplace(row.key);
    if (const auto owner = is_new ? replica().owner_of(row.key) : std::nullopt)
      child->second = child_named(owner->name).value_or(ChildKey{});
    page.push_back({row, child->second});
  }
  then(context, std::move(page));
}

// due() reads this member's disk, whereas a read has the memory too.
void EmbeddedStore::await_due(ProcessContext& context, Answer then) {
  const auto await_disk = [this](ProcessContext& own, const Answer& answer) {
    const auto is_written = [clock = replica().clock()](const store::Replica& copy) {
      return copy.disk().synced().covers(clock);
    };
    const Instant until = own.time().now + kReadTimeout;
    replica().hurry();
    records_.in_turn(
        own,
        [=](const store::Replica& copy, Instant now) { return is_written(copy) || now >= until; },
        [=, this](ProcessContext& in) {
          answer(in,
                 is_written(replica())
                     ? StoreResult::ok()
                     : StoreResult::permanent("this member's disk is behind: ask another member"));
        });
  };
  queue_.when_readable(context, {}, Barrier::yes, kReadTimeout, std::move(then), await_disk);
}

// ---- instances -------------------------------------------------------------------------------

void EmbeddedStore::changed(const store::Key& key) {
  if (key.part == kEpochPart && replica().find(key)->versions.empty()) of_removed_ = highest();
  holdings_.changed(key);
}

void EmbeddedStore::adopt(ProcessContext& context, const ChildKey& child, const Term& lineage,
                          const Term& /*claim*/) {
  for (const auto& [part, value] : holdings_.adopt(child, lineage))
    save_value(context, child, part, value, [](ProcessContext&, const StoreResult&) {});
}

Result<Term> EmbeddedStore::diverged_state(const ChildKey& key) {
  const Child child(key);
  const store::Record record =
      replica().load(*replica().find({child.name, {}}), store::Loads::eager_rows);
  if (record.lost) return Error{"its saved state is damaged"};
  const store::Version* const version =
      diverged_from(record.versions, holdings_.holder(child).basis({}));
  holdings_.holding(child, Role::holder).merges({}, version);
  return state_of(version);
}

}  // namespace supervisorring
