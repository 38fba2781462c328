// Which versions of a child's saved state each instance on this member is based on.
#include <algorithm>

#include "cluster/checkpoints.h"
#include "cluster/shared_state.h"

namespace supervisorring {

namespace {

const Term kKeptLives = atom("checkpoint_lives");
constexpr std::size_t kMaxKeptLives = 64;

Term lineage_key(const ChildKey& child) {
  return tuple(atom("lineage"), child.supervisor, child.id);
}

Term kept_epoch_key(const ChildKey& child) {
  return tuple(atom("epoch"), child.supervisor, child.id);
}

// A lineage is {[{Key, [{Life, Number}]}]}. Returns nullopt if it does not name the key.
std::optional<Basis> basis_in(const Term& lineage, const Term& key) {
  if (!lineage.is_tuple(1) || !lineage[0].is_list()) return std::nullopt;
  for (const Term& part : lineage[0].elements()) {
    if (!part.is_tuple(2) || part[0] != key || !part[1].is_list()) continue;
    Basis basis;
    for (const Term& dot : part[1].elements())
      if (dot.is_tuple(2) && dot[0].is_int64() && dot[1].is_int64())
        basis.push_back({dot[0].to_int64(), dot[1].to_int64()});
    return basis;
  }
  return std::nullopt;
}

}  // namespace

Basis& Checkpoints::Holding::basis(const Term& key) {
  const auto found = std::ranges::find(bases, key, &std::pair<Term, Basis>::first);
  return found == bases.end() ? bases.emplace_back(key, Basis{}).second : found->second;
}

const Basis& Checkpoints::Holding::basis(const Term& key) const {
  static const Basis kNone;
  const auto found = std::ranges::find(bases, key, &std::pair<Term, Basis>::first);
  return found == bases.end() ? kNone : found->second;
}

void Checkpoints::Holding::merges(const Term& key, const replica::Version* version) {
  std::erase_if(merging, [&](const auto& each) { return each.first == key; });
  if (version) merging.emplace_back(key, version->dot);
}

Checkpoints::Holding& Checkpoints::holding(const ChildKey& child, Role role) {
  return (role == Role::candidate ? candidates_ : holders_)[key_of(child)];
}

const Checkpoints::Holding& Checkpoints::holder(const ChildKey& child) const {
  static const Holding kNone;
  const auto found = holders_.find(key_of(child));
  return found == holders_.end() ? kNone : found->second;
}

bool Checkpoints::runs_here(const ChildKey& child) const {
  const SupervisorState* const sup = all_.find(child.supervisor);
  const auto view = sup && sup->local ? sup->local->find(child.id) : std::nullopt;
  return view && view->state != Supervisor::ChildState::down;
}

void Checkpoints::begin(const ChildKey& child, Role role, bool shadow) {
  if (states() == 0 && holders_.empty() && candidates_.empty()) return;
  Holding fresh;
  fresh.shadow = shadow;
  for (const Term& key : keys_of(child)) {
    const replica::Versions versions = map().find(key);
    fresh.basis(key) = basis_of_new(versions, holder(child).basis(key), consistency());
    if (shadow)
      holding(child, Role::holder).merges(key, diverged_from(versions, holder(child).basis(key)));
  }
  if (fresh.bases.empty()) end(child, role);
  else holding(child, role) = std::move(fresh);
  if (role == Role::holder) keep_lineage(child);
}

void Checkpoints::end(const ChildKey& child, Role role) {
  auto& holdings = role == Role::candidate ? candidates_ : holders_;
  if (!holdings.empty()) holdings.erase(key_of(child));
  if (role != Role::holder || all_.host->kind() != MemberKind::beam) return;
  all_.host->unkeep(lineage_key(child));
  all_.host->unkeep(kept_epoch_key(child));
}

// The next port program finds an instance's epoch, and its basis in two parts: what the instance
// has read or merged, and the lives of the map in which this member has written. So a save keeps
// nothing more.
void Checkpoints::keep_lineage(const ChildKey& child) {
  if (all_.host->kind() != MemberKind::beam) return;
  const Term lineage = states_of(child.supervisor)->lineage(child.id);
  if (lineage.is_nil()) all_.host->unkeep(lineage_key(child));
  else all_.host->keep(lineage_key(child), lineage);
  const Epoch epoch = holder(child).epoch;
  if (epoch == Epoch::none) all_.host->unkeep(kept_epoch_key(child));
  else all_.host->keep(kept_epoch_key(child), to_term(epoch));
}

void Checkpoints::keep_life() {
  if (all_.host->kind() != MemberKind::beam) return;
  std::vector<Term> lives{integer(map().life())};
  if (const Term* const kept = all_.host->kept(kKeptLives)) {
    if ((*kept)[0] == lives.front()) return;
    lives.insert(lives.end(), kept->elements().begin(), kept->elements().end());
  }
  if (lives.size() > kMaxKeptLives) lives.pop_back();
  all_.host->keep(kKeptLives, Term::list(std::move(lives)));
}

// The instances beside a BEAM outlive the port program, which has forgotten what they have read.
void Checkpoints::inherit() {
  if (std::exchange(inherited_, true)) return;
  std::vector<ChildKey> children;
  for (const auto& [key, versions] : map().entries())
    if ((key.is_tuple(2) || key.is_tuple(3)) && runs_here({key[0], key[1]}))
      children.push_back({key[0], key[1]});
  std::vector<std::pair<ChildKey, Term>> epochs;
  for (const auto& [name, sup] : all_.supervisors)
    for (const auto& [id, epoch] : all_.host->kept_for("epoch", sup->name))
      epochs.emplace_back(ChildKey{sup->name, id}, epoch);
  const auto kept = [this](const Term& key) {
    const Term* const value = all_.host->kept(key);
    return value ? *value : Term();
  };
  const Term lives = kept(kKeptLives);
  for (const ChildKey& child : children) {
    const Term lineage = kept(lineage_key(child));
    const Claimant claimant = holder(child).claimant;
    begin(child, Role::holder);
    if (claimant != Claimant::none) holding(child, Role::holder).claimant = claimant;
    // Under `keep_all` the latest version may be that of an instance on another member.
    if (all_.host->kind() == MemberKind::beam && consistency() == Consistency::branching) {
      for (const Term& key : keys_of(child)) {
        Basis basis = basis_in(lineage, key).value_or(Basis{});
        for (const replica::Version& version : map().find(key))
          if (std::ranges::count(basis, version.dot) == 0 &&
              (read_saved(version).state.is_nil() ||
               std::ranges::count(lives.elements(), integer(version.dot.life)) > 0))
            basis.push_back(version.dot);
        holding(child, Role::holder).basis(key) = std::move(basis);
      }
      keep_lineage(child);
    }
  }
  for (const auto& [child, epoch] : epochs) {
    holding(child, Role::holder).epoch = Epoch{epoch.as_int64().value_or(0)};
    keep_lineage(child);
  }
}

void Checkpoints::adopt(ProcessContext& context, const ChildKey& child, const Term& lineage,
                        const Term& /*claim*/) {
  if (states() == 0 && holders_.empty() && candidates_.empty()) return;
  Holding adopted = std::move(holding(child, Role::candidate));
  end(child, Role::candidate);
  for (const Term& key : keys_of(child)) {
    if (key == epoch_key(child)) continue;
    Basis& basis = adopted.basis(key);
    const bool older = consistency() == Consistency::older;
    if (auto given = basis_in(lineage, key); given && !older) basis = *std::move(given);
    else if (older || basis.empty()) basis = basis_of_new(map().find(key), basis, consistency());
  }
  const auto unwritten = std::exchange(adopted.unwritten, {});
  if (adopted.bases.empty() && adopted.claimant == Claimant::none) end(child, Role::holder);
  else holding(child, Role::holder) = std::move(adopted);
  keep_lineage(child);
  for (const auto& [key, state] : unwritten)
    save(context, child, Role::holder, key.is_tuple(3) ? key[2] : Term(), state,
         [](ProcessContext&, const Term&) {});
}

void Checkpoints::absorb(const ChildKey& child, const Term& lineage) {
  for (const Term& key : keys_of(child)) {
    Basis& basis = holding(child, Role::holder).basis(key);
    if (consistency() != Consistency::branching)
      basis = basis_of_new(map().find(key), basis, consistency());
    else if (const auto merged = basis_in(lineage, key))
      basis.insert(basis.end(), merged->begin(), merged->end());
  }
  keep_lineage(child);
}

void Checkpoints::discard(ProcessContext& context, const ChildKey& child, const Term& lineage) {
  if (lineage.is_nil() || consistency() != Consistency::branching) return;
  for (const Term& key : keys_of(child))
    if (const auto lost = basis_in(lineage, key); lost && diverged_from(map().find(key), *lost))
      change(
          context, key, std::nullopt, [](ProcessContext&, const Term&) {}, &*lost);
}

Result<Term> Checkpoints::diverged_state(const ChildKey& child) {
  const Term key = key_of(child);
  const replica::Versions versions = map().find(key);
  const replica::Version* const version = diverged_from(versions, holder(child).basis(key));
  holding(child, Role::holder).merges(key, version);
  const Result<Saved> saved = load(version);
  return saved ? Result<Term>(saved->state) : Error{saved.error()};
}

class Checkpoints::OfSupervisor final : public SavedStates {
 public:
  OfSupervisor(Checkpoints& store, Term supervisor)
      : store_(store), supervisor_(std::move(supervisor)) {}

  bool has(const Term& id) const override { return !state_keys(id).empty(); }

  bool has_state(const Term& id) const override {
    return std::ranges::any_of(state_keys(id),
                               [this](const Term& key) { return store_.has_state(key); });
  }

  // The worst of all parts counts. Older members do not keep what tells it.
  Standing standing(const Term& id) const override {
    const Consistency how = store_.consistency();
    Standing worst = Standing::unsaved;
    if (how == Consistency::older || !store_.inherited_) return worst;
    for (const Term& key : state_keys(id)) {
      const Standing part = standing_of(store_.map().find(key), holder(id).basis(key), how);
      if (part == Standing::stale) return part;
      worst = std::max(worst, part);
    }
    return worst;
  }

  bool has_branches(const Term& id) const override {
    if (store_.consistency() != Consistency::branching) return false;
    return std::ranges::any_of(state_keys(id), [this](const Term& key) {
      const replica::Versions versions = store_.map().find(key);
      return diverged_from(versions, basis_of_new(versions, {}, Consistency::branching)) != nullptr;
    });
  }

  bool is_outranked(const Term& id) const override {
    if (store_.holders_.empty()) return false;
    const Epoch own = holder(id).epoch;
    return own != Epoch::none &&
           highest_epoch(store_.map().find(epoch_key({supervisor_, id}))) > own;
  }

  Revision revision(const Term& id) const override {
    return Revision{store_.holders_.empty() ? 0 : holder(id).writes};
  }

  Term lineage(const Term& id) const override {
    std::vector<Term> parts;
    for (const Term& key : state_keys(id)) {
      std::vector<Term> dots;
      for (const replica::Dot& dot : holder(id).basis(key))
        dots.push_back(tuple(integer(dot.life), integer(dot.number)));
      parts.push_back(tuple(key, Term::list(std::move(dots))));
    }
    return parts.empty() ? Term() : tuple(Term::list(std::move(parts)));
  }

  std::vector<Term> take_contested() override {
    std::vector<Term> ids;
    for (const auto& [id, nothing] : store_.contested_[supervisor_]) ids.push_back(id);
    store_.contested_.erase(supervisor_);
    return ids;
  }

  // Only the versions that were read count. Their writer may have saved again since.
  void settle(const Term& id) override {
    Holding& own = store_.holding({supervisor_, id}, Role::holder);
    if (own.merging.empty())
      for (const Term& key : state_keys(id))
        own.merges(key, diverged_from(store_.map().find(key), own.basis(key)));
    for (const auto& [key, dot] : std::exchange(own.merging, {})) own.basis(key).push_back(dot);
    store_.keep_lineage({supervisor_, id});
  }

 private:
  const Holding& holder(const Term& id) const { return store_.holder({supervisor_, id}); }

  std::vector<Term> state_keys(const Term& id) const {
    if (store_.states() == 0) return {};
    std::vector<Term> keys = store_.keys_of({supervisor_, id});
    std::erase_if(keys, [](const Term& key) { return key.is_tuple(3) && !key[2].is_atom(); });
    return keys;
  }

  Checkpoints& store_;
  const Term supervisor_;
};

std::unique_ptr<SavedStates> Checkpoints::states_of(const Term& supervisor) {
  return std::make_unique<OfSupervisor>(*this, supervisor);
}

}  // namespace supervisorring
