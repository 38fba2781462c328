#include "storage/specs/replicated_lists.h"

#include "otp/supervisor/start_attempt.h"

namespace supervisorring {

ReplicatedLists::ReplicatedLists(const RingView& ring, const MemberSettings& settings,
                                 const Peers& peers, CurrentView& views, const ChildTables& tables,
                                 FaultListener& fault_listener, const StoreCheck& check)
    : SharedMap(ring, settings, peers, views, check, "children", "the list of added children",
                default_options().list_copies),
      SpecStore(peers, tables, fault_listener) {}

Result<bool> ReplicatedLists::start(const std::vector<replica::Row>& rows, Disk* disk,
                                    std::uint64_t seed) {
  Result<bool> started = SharedMap::start(rows, disk, seed);
  for (const auto& [key, versions] : map().entries())
    if (key.is_tuple(3)) index_repeat(key);
  return started;
}

const Term* ReplicatedLists::spec_in(const replica::Versions& versions) const {
  for (const replica::Version& version : versions)
    if (!is_void(version.value)) return &version.value;
  return nullptr;
}

std::optional<Term> ReplicatedLists::spec_of(const Term& key) const {
  const replica::Versions versions = map().find(key);
  const Term* const spec = spec_in(versions);
  return spec ? std::optional(*spec) : std::nullopt;
}

void ReplicatedLists::visit_specs(const Visit& visit) const {
  for (const auto& [key, versions] : map().entries())
    if (const Term* const spec = spec_in(versions)) visit(key, *spec);
}

Term ReplicatedLists::record_at(std::size_t i) const {
  const auto [key, versions] = map().map().entries().at(i);
  if (!key.is_tuple(2) || !find(key[0], key[1])) return {};
  return tuple(atom("child"), key[0], key[1], with_attempt(*spec_in(versions), std::nullopt));
}

void ReplicatedLists::changed(ProcessContext& context, const Term& key) {
  if (key.is_tuple(3)) index_repeat(key);
  spec_changed(context, key.is_tuple(3) ? tuple(key[0], key[1]) : key);
}

// ---- repeated requests ----------------------------------------------------------------------

void ReplicatedLists::index_repeat(const Term& key) {
  Repeat repeat{key};
  for (const replica::Version& version : map().find(key))
    repeat.attempt = std::max(repeat.attempt, version.value.as_int64().value_or(0));
  if (repeat.attempt == 0) repeats_.erase(key[2]);
  else repeats_[key[2]] = std::move(repeat);
}

bool ReplicatedLists::is_void(const Term& spec) const {
  const auto attempt = repeats_.empty() ? std::nullopt : attempt_in(spec);
  if (!attempt) return false;
  const auto repeat = repeats_.find(attempt->request);
  return repeat != repeats_.end() && attempt->number < repeat->second.attempt;
}

// The first member of the view does it, and removes the void versions first.
void ReplicatedLists::forget_repeats(ProcessContext& context) {
  if (repeats_.empty()) return;
  const View* const view = views_.is_active() ? views_.view() : nullptr;
  const auto is_in_view = [view](const Term& node) { return view->find(node) != nullptr; };
  const bool all_know = view != nullptr && view->members.front().node == ring_.self() &&
                        std::ranges::all_of(ring_.nodes(), is_in_view);
  const Instant now = context.time().now;
  std::vector<Term> keys;
  for (auto& [request, repeat] : repeats_) {
    if (!all_know) repeat.all_know_since.reset();
    else if (!repeat.all_know_since) repeat.all_know_since = now;
    else if (now - *repeat.all_know_since >= kRememberRepeats) keys.push_back(repeat.key);
  }
  const auto ignore = [](ProcessContext&, const StoreResult&) {};
  for (const Term& key : keys) {
    const Term child = tuple(key[0], key[1]);
    std::vector<replica::Dot> voided;
    for (const replica::Version& version : map().find(child))
      if (is_void(version.value)) voided.push_back(version.dot);
    if (!voided.empty()) change(context, child, std::nullopt, ignore, &voided);
    change(context, key, std::nullopt, ignore);
  }
}

// ---- writing --------------------------------------------------------------------------------

// The record of a fault has to outlast this member's death, also if no other member gets it.
bool ReplicatedLists::needs_disk(const Term& key) const {
  return key.is_tagged(kFaultsKey, 2) && ring_.up().size() == 1;
}

void ReplicatedLists::write(ProcessContext& context, const Term& supervisor, const Term& id,
                            const std::optional<Term>& spec, Answer then) {
  if (spec && is_void(*spec)) return then(context, StoreError::superseded);
  const auto attempt = spec ? attempt_in(*spec) : std::nullopt;
  if (attempt && attempt->is_repeat() && !views_.has_older_members()) {
    // No member may see the earlier attempts void before it has this one.
    const auto voids = [=, this](ProcessContext& in, const StoreResult& result) {
      if (!result || is_void(*spec)) return then(in, result);
      change(in, tuple(supervisor, id, attempt->request), integer(attempt->number), then);
    };
    return void(change(context, tuple(supervisor, id), spec, voids));
  }
  if (change(context, tuple(supervisor, id), spec, then)) return;
  // The one member that is up may be another one, while this one is still joining. A member that
  // is down may have a spec that this one lost with its port program.
  const auto is_self = [this](const Term& node) { return node == ring_.self(); };
  const bool alone = std::ranges::all_of(ring_.up(), is_self) &&
                     std::ranges::all_of(ring_.nodes(), is_self) && ready();
  if (alone || is_static(supervisor, id)) return then(context, StoreResult::ok());
  unheard_.push_back({supervisor, id, context.time().now + kSharedChangeTimeout, std::move(then)});
}

void ReplicatedLists::retract(ProcessContext& context, const Term& supervisor, const Term& id,
                              Answer then) {
  const Term key = tuple(supervisor, id);
  std::vector<replica::Dot> own;
  for (const replica::Version& version : map().find(key))
    if (version.dot.life == map().life()) own.push_back(version.dot);
  if (own.empty()) return then(context, StoreResult::ok());
  change(context, key, std::nullopt, std::move(then), &own);
}

void ReplicatedLists::confirm(ProcessContext& context, const Term& supervisor, const Term& id,
                              Answer then) {
  const auto confirmed = [this, supervisor, id, then = std::move(then)](ProcessContext& in,
                                                                        const StoreResult& result) {
    then(in, keeps(supervisor, id) ? result : StoreError::not_replicated);
  };
  SharedMap::confirm(context, tuple(supervisor, id), tuple(supervisor, atom("$confirmed")),
                     confirmed);
}

// Their owner had them, so other members know them, and this one soon will.
void ReplicatedLists::settled(ProcessContext& context) {
  if (unheard_.empty()) return;
  std::vector<Unheard> known;
  std::erase_if(unheard_, [&](Unheard& child) {
    if (!keeps(child.supervisor, child.id)) return false;
    known.push_back(std::move(child));
    return true;
  });
  for (Unheard& child : known)
    write(context, child.supervisor, child.id, std::nullopt, std::move(child.then));
}

void ReplicatedLists::tick(ProcessContext& context) {
  SharedMap::tick(context);
  forget_repeats(context);
  while (!unheard_.empty() && unheard_.front().until <= context.time().now) {
    const auto then = std::move(unheard_.front().then);
    unheard_.erase(unheard_.begin());
    then(context, StoreError::not_replicated);
  }
}

}  // namespace supervisorring
