#include "cluster/checkpoints.h"

#include <algorithm>

#include "cluster/shared_state.h"
#include "term/answer.h"

namespace supervisorring {

Term Checkpoints::key_of(const ChildKey& child, const Term& part) {
  return part.is_nil() ? tuple(child.supervisor, child.id)
                       : tuple(child.supervisor, child.id, part);
}

std::vector<Term> Checkpoints::keys_of(const ChildKey& child) const {
  const Term whole = key_of(child);
  std::vector<Term> keys;
  if (const auto parts = parts_.find(whole); parts != parts_.end())
    for (const auto& [key, nothing] : parts->second) keys.push_back(key);
  if (!map().find(whole).empty()) keys.push_back(whole);
  return keys;
}

bool Checkpoints::has(const ChildKey& child) const {
  return states() > 0 && !keys_of(child).empty();
}

Consistency Checkpoints::consistency() const {
  const View* const view = all_.views.view();
  if (!view) return Consistency::older;
  return view->voters.exist() ? Consistency::fenced : Consistency::branching;
}

Result<bool> Checkpoints::start(const std::vector<replica::Row>& rows, Disk* disk,
                                std::uint64_t seed) {
  if (disk != nullptr) set_large_values(this);
  auto started = SharedMap::start(rows, disk, seed);
  for (const auto& [key, versions] : map().entries()) index(key, versions);
  return started;
}

Result<Saved> Checkpoints::load(const replica::Version* version) const {
  if (version == nullptr) return Saved{};
  const Result<Term> value = map().value_of(*version);
  if (!value) return Error{value.error()};
  const Saved saved = read_saved({version->dot, *value});
  if (saved.state.is_tuple(2)) return Error{"a state is missing on this member"};
  return saved;
}

void Checkpoints::index(const Term& key, const replica::Versions& versions) {
  highest_ = std::max(highest_, highest_epoch(versions));
  if (!key.is_tuple(3)) return;
  const Term whole = key_of({key[0], key[1]});
  if (!versions.empty()) {
    parts_[whole].try_emplace(key);
  } else if (const auto parts = parts_.find(whole); parts != parts_.end()) {
    parts->second.erase(key);
    if (parts->second.empty()) parts_.erase(parts);
  }
}

void Checkpoints::changed(ProcessContext&, const Term& key) {
  if (!key.is_tuple(2) && !key.is_tuple(3)) return;
  const ChildKey child{key[0], key[1]};
  const replica::Versions versions = map().find(key);
  index(key, versions);
  if (versions.empty() && key == epoch_key(child)) of_removed_ = highest_;
  if (versions.empty() || !runs_here(child)) return;
  const Basis& basis = holder(child).basis(key);
  if (versions.size() > 1 || std::ranges::count(basis, versions.front().dot) == 0)
    contested_[child.supervisor].try_emplace(child.id);
}

void Checkpoints::lost(ProcessContext& context, const Term& key) {
  if (key.is_tuple(2) || key.is_tuple(3))
    all_.dropped.report(context, *all_.host, {key[0], key[1]},
                        "its checkpoint cannot be read from the disk");
}

// ---- who may ask, and when -------------------------------------------------------------------

bool Checkpoints::is_available() const {
  return all_.views.has_older_members() ? ready() : all_.views.is_active();
}

// Without `patience` it waits for as long as this member may get a view.
void Checkpoints::when_available(ProcessContext& context, const ChildKey& child, Role role,
                                 std::optional<Duration> patience, Answer then,
                                 std::function<void(ProcessContext&, const Answer&)> run) {
  if (const Term why = store_refusal(all_, child, role); !why.is_nil())
    return then(context, error_answer(why));
  if (waiting_.empty() && is_available()) return inherit(), run(context, then);
  const auto later = [this, child, role, then, run = std::move(run)](ProcessContext& in) {
    const Term why = store_refusal(all_, child, role);
    if (why.is_nil()) run(in, then);
    else then(in, error_answer(why));
  };
  // Beside older members, one that stays silent is waited for only so long.
  if (all_.views.has_older_members()) return when_ready(context, later);
  waiting_.push_back(
      {patience ? std::optional(context.time().now + *patience) : std::nullopt, later, then});
}

void Checkpoints::settled(ProcessContext& context) {
  if ((inherited_ && waiting_.empty()) || !is_available()) return;
  inherit();
  for (const Waiting& waiting : std::exchange(waiting_, {})) waiting.run(context);
}

void Checkpoints::fence(ProcessContext& context) {
  SharedMap::fence(context);
  for (const Waiting& waiting : std::exchange(waiting_, {}))
    waiting.refuse(context, error_answer(atom("superseded")));
}

void Checkpoints::sweep(ProcessContext& context) {
  SharedMap::sweep(context);
  for (const ProcessWork& claim : std::exchange(again_, {})) claim(context);
  for (Waiting& waiting : std::exchange(waiting_, {})) {
    if (all_.ring.minority() || (waiting.until && *waiting.until <= context.time().now))
      waiting.refuse(context, error_answer(atom("no_quorum")));
    else waiting_.push_back(std::move(waiting));
  }
}

// ---- claims ----------------------------------------------------------------------------------

void Checkpoints::look(ProcessContext& context, const ChildKey& child, Role role, Answer then) {
  when_available(context, child, role, std::nullopt, excusing(all_, child, role, std::move(then)),
                 [=, this](ProcessContext& in, const Answer& answer) {
                   answer(in, ok_answer(Term::boolean(has(child))));
                 });
}

void Checkpoints::restore(ProcessContext& context, const ChildKey& child, Role role,
                          const Term& part, Answer then) {
  when_available(context, child, role, std::nullopt, excusing(all_, child, role, std::move(then)),
                 [=, this](ProcessContext& in, const Answer& answer) {
                   restore_now(in, child, role, part, answer);
                 });
}

void Checkpoints::restore_now(ProcessContext& context, const ChildKey& child, Role role,
                              const Term& part, const Answer& then) {
  const Term key = key_of(child, part);
  const replica::Versions versions = map().find(key);
  Holding& own = holding(child, role);
  const Basis preferred = holder(child).basis(key);
  const replica::Version* version = own.shadow ? diverged_from(versions, preferred) : nullptr;
  if (version) holding(child, Role::holder).merges(key, version);
  if (!version) version = to_restore(versions, preferred, consistency());
  const Result<Saved> loaded = load(version);
  if (!loaded) return then(context, error_answer(Term::binary(loaded.error())));
  const Saved& saved = *loaded;
  own.basis(key) = basis_of_new(versions, preferred, consistency());
  if (role == Role::holder) keep_lineage(child);
  // Parts that are read later, or never, need the same protection as this one. Changes are
  // acknowledged in their order, so the claim below waits for these too.
  if (role == Role::holder && consistency() == Consistency::fenced)
    for (const Term& other : keys_of(child)) {
      const replica::Versions theirs = map().find(other);
      if (other == key || other == epoch_key(child) ||
          highest_epoch(theirs) >= first_epoch(all_.views.view()->number))
        continue;
      const Result<Saved> state = load(to_restore(theirs, {}, Consistency::fenced));
      if (!state) return then(context, error_answer(Term::binary(state.error())));
      claim(
          context, child, role, other, *state, [](auto&, Epoch) {}, [](auto&) {});
    }
  // The claim copies the state, so that a late write of a fenced instance does not replace it.
  if (role == Role::holder && consistency() != Consistency::branching)
    return claim(
        context, child, role, key, saved,
        [then, saved](ProcessContext& in, Epoch) { then(in, ok_answer(saved.state)); },
        [=, this](ProcessContext& in) {
          // A claim for a start that was given up meanwhile would fence the holder elsewhere.
          if (runs_here(child)) restore(in, child, role, part, then);
          else then(in, error_answer(atom("superseded")));
        });
  SupervisorState* const sup = all_.find(child.supervisor);
  if (role == Role::holder && sup && versions.size() > 1) sup->diverged.push_back(child.id);
  then(context, ok_answer(saved.state));
}

void Checkpoints::claim_epoch(ProcessContext& context, const ChildKey& child, Role role,
                              Answer then) {
  // A shadow only lends its state to the holder, and must not outrank it.
  const auto candidate =
      role == Role::candidate ? candidates_.find(key_of(child)) : candidates_.end();
  if (candidate != candidates_.end() && candidate->second.shadow &&
      holder(child).epoch != Epoch::none)
    return then(context, ok_answer(to_term(holder(child).epoch)));
  if (role == Role::retired) return then(context, error_answer(store_refusal(all_, child, role)));
  Claimant& claimant = holding(child, role).claimant;
  while (claimant == Claimant::none) claimant = Claimant{++claimants_};
  // A refusal excuses the instance that has asked, and not its successor.
  const auto answer = [=, this, then = std::move(then)](ProcessContext& in, const Term& result) {
    excusing(all_, child, role_of(child, claimant), then)(in, result);
  };
  claim_epoch_of(context, child, claimant, answer);
}

Role Checkpoints::role_of(const ChildKey& child, Claimant claimant) const {
  if (holder(child).claimant == claimant) return Role::holder;
  const auto candidate = candidates_.find(key_of(child));
  const bool is_candidate =
      candidate != candidates_.end() && candidate->second.claimant == claimant;
  return is_candidate ? Role::candidate : Role::retired;
}

// While its request waits or is repeated, an instance may become the holder, or end. An epoch that
// is claimed after its end would outrank its successor.
void Checkpoints::claim_epoch_of(ProcessContext& context, const ChildKey& child, Claimant claimant,
                                 Answer then) {
  when_available(
      context, child, role_of(child, claimant), std::nullopt, std::move(then),
      [=, this](ProcessContext& in, const Answer& answer) {
        const Role role = role_of(child, claimant);
        if (role == Role::retired) return answer(in, error_answer(atom("superseded")));
        claim(
            in, child, role, epoch_key(child), {},
            [answer](ProcessContext& own, Epoch epoch) { answer(own, ok_answer(to_term(epoch))); },
            [=, this](ProcessContext& own) { claim_epoch_of(own, child, claimant, answer); });
      });
}

void Checkpoints::claim(ProcessContext& context, const ChildKey& child, Role role, const Term& key,
                        Saved saved, std::function<void(ProcessContext&, Epoch)> claimed,
                        ProcessWork again) {
  const replica::Versions versions = map().find(key);
  const bool counts_epochs = key == epoch_key(child);
  saved.epoch = next(versions.empty() && counts_epochs ? of_removed_ : highest_epoch(versions));
  if (const View* const view = all_.views.view()) {
    saved.epoch = std::max(saved.epoch, first_epoch(view->number));
    if (view_of(saved.epoch) > view->number) {
      highest_ = std::max(highest_, saved.epoch);
      all_.views.renew(context);
      return again_.push_back(std::move(again));
    }
  }
  Holding& own = holding(child, role);
  keep_life();
  own.basis(key) = {map().next_dot()};
  if (counts_epochs) own.epoch = saved.epoch;
  if (counts_epochs && role == Role::holder) keep_lineage(child);
  // Two that claim at the same time can take the same epoch. Both try again, a moment later.
  change(context, key, to_term(saved), [=, this](ProcessContext& in, const Term& result) {
    const auto rivals = std::ranges::count_if(
        map().find(key),
        [&](const replica::Version& version) { return read_saved(version).epoch == saved.epoch; });
    if (result.is_atom("ok") && rivals <= 1) claimed(in, saved.epoch);
    else again_.push_back(again);
  });
}

// ---- writes ----------------------------------------------------------------------------------

void Checkpoints::save(ProcessContext& context, const ChildKey& child, Role role, const Term& part,
                       Term state, Answer then) {
  const Term key = key_of(child, part);
  if (role == Role::candidate) {
    auto& unwritten = holding(child, role).unwritten;
    std::erase_if(unwritten, [&](const auto& each) { return each.first == key; });
    unwritten.emplace_back(key, std::move(state));
    return then(context, atom("ok"));
  }
  when_available(
      context, child, role, kSharedChangeTimeout, excusing(all_, child, role, std::move(then)),
      [this, child, key, state = std::move(state)](ProcessContext& in, const Answer& answer) {
        write(in, child, key, state, answer);
      });
}

void Checkpoints::write(ProcessContext& context, const ChildKey& child, const Term& key, Term state,
                        const Answer& then) {
  const Consistency how = consistency();
  const replica::Versions versions = map().find(key);
  Holding& own = holding(child, Role::holder);
  Basis& basis = own.basis(key);
  if (how != Consistency::branching && standing_of(versions, basis, how) == Standing::stale)
    return then(context, error_answer(atom("superseded")));

  Epoch epoch = highest_epoch(versions);
  if (how != Consistency::older) epoch = std::max(epoch, first_epoch(all_.views.view()->number));
  else if (own.writes == 0 || epoch == Epoch::none) epoch = next(epoch);
  ++own.writes;
  keep_life();
  const Basis replaced = std::exchange(basis, {map().next_dot()});
  const auto written = [=, this](ProcessContext& in, const Term& result) {
    if (result.is_tagged("error", 2) && result[1].is_binary())
      holding(child, Role::holder).basis(key) = replaced;
    // An older member tells of a newer epoch before it acknowledges the write.
    const bool superseded =
        how == Consistency::older && result.is_atom("ok") && highest_epoch(map().find(key)) > epoch;
    then(in, superseded ? error_answer(atom("superseded")) : result);
  };
  change(context, key, to_term(Saved{epoch, next_number(versions, epoch), tuple(std::move(state))}),
         written, how == Consistency::branching ? &replaced : nullptr);
}

// Of states that have diverged, a backup has the one from which a new instance would start.
Result<Term> Checkpoints::record_at(std::size_t i) const {
  const auto [key, versions] = map().map().entries().at(i);
  const Result<Saved> saved = load(to_restore(versions, {}, consistency()));
  if (!saved) return Error{saved.error()};
  return saved->state.is_nil() ? Term() : tuple(atom("state"), key, saved->state[0]);
}

void Checkpoints::import(ProcessContext& context, const Term& key, const Term& state, Answer then) {
  const replica::Versions versions = map().find(key);
  const Epoch epoch = std::max(highest_epoch(versions), first_epoch(all_.views.view()->number));
  change(context, key, to_term(Saved{epoch, next_number(versions, epoch), tuple(state)}),
         std::move(then));
}

std::unordered_set<Term> Checkpoints::ids_of(const Term& supervisor) const {
  std::unordered_set<Term> ids;
  for (const auto& [key, versions] : map().entries())
    if ((key.is_tuple(2) || key.is_tuple(3)) && key[0] == supervisor) ids.insert(key[1]);
  return ids;
}

// The entries are read from the last to the first, since the last one replaces one that is erased.
// The cursor is {Life, Left}, and holds for one life of this member's map.
void Checkpoints::list_ids(ProcessContext& context, const Term& supervisor, const Term& cursor,
                           Answer then) {
  constexpr std::size_t kPage = 2'000;
  if (!is_available()) return then(context, error_answer(atom("no_quorum")));
  std::size_t left = states();
  if (!cursor.is_atom("start")) {
    if (!cursor.is_tuple(2) || cursor[0] != integer(life()))
      return then(context, error_answer(atom("member_restarted")));
    left = std::min(left, static_cast<std::size_t>(cursor[1].as_int64().value_or(0)));
  }
  std::vector<Term> ids;
  for (std::size_t looked = 0; left > 0 && looked < kPage; ++looked) {
    const auto [key, versions] = map().map().entries().at(--left);
    if (key.is_tuple(2) && key[0] == supervisor && diverged_from(versions, {}) != nullptr)
      ids.push_back(key[1]);
  }
  then(context,
       tuple(atom("ok"), Term::list(std::move(ids)),
             left == 0 ? atom("done") : tuple(integer(life()), Term::unsigned_integer(left))));
}

void Checkpoints::remove(ProcessContext& context, const ChildKey& child, Answer then) {
  end(child, Role::holder);
  const std::vector<Term> keys = keys_of(child);
  if (keys.empty()) return then(context, atom("ok"));
  const auto removed = [then = std::move(then), left = std::make_shared<std::size_t>(keys.size())](
                           ProcessContext& in, const Term&) {
    if (--*left == 0) then(in, atom("ok"));
  };
  for (const Term& key : keys) change(context, key, std::nullopt, removed);
}

}  // namespace supervisorring
