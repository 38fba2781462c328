#include "storage/checkpoints/foreign_states.h"

#include <algorithm>

#include "otp/term/answer.h"
#include "storage/checkpoints/versions.h"
#include "storage/checkpoints/whole_version.h"
#include "supervisorring/external_format.h"

namespace supervisorring {

namespace {

constexpr std::size_t kForeignPageRecords = 500, kForeignPageBytes = 1 << 20;
// The younger cluster goes on in new views while its members yield one by one. It takes far fewer
// than this, so its last epochs stay below those that the older cluster issues meanwhile.
constexpr std::int64_t kViewsOfYielding = 256;

Term cluster_term(ClusterId cluster) { return integer(static_cast<std::int64_t>(cluster)); }
Term displaced_supervisor() { return atom("$displaced"); }
std::string merged_name(ClusterId cluster) {
  return stored_name({atom("$merged"), cluster_term(cluster)});
}

// Returns the version that counts, if it has a state.
const store::Version* state_in(const store::Record& record) {
  const store::Version* const version = to_restore(record.versions, {}, Consistency::fenced);
  return version != nullptr && version->value ? version : nullptr;
}

// Returns the last claim, if the record is that of a child's epoch.
const store::Version* epoch_in(const store::Record& record) {
  if (record.key.part != kEpochPart) return nullptr;
  return to_restore(record.versions, {}, Consistency::fenced);
}

bool have_same_values(const auto& some, const auto& others) {
  return std::ranges::equal(some, others, [](const auto& one, const auto& other) {
    return one.first == other.first && one.second.value == other.second.value &&
           one.second.side_rows.equals(other.second.side_rows);
  });
}

std::int64_t last_number(const auto& parts) {
  std::int64_t number = 0;
  for (const auto& [part, version] : parts) number = std::max(number, version.number);
  return number;
}

Result<Term> term_in(const store::Version& version) {
  return version.value ? decode_whole(*version.value->bytes) : Result<Term>(Term());
}

}  // namespace

// Splices that are apart cannot be put together later.
store::Record ForeignStates::load_whole(const store::Record& head, store::Loads loads) const {
  store::Record record = records_.replica().load(head, loads);
  for (store::Version& version : record.versions) {
    if (!version.side_rows.apart) continue;
    const Result<store::Version> whole = whole_version(records_.replica(), version);
    if (whole) version = *whole;
    else version.damaged = true;
  }
  return record;
}

Result<store::Page> ForeignStates::read_page(const store::Key& from) const {
  store::Replica& replica = records_.replica();
  const auto heads = replica.scan(from, kForeignPageRecords);
  if (!heads) return Error{heads.error()};

  store::Page page{.is_last = heads->empty(), .next = from};
  store::PageBudget budget(kForeignPageBytes, replica.limits().page_rows);
  for (const store::RecordPtr& head : *heads) {
    if (head->key < page.next || budget.is_spent()) continue;
    std::vector<store::Record> parts;
    for (const store::RecordPtr& record : replica.group(head->key.name))
      if (has_state(*record) || epoch_in(*record) != nullptr)
        parts.push_back(load_whole(*record, store::Loads::one_page));
    if (!page.records.empty() && std::ranges::any_of(parts, store::has_rows_apart)) break;

    for (store::Record& part : parts) page.records.emplace_back(std::move(part)).spend(budget);
    page.next = {head->key.name + '\0', {}};
  }
  return page;
}

ForeignStates::Parts ForeignStates::parts_of(const std::string& name, store::Loads loads) const {
  Parts parts;
  for (const store::RecordPtr& head : records_.replica().group(name)) {
    const store::Record record = load_whole(*head, loads);
    if (record.is_damaged()) throw Error{describe_key(record.key) + " is damaged"};
    if (const store::Version* const version = state_in(record))
      parts[record.key.part] = whole_version(*version);
  }
  return parts;
}

bool ForeignStates::has_state_within(const ChildKey& child, const store::Clock& clock) const {
  const auto is_covered = [&](const store::RecordPtr& record) {
    const store::Version* const version = state_in(*record);
    return version != nullptr && clock.covers(version->dot);
  };
  return std::ranges::any_of(records_.replica().group(stored_name(child)), is_covered);
}

// Without a fence, a holder's write at the same time outranks this one.
void ForeignStates::put(ProcessContext& context, const std::string& name, const Parts& parts,
                        Fences fences) {
  for (const auto& [part, version] : parts) {
    const store::Key key{name, part};
    const auto& apart = version.side_rows.apart;
    if (apart && (!apart->held || apart->held->key != key))
      throw NeedsDraft{key, version.side_rows};
  }

  Parts all = parts;
  for (const auto& [part, version] : parts_of(name)) all.try_emplace(part);
  for (const auto& [part, version] : all) {
    store::Write write{{name, part}};
    const Epoch taken = highest_epoch(records_.replica().find(write.key)->versions);
    const ViewNumber view = views_.view()->number;
    Epoch epoch =
        std::max({taken, records_.replica().header().highest_floor, epoch_of_claims(view)});
    if (fences == Fences::yes)
      write.floor = epoch = std::max(epoch, next(std::max(taken, epoch_of_writes(view))));
    if (version.value) write.state = {epoch, version.number, version.value};
    if (version.side_rows.all) write.edits.put = *version.side_rows.all;
    if (version.side_rows.apart)
      write.draft = std::exchange(version.side_rows.apart->held, nullptr);
    if (const auto dot = records_.write_for_holder(context, std::move(write)); !dot)
      throw Error{dot.error()};
  }
}

store::Clock ForeignStates::taken_from(ClusterId cluster) const {
  store::Clock clock;
  for (const auto& [part, version] : parts_of(merged_name(cluster))) {
    const Result<Term> term = term_in(version);
    if (!term || !term->is_tuple(2) || (*term)[0] != integer(1)) continue;
    for (const Term& dot : (*term)[1].elements())
      clock.raise({store::Writer{dot[0].to_int64()}, dot[1].to_int64()});
  }
  return clock;
}

void ForeignStates::note_taken(ProcessContext& context, ClusterId cluster,
                               const store::Clock& more) {
  store::Clock clock = taken_from(cluster);
  if (clock.covers(more)) return;
  clock.raise(more);
  std::vector<Term> dots;
  for (const store::Dot& dot : clock.dots())
    dots.push_back(tuple(integer(static_cast<std::int64_t>(dot.writer)), integer(dot.sequence)));
  const Bytes bytes = external_form(tuple(integer(1), Term::list(std::move(dots))));
  put(context, merged_name(cluster), {{"", {.value = store::Value::of(bytes)}}}, Fences::no);
}

// The holder finds that it is outranked, and hands off to a fresh instance. A child that does not
// run here gets the record too, since this cluster may yet yield to a third one.
void ForeignStates::outrank(ProcessContext& context, const store::Clock& known,
                            const Epochs& epochs) {
  for (const auto& [name, theirs] : epochs) {
    const store::Key key{name, kEpochPart};
    if (known.covers(theirs.dot) ||
        highest_epoch(records_.replica().find(key)->versions) > theirs.epoch)
      continue;

    const store::Write::State claim{epoch_of_claims(views_.view()->number)};
    if (const auto dot = records_.write_for_holder(context, {key, claim}); !dot)
      throw Error{dot.error()};
  }
}

void ForeignStates::settle(ProcessContext& context, ClusterId cluster, const store::Clock& known,
                           const Children& children) {
  const auto is_known = [&](const auto& part) { return known.covers(part.second.dot); };
  std::vector<store::Key> displaced;
  for (const auto& [name, theirs] : children) {
    const auto child = child_named(name);
    if (!child || std::ranges::all_of(theirs, is_known)) continue;
    const Parts own = parts_of(name);

    // The member that came first may have lacked its cluster's last writes.
    const auto earlier = imports_.find(name);
    const bool is_as_taken =
        earlier != imports_.end() && earlier->second == Import{cluster, last_number(own)};
    if (own.empty() || (is_as_taken && last_number(theirs) > last_number(own))) {
      put(context, name, theirs, Fences::no);
      imports_.insert_or_assign(name, Import{cluster, last_number(theirs)});
    }
    if (own.empty() || is_as_taken || have_same_values(own, theirs)) continue;

    const std::string aside = stored_name(
        {displaced_supervisor(), tuple(cluster_term(cluster), child->supervisor, child->id)});
    // The members of one cluster may bring different versions.
    const Parts kept = parts_of(aside);
    if (have_same_values(kept, theirs) || last_number(kept) > last_number(theirs)) continue;
    put(context, aside, theirs, Fences::no);
    displaced.push_back({name, {}});
  }
  if (displaced.empty()) return;
  context.log(LogLevel::warning,
              "another cluster has also held " + std::to_string(displaced.size()) +
                  " states, such as " + describe_key(displaced.front()) +
                  ". Those of this older cluster stay, and ringnode displaced has the others");
}

void ForeignStates::fetch_draft(ProcessContext& context, const NeedsDraft& needed,
                                const RowSources& sources, const StoreAnswer& then) {
  const store::HeldRowsPtr draft = records_.replica().begin_draft(needed.key);
  const auto verify = [=](ProcessContext& in, const StoreResult& filled) {
    if (filled && !draft->sum.equals(needed.rows))
      return then(in, StoreResult::permanent(describe_key(needed.key) + " has arrived damaged"));
    if (filled) needed.rows.apart->held = draft;
    then(in, filled);
  };
  fill_draft(context, records_, draft, sources(needed.rows), verify);
}

void ForeignStates::commit(ProcessContext& context, const Work& work, const RowSources& sources,
                           const Answer& then) {
  const auto again = [=, this](ProcessContext& in, const StoreResult& fetched) {
    if (fetched) commit(in, work, sources, then);
    else then(in, fetched.to_term());
  };
  records_.after_barrier(context, [=, this](ProcessContext& in, const StoreResult& passed) {
    if (!passed) return then(in, passed.to_term());
    Term result;
    try {
      result = work(in);
    } catch (const NeedsDraft& needed) {
      return fetch_draft(in, needed, sources, again);
    } catch (const Error& error) { return then(in, error_answer(binary(error.text))); }
    records_.await(in, records_.replica().outbox().last(),
                   [result, then](ProcessContext& later, const StoreResult& written) {
                     then(later, written ? result : written.to_term());
                   });
  });
}

// The second round displaces the states that have lost against a holder's first write.
void ForeignStates::take(ProcessContext& context, ClusterId from, store::Page page,
                         const RowSources& sources, Answer then) {
  const auto children = std::make_shared<Children>();
  const auto epochs = std::make_shared<Epochs>();
  Epoch highest = Epoch::none;
  for (const store::Record& record : page.records) {
    const store::Version* const version = state_in(record);
    if (version && version->value->bytes && (version->is_loaded() || version->side_rows.apart))
      (*children)[record.key.name][record.key.part] = whole_version(*version);
    if (const store::Version* const claim = epoch_in(record)) {
      (*epochs)[record.key.name] = *claim;
      highest = std::max(highest, claim->epoch);
    }
  }
  if (!may_be_reserved(highest))
    return then(context, error_answer(binary("an epoch is out of range")));

  const auto round = [=, this, clock = std::move(page.clock)](ProcessContext& in) {
    store::Clock known = taken_from(from);
    known.raise(records_.replica().clock());
    outrank(in, known, *epochs);
    settle(in, from, known, *children);
    note_taken(in, from, clock);
    return atom("ok");
  };
  const auto both_rounds = [=, this](ProcessContext& in, const Term& reserved) {
    if (!reserved.is_atom("ok")) return then(in, reserved);
    commit(in, round, sources, [=, this](ProcessContext& later, const Term& result) {
      if (result.is_atom("ok")) commit(later, round, sources, then);
      else then(later, result);
    });
  };
  if (epochs->empty()) return both_rounds(context, atom("ok"));
  store_.imports().reserve_epochs(context, first_epoch(view_of(highest) + kViewsOfYielding),
                                  answer_as_term(both_rounds));
}

Term ForeignStates::act(ProcessContext& context, DisplacedAction action,
                        const std::optional<ChildKey>& only, const store::Key& from) {
  const std::string prefix = stored_prefix(displaced_supervisor());
  const auto page = read_page(std::max(from, store::Key{prefix, {}}));
  if (!page) throw Error{page.error()};
  std::set<std::string> asides;
  for (const store::Record& record : page->records)
    if (record.key.name.starts_with(prefix)) asides.insert(record.key.name);
  std::vector<Term> found;
  for (const std::string& aside : asides) {
    const auto named = child_named(aside);
    const Parts theirs = parts_of(aside);
    if (!named || !named->id.is_tuple(3) || theirs.empty()) continue;
    const std::string name = stored_name({named->id[1], named->id[2]});
    if (only && stored_name(*only) != name) continue;
    const Result<Term> state = term_in(theirs.begin()->second);
    found.push_back(tuple(named->id[1], named->id[2], binary(state ? to_text(*state, 200) : "")));
    if (action == DisplacedAction::list) continue;

    // A swap takes one step, since the child may be running, and must lose no write.
    const store::Loads all = store::Loads::all_rows;
    const Parts own = action == DisplacedAction::swap ? parts_of(name, all) : Parts();
    if (action == DisplacedAction::swap) put(context, name, parts_of(aside, all), Fences::yes);
    put(context, aside, own, Fences::no);
  }
  const bool goes_on = !page->is_last && page->next.name.starts_with(prefix);
  return tuple(atom("ok"), Term::list(std::move(found)),
               goes_on ? binary(page->next.name) : atom("done"));
}

void ForeignStates::displaced(ProcessContext& context, DisplacedAction action,
                              const std::optional<ChildKey>& only, const std::string& cursor,
                              const Answer& then) {
  commit(
      context,
      [=, this](ProcessContext& in) {
        return act(in, action, only, {cursor, {}});
      },
      {}, then);
}

// Status asks often, so only the first page is looked at.
bool ForeignStates::has_displaced() const {
  const std::string prefix = stored_prefix(displaced_supervisor());
  for (const std::size_t count : {std::size_t{1}, kForeignPageRecords}) {
    auto heads = records_.replica().scan({prefix, {}}, count);
    if (!heads) return false;
    for (const store::RecordPtr& head : *heads) {
      if (!head->key.name.starts_with(prefix)) return false;
      if (has_state(*head)) return true;
    }
  }
  return false;
}

}  // namespace supervisorring
