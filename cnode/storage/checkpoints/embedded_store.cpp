#include "storage/checkpoints/embedded_store.h"

#include <algorithm>

#include "storage/checkpoints/drafts.h"
#include "storage/checkpoints/scan_cursor.h"
#include "storage/checkpoints/side_row_writes.h"
#include "storage/checkpoints/whole_version.h"
#include "supervisorring/external_format.h"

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

const Term kKeptWriters = atom("checkpoint_lives");
constexpr std::size_t kMaxKeptWriters = 64;

Term lineage_key(const ChildKey& child) {
  return tuple(atom("lineage"), child.supervisor, child.id);
}

Term kept_epoch_key(const ChildKey& child) {
  return tuple(atom("epoch"), child.supervisor, child.id);
}

Term writer_term(const store::Dot& dot) { return integer(static_cast<std::int64_t>(dot.writer)); }

// A lineage is {[{Key, [{Writer, Sequence}]}]}. Returns its bases by their parts.
std::map<std::string, Basis> bases_in(const Term& lineage) {
  std::map<std::string, Basis> bases;
  if (!lineage.is_tuple(1) || !lineage[0].is_list()) return bases;
  for (const Term& part : lineage[0].elements()) {
    const auto key = part.is_tuple(2) && part[1].is_list() ? stored_key(part[0]) : std::nullopt;
    if (!key) continue;
    Basis& basis = bases[key->part];
    for (const Term& dot : part[1].elements())
      if (dot.is_tuple(2) && dot[0].is_int64() && dot[1].is_int64())
        basis.push_back({store::Writer{dot[0].to_int64()}, dot[1].to_int64()});
  }
  return bases;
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
    : settings_(settings),
      views_(views),
      tables_(tables),
      child_holders_(holders),
      records_(records),
      epochs_(records),
      queue_(ring, views, records, [this] { inherit(); }),
      backup_(ring, views, records, lists, queue_, epochs_),
      importer_(ring, views, records, lists, queue_, epochs_) {
  records.set_listener(*this);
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
  return records_.may_lag() || !queue_.is_available() ||
         (!is_unused() && !records_of(child).empty());
}

// ---- waiting ---------------------------------------------------------------------------------

void EmbeddedStore::for_instance(ProcessContext& context, const Child& child, Role role,
                                 std::optional<Duration> patience, Answer then, Run run) {
  if (const auto why = child_holders_.store_refusal(child, role)) return then(context, *why);
  // A holder needs one barrier for the writes of its predecessor. All later ones are its own.
  const bool is_current = role == Role::holder && holder(child).is_current;
  queue_.when_readable(
      context, child.name, Barrier{!is_current}, patience, std::move(then),
      [this, child, role, is_current, run = std::move(run)](ProcessContext& in,
                                                            const Answer& answer) {
        // The instance may have been deposed while it waited.
        if (const auto why = child_holders_.store_refusal(child, role)) return answer(in, *why);
        if (!is_current && role == Role::holder && runs_here(child)) {
          Holding& own = holding(child, role);
          if (!std::exchange(own.is_current, true) && consistency() == Consistency::fenced) {
            presume_bases(child, own);
            drop_presumed_record(child, own);
          }
        }
        run(in, answer);
      });
}

void EmbeddedStore::fence(ProcessContext& context) {
  records_.fence(context);
  queue_.fence(context);
}

void EmbeddedStore::swept(ProcessContext& context) {
  for (const ProcessWork& claim : std::exchange(again_, {})) claim(context);
  queue_.expire(context);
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
      queue_.is_available() && !holder(child).is_current && !queue_.has_waiting(child.name) &&
      !child_holders_.store_refusal(child, role))
    (void)claim_parts(context, child);  // restore_now() tries again, and reports an error
}

void EmbeddedStore::look(ProcessContext& context, const ChildKey& key, Role role, Answer then) {
  const Child child(key);
  claim_early(context, child, role);
  for_instance(context, child, role, std::nullopt,
               child_holders_.excusing(child, role, std::move(then)),
               [this, child](ProcessContext& in, const Answer& answer) {
                 answer(in, StoreResult::ok(Term::boolean(!records_of(child).empty())));
               });
}

void EmbeddedStore::restore(ProcessContext& context, const ChildKey& key, Role role,
                            const Term& part, Answer then) {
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
  Holding& own = holding(child, role);
  if (part.empty()) own.draft.reset();
  const Basis preferred = holder(child).basis(part);
  const store::Version* version = own.shadow ? diverged_from(record.versions, preferred) : nullptr;
  if (version) holding(child, Role::holder).merges(part, version);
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
  keep_lineage(child);
  if (record.versions.size() > 1) child_holders_.diverged(child);
  then(context, restored);
}

// A claim for a start that was given up meanwhile would fence the holder elsewhere.
void EmbeddedStore::restore_again(ProcessContext& context, const Child& child, Role role,
                                  const Part& part, const Answer& then) {
  if (role != Role::holder || runs_here(child)) restore_part(context, child, role, part, then);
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
  keep_lineage(child);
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
    const Holding& own = holding(child, role);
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
  const Child child(key);
  // A shadow only lends its state to the holder, and must not outrank it.
  const auto candidate = role == Role::candidate ? candidates_.find(child.name) : candidates_.end();
  if (candidate != candidates_.end() && candidate->second.shadow &&
      holder(child).epoch != Epoch::none)
    return then(context, StoreResult::ok(to_term(holder(child).epoch)));
  if (role == Role::retired)
    return then(context,
                child_holders_.store_refusal(child, role).value_or(StoreError::superseded));
  Claimant& claimant = holding(child, role).claimant;
  while (claimant == Claimant::none) claimant = Claimant{++claimants_};
  // A refusal excuses the instance that has asked, and not its successor.
  const auto answer = [=, this, then = std::move(then)](ProcessContext& in,
                                                        const StoreResult& result) {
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
  if (const auto why = child_holders_.store_refusal(child, role_of(child, claimant)))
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
  const Role role = role_of(child, claimant);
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
  holding(child, role).epoch = epoch;
  if (role == Role::holder) keep_lineage(child);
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
  auto& unwritten = holding(child, role).unwritten;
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
    Holding& own = holding(child, Role::holder);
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
  Holding& own = holding(child, Role::holder);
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
  store::Write write{record->key, {{epoch, next_number(versions, epoch), value.state}}};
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
  keep_writer();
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
    const auto records = replica().scan(first, kScannedRecords);
    if (!records) return ids;
    for (const store::RecordPtr& record : *records) {
      if (!record->key.name.starts_with(prefix)) return ids;
      const auto child = child_named(record->key.name);
      if (child && (record->lost || !record->versions.empty())) ids.insert(child->id);
    }
    if (records->size() < kScannedRecords) return ids;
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

// ---- the versions on which an instance is based ----------------------------------------------

const Basis& EmbeddedStore::Holding::basis(const Part& part) const {
  static const Basis kNone;
  const auto found = bases.find(part);
  return found == bases.end() ? kNone : found->second.basis;
}

void EmbeddedStore::Holding::merges(const Part& part, const store::Version* version) {
  std::erase_if(merging, [&](const auto& each) { return each.first == part; });
  if (version) merging.emplace_back(part, version->dot);
}

EmbeddedStore::Holding& EmbeddedStore::holding(const Child& child, Role role) {
  return (role == Role::candidate ? candidates_ : holders_)[child.name];
}

const EmbeddedStore::Holding& EmbeddedStore::holder(const Child& child) const {
  static const Holding kNone;
  const auto found = holders_.find(child.name);
  return found == holders_.end() ? kNone : found->second;
}

bool EmbeddedStore::runs_here(const ChildKey& child) const {
  const Supervisor* const local = tables_.table_of(child.supervisor);
  const auto view = local ? local->find(child.id) : std::nullopt;
  return view && view->state != Supervisor::ChildState::down;
}

void EmbeddedStore::changed(const store::Key& key) {
  if (key.part == kEpochPart && replica().find(key)->versions.empty()) of_removed_ = highest();
  const auto child = child_named(key.name);
  if (!child || !runs_here(*child)) return;
  const store::RecordPtr record = replica().find(key);
  const store::Versions& versions = record->versions;
  if (versions.empty()) return;
  if (versions.size() > 1 ||
      std::ranges::count(holder(*child).basis(key.part), versions[0].dot) == 0)
    contested_[child->supervisor].try_emplace(child->id);
}

// ---- the life of an instance -----------------------------------------------------------------

// An instance may overwrite a part that it has not read.
void EmbeddedStore::presume_bases(const Child& child, Holding& own) {
  for (const store::RecordPtr& record : records_of(child)) {
    const Part& part = record->key.part;
    if (const auto known = own.bases.find(part);
        known == own.bases.end() || known->second.is_presumed)
      own.bases[part] = {basis_of_new(record->versions, holder(child).basis(part), consistency()),
                         true};
  }
}

// A server that has found no record must not go on from one that arrives late. It would replace the
// state, and keep the messages that were sent with it.
void EmbeddedStore::drop_presumed_record(const Child& child, Holding& own) const {
  const auto record = own.bases.find(Part());
  if (record != own.bases.end() && record->second.is_presumed && tables_.is_unlisted(child))
    own.bases.erase(record);
}

void EmbeddedStore::begin(const ChildKey& key, Role role, bool shadow) {
  if (is_unused()) return;
  const Child child(key);
  Holding fresh{.shadow = shadow};
  presume_bases(child, fresh);
  for (const store::RecordPtr& record : shadow ? records_of(child) : store::Records()) {
    const Part& part = record->key.part;
    Holding& held = holding(child, Role::holder);
    held.merges(part, diverged_from(record->versions, held.basis(part)));
  }
  if (fresh.bases.empty()) return end(child, role);
  holding(child, role) = std::move(fresh);
  if (role == Role::holder) keep_lineage(child);
}

void EmbeddedStore::end(const ChildKey& child, Role role) {
  auto& holdings = role == Role::candidate ? candidates_ : holders_;
  if (!holdings.empty()) holdings.erase(stored_name(child));
  if (role != Role::holder || settings_.host->kind() != MemberKind::beam) return;
  settings_.host->unkeep(lineage_key(child));
  settings_.host->unkeep(kept_epoch_key(child));
}

void EmbeddedStore::adopt(ProcessContext& context, const ChildKey& key, const Term& lineage,
                          const Term& /*claim*/) {
  if (is_unused() && lineage.is_nil()) return;
  const Child child(key);
  Holding adopted = std::move(holding(child, Role::candidate));
  end(child, Role::candidate);
  const bool older = consistency() == Consistency::older;
  for (const store::RecordPtr& record : records_of(child)) {
    Holding::Based& based = adopted.bases[record->key.part];
    if (older || based.basis.empty())
      based = {basis_of_new(record->versions, based.basis, consistency()), true};
  }
  for (auto& [part, basis] : bases_in(older ? Term() : lineage)) {
    for (const store::Dot& dot : basis) replica().expect(dot);
    adopted.bases[part] = {std::move(basis)};
  }
  const auto unwritten = std::exchange(adopted.unwritten, {});
  if (adopted.bases.empty() && adopted.claimant == Claimant::none) end(child, Role::holder);
  else holding(child, Role::holder) = std::move(adopted);
  keep_lineage(child);
  for (const auto& [part, value] : unwritten)
    save_value(context, child, part, value, [](ProcessContext&, const StoreResult&) {});
}

// ---- what a BEAM keeps for the next port program ---------------------------------------------

// It has the parts whose records have yet to arrive here, too.
Term EmbeddedStore::lineage_of(const Child& child) const {
  const Holding& own = holder(child);
  std::map<Part, Holding::Based> bases = own.bases;
  for (const store::RecordPtr& record : records_of(child))
    bases.try_emplace(record->key.part, Holding::Based{{}, true});
  bases.erase(kEpochPart);
  std::vector<Term> parts;
  for (const auto& [part, based] : bases) {
    if (based.is_presumed && !own.is_current && consistency() == Consistency::fenced) continue;
    std::vector<Term> dots;
    for (const store::Dot& dot : based.basis)
      dots.push_back(tuple(writer_term(dot), integer(dot.sequence)));
    parts.push_back(tuple(key_term({child.name, part}), Term::list(std::move(dots))));
  }
  return parts.empty() ? Term() : tuple(Term::list(std::move(parts)));
}

// The next port program finds an instance's epoch. Where states can diverge it also finds its
// basis, in two parts: what the instance has read or merged, and the writers that this member has
// been. So a save keeps nothing more.
void EmbeddedStore::keep_lineage(const Child& child) {
  if (settings_.host->kind() != MemberKind::beam) return;
  const Term lineage = consistency() == Consistency::fenced ? Term() : lineage_of(child);
  if (lineage.is_nil()) settings_.host->unkeep(lineage_key(child));
  else settings_.host->keep(lineage_key(child), lineage);
  const Epoch epoch = holder(child).epoch;
  if (epoch == Epoch::none) settings_.host->unkeep(kept_epoch_key(child));
  else settings_.host->keep(kept_epoch_key(child), to_term(epoch));
}

void EmbeddedStore::keep_writer() {
  if (settings_.host->kind() != MemberKind::beam || std::exchange(keeps_writer_, true)) return;
  std::vector<Term> writers{writer_term(replica().next_dot())};
  if (const Term* const kept = settings_.host->kept(kKeptWriters))
    writers.insert(writers.end(), kept->elements().begin(), kept->elements().end());
  if (writers.size() > kMaxKeptWriters) writers.pop_back();
  settings_.host->keep(kKeptWriters, Term::list(std::move(writers)));
}

// The instances beside a BEAM outlive the port program, which has forgotten what they have read.
void EmbeddedStore::inherit() {
  for (const Term& supervisor : tables_.supervisors()) {
    const Supervisor* const local = tables_.table_of(supervisor);
    const auto epochs = settings_.host->kept_for("epoch", supervisor);
    if (local && !is_unused())
      local->for_each([this, supervisor](const Supervisor::View& view) {
        if (view.state != Supervisor::ChildState::down) inherit(ChildKey{supervisor, view.spec.id});
      });
    for (const auto& [id, epoch] : epochs) {
      const Child child({supervisor, id});
      holding(child, Role::holder).epoch = Epoch{epoch.as_int64().value_or(0)};
      keep_lineage(child);
    }
  }
}

void EmbeddedStore::inherit(const Child& child) {
  const store::Records records = records_of(child);
  if (records.empty()) return;
  const auto kept = [this](const Term& key) {
    const Term* const value = settings_.host->kept(key);
    return value ? *value : Term();
  };
  const Term writers = kept(kKeptWriters);
  auto bases = bases_in(kept(lineage_key(child)));
  const Claimant claimant = holder(child).claimant;
  begin(child, Role::holder);
  Holding& own = holding(child, Role::holder);
  own.claimant = claimant;
  own.is_current = true;
  if (settings_.host->kind() != MemberKind::beam || consistency() != Consistency::branching) return;
  // Under `keep_all` the latest version may be that of an instance on another member.
  for (const store::RecordPtr& record : records) {
    Basis& basis = bases[record->key.part];
    for (const store::Version& version : record->versions)
      if (std::ranges::count(basis, version.dot) == 0 &&
          (!version.value || std::ranges::count(writers.elements(), writer_term(version.dot)) > 0))
        basis.push_back(version.dot);
    own.bases[record->key.part] = {basis};
  }
  keep_lineage(child);
}

// ---- merges ----------------------------------------------------------------------------------

void EmbeddedStore::absorb(const ChildKey& key, const Term& lineage) {
  const Child child(key);
  auto merged = bases_in(lineage);
  for (const store::RecordPtr& record : records_of(child)) {
    Basis& basis = holding(child, Role::holder).bases[record->key.part].basis;
    if (consistency() != Consistency::branching)
      basis = basis_of_new(record->versions, basis, consistency());
    std::ranges::copy(merged[record->key.part], std::back_inserter(basis));
  }
  keep_lineage(child);
}

void EmbeddedStore::discard(ProcessContext& context, const ChildKey& child, const Term& lineage) {
  if (consistency() != Consistency::branching) return;
  for (const auto& [part, lost] : bases_in(lineage)) {
    const store::Key key{stored_name(child), part};
    // If this fails, they stay and are merged later.
    if (diverged_from(replica().find(key)->versions, lost) &&
        records_.write(context, {.key = key, .replaces = lost}))
      changed(key);
  }
}

Result<Term> EmbeddedStore::diverged_state(const ChildKey& key) {
  const Child child(key);
  const store::Record record =
      replica().load(*replica().find({child.name, {}}), store::Loads::eager_rows);
  if (record.lost) return Error{"its saved state is damaged"};
  const store::Version* const version = diverged_from(record.versions, holder(child).basis({}));
  holding(child, Role::holder).merges({}, version);
  return state_of(version);
}

// ---- for the child manager -------------------------------------------------------------------

class EmbeddedStore::OfSupervisor final : public SavedStates {
 public:
  OfSupervisor(EmbeddedStore& store, Term supervisor)
      : store_(store), supervisor_(std::move(supervisor)) {}

  bool has(const Term& id) const override { return !states(id).empty(); }

  bool has_state(const Term& id) const override {
    return std::ranges::any_of(states(id),
                               [](const auto& each) { return supervisorring::has_state(*each); });
  }

  // The worst of all parts counts. Older members do not keep what tells it.
  Standing standing(const Term& id) const override {
    const Consistency how = store_.consistency();
    Standing worst = Standing::unsaved;
    if (how == Consistency::older || !store_.queue_.has_been_available()) return worst;
    for (const store::RecordPtr& record : states(id)) {
      const Holding& own = holder(id);
      Standing part = standing_in(*record, own.basis(record->key.part), how);
      if (part == Standing::stale && is_known(own, record->key.part)) return part;
      if (part == Standing::stale) part = Standing::latest;
      worst = std::max(worst, part);
    }
    return worst;
  }

  bool has_branches(const Term& id) const override {
    if (store_.consistency() != Consistency::branching) return false;
    return std::ranges::any_of(states(id), [](const store::RecordPtr& record) {
      const store::Versions& versions = record->versions;
      return diverged_from(versions, basis_of_new(versions, {}, Consistency::branching)) != nullptr;
    });
  }

  bool is_outranked(const Term& id) const override {
    if (store_.holders_.empty()) return false;
    const Epoch own = holder(id).epoch;
    return own != Epoch::none &&
           highest_epoch(store_.replica().find({child(id).name, kEpochPart})->versions) > own;
  }

  Revision revision(const Term& id) const override {
    return Revision{store_.holders_.empty() ? 0 : holder(id).writes};
  }

  Term lineage(const Term& id) const override {
    return store_.is_unused() ? Term() : store_.lineage_of(child(id));
  }

  std::vector<Term> take_contested() override {
    std::vector<Term> ids;
    for (const auto& [id, nothing] : store_.contested_[supervisor_]) ids.push_back(id);
    store_.contested_.erase(supervisor_);
    return ids;
  }

  // Only the versions that were read count. Their writer may have saved again since.
  void settle(const Term& id) override {
    Holding& own = store_.holding(child(id), Role::holder);
    if (own.merging.empty())
      for (const store::RecordPtr& record : states(id))
        own.merges(record->key.part, diverged_from(record->versions, own.basis(record->key.part)));
    for (const auto& [part, dot] : std::exchange(own.merging, {}))
      own.bases[part].basis.push_back(dot);
    store_.keep_lineage(child(id));
  }

 private:
  Child child(const Term& id) const { return ChildKey{supervisor_, id}; }
  const Holding& holder(const Term& id) const { return store_.holder(child(id)); }

  store::Records states(const Term& id) const {
    if (store_.is_unused()) return {};
    store::Records records = store_.records_of(child(id));
    std::erase_if(records, [](const auto& each) { return each->key.part == kEpochPart; });
    return records;
  }

  // False: the instance may only seem stale, because this member lags or did when it began.
  bool is_known(const Holding& own, const Part& part) const {
    if (own.is_current || !store_.records_.may_lag()) return true;
    const auto based = own.bases.find(part);
    return based != own.bases.end() && !based->second.is_presumed &&
           std::ranges::all_of(based->second.basis, [this](const store::Dot& dot) {
             return store_.replica().clock().covers(dot);
           });
  }

  EmbeddedStore& store_;
  const Term supervisor_;
};

std::unique_ptr<SavedStates> EmbeddedStore::states_of(const Term& supervisor) {
  return std::make_unique<OfSupervisor>(*this, supervisor);
}

}  // namespace supervisorring
