#include "placement/manager/known_children.h"

#include <algorithm>

namespace supervisorring {

namespace {
constexpr std::size_t kManyPoints = 20'000;  // of a ring: some 70 members
constexpr std::size_t kPointsAChild = 64;    // are looked at in the time in which one child is
}  // namespace

Term owner_on(const Ring& ring, const KnownChild& child) {
  if (waits(child, ring)) return {};
  Digest first{};  // of those at this position
  for (std::size_t i = 0; i < sizeof(child.position); ++i)
    first[i] = static_cast<unsigned char>(child.position >> (56 - 8 * i));
  return ring.owner(first);
}

std::optional<Term> current_owner(const MembersView& members, const KnownChild& child) {
  if (!child.has_position() || members.nobody()) return std::nullopt;
  return owner_on(*members.ring(), child);
}

KnownChildren::KnownChildren(Term self, ChildEffects& effects)
    : self_(std::move(self)), effects_(effects) {}

Result<Term> KnownChildren::owner_of(const Term& id, const MembersView& members) const {
  if (members.nobody()) return Error{"no member is up"};
  const auto key = key_of(id);
  if (!key) return Error{key.error()};
  const Term node = waits_for(id, *members.ring());
  if (node.is_atom()) return Error{"it waits for " + to_text(node)};
  return members.ring()->owner(*key);
}

Term KnownChildren::waits_for(const Term& id, const Ring& ring) const {
  const KnownChild* const child = find(id);
  return child && waits(*child, ring) ? child->node() : Term();
}

bool KnownChildren::has_failed_over(const Term& id) const {
  const KnownChild* const child = find(id);
  return child != nullptr && child->had_other_owner;
}

std::optional<Supervisor::View> KnownChildren::running(const Term& id) const {
  auto child = view(id);
  return child && child->state == Supervisor::ChildState::running ? child : std::nullopt;
}

bool KnownChildren::is_busy(const Term& id) const {
  const auto child = view(id);
  return child && child->state != Supervisor::ChildState::down;
}

KnownChild& KnownChildren::add(const SharedSpec& spec) {
  auto [it, fresh] = children_.try_emplace(spec->id);
  KnownChild& child = it->second;
  if (fresh) child.number = next_number_++;
  const bool pinned_anew =
      !fresh &&
      (child.node() != spec->node || child.waits_for_node() != (spec->node_down == NodeDown::wait));
  if (pinned_anew) unplace(it);
  if (fresh || pinned_anew) child.keep(spec);
  if (!child.has_position()) put_on_ring(it);
  if (fresh && !child.has_position())
    effects_.report(SupReport::Level::error, spec->id,
                    " has no owner: " + key_of(spec->id).error());
  if (pinned_anew && !spec->is_pinned()) effects_.add(MgrPinned{spec->id, std::nullopt});
  return child;
}

void KnownChildren::put_on_ring(Table::iterator it) {
  auto& [id, child] = *it;
  const auto key = key_of(id);
  child.anchor = !key ? Anchor::none : child.waits_for_node() ? Anchor::node : Anchor::ring;
  if (key) child.position = position_of(*key), places_.add(child.position, children_.number_of(it));
  const Term node = child.node();
  if (node.is_atom())
    effects_.add(MgrPinned{id, key ? std::optional(*key) : std::nullopt,
                           child.waits_for_node() ? node : Term()});
}

Result<Digest> KnownChildren::key_of(const Term& id, HashFormat format) const {
  const KnownChild* const child = find(id);
  return child_digest(effects_.supervisor(), id, format, child ? child->node() : Term());
}

std::unordered_map<Term, std::size_t> KnownChildren::owned() const {
  std::unordered_map<Term, std::size_t> counts;
  for (const auto& [id, child] : children_)
    if (child.owner && child.owner->is_atom()) ++counts[*child.owner];
  return counts;
}

std::vector<Term> KnownChildren::waiting() const {
  std::vector<Term> out;
  for (const auto& [id, child] : children_)
    if (child.wanted && child.is_owned_by(Term()))
      out.push_back(tuple(id, atom("undefined"), to_term(child.spec->type), child.spec->modules));
  return out;
}

void KnownChildren::unplace(Table::iterator it) {
  KnownChild& child = it->second;
  if (child.has_position()) places_.remove(child.position, children_.number_of(it));
  child.anchor = Anchor::none;
}

KnownChild* KnownChildren::find(const Term& id) {
  const auto it = children_.find(id);
  return it == children_.end() ? nullptr : &it->second;
}

KnownChildren::Table::iterator KnownChildren::forget(Table::iterator it) {
  if (it->second.node().is_atom()) effects_.add(MgrPinned{it->first, std::nullopt});
  unplace(it);
  return children_.erase(it);
}

void KnownChildren::set_format(HashFormat format) {
  if (format_ == format) return;
  format_ = format;
  for (auto& [id, child] : children_) child.anchor = Anchor::none;
  places_.clear();
  forget_owners();
}

void KnownChildren::forget_owners() {
  for (auto& [id, child] : children_) child.owner = nullptr;
  placed_by_.reset();
}

std::vector<KnownChildren::Item*> KnownChildren::to_place(const std::shared_ptr<const Ring>& ring,
                                                          bool ring_change,
                                                          const Retries& retries) {
  // To look at few children is less than to look at every point of the ring of a great cluster.
  const bool few =
      ring->point_count() > kManyPoints && ring->point_count() > kPointsAChild * children_.size();
  std::vector<Item*> items;
  if (!ring_change || !placed_by_ || few || !find_concerned(*ring, retries, items)) items = all();
  placed_by_ = ring;
  are_placed();
  return items;
}

std::vector<KnownChildren::Item*> KnownChildren::all() {
  if (local_)
    local_->for_each([&](const Supervisor::View& view) {
      if (!children_.contains(view.spec.id)) add(view.shared_spec);
    });
  std::vector<Item*> items;
  items.reserve(children_.size());
  for (auto it = children_.begin(); it != children_.end(); ++it) {
    if (!it->second.has_position()) put_on_ring(it);
    it->second.in_table = true;
    items.push_back(&*it);
  }
  return items;
}

// The ring of before and this one differ in some arcs. Besides the children in those, a ring change
// concerns the children that have ended or appeared here since, and those that wait for another
// try. False: too much has changed here to know which.
bool KnownChildren::find_concerned(const Ring& ring, const Retries& retries,
                                   std::vector<Item*>& out) {
  std::vector<Term> ids;
  if (!changed_since(ids)) return false;
  // all, before the first is looked at: they lie scattered in memory, and are on their way by then
  std::vector<Item*> in_arcs;
  for_each_changed_arc(*placed_by_, ring, [&](std::uint64_t first, std::uint64_t last) {
    places_.for_each(first, last, [&](std::uint32_t number) {
      Item& item = children_.by_number(number);
      __builtin_prefetch(&item.second);
      in_arcs.push_back(&item);
    });
  });
  for (Item* item : in_arcs) {
    KnownChild& child = item->second;
    const Term owner = owner_on(ring, child);
    if (child.is_owned_by(owner)) continue;
    const bool ours = owner == self_ || child.is_owned_by(self_);
    if (!ours && !child.in_table && !retries.find(item->first))
      child.owner = name(owner), child.turn = StartTurn::due;
    else out.push_back(item);
  }
  for (const Term& id : retries.ids()) ids.push_back(id);
  for (const Term& id : ids)
    if (Item* const item = seen(id)) out.push_back(item);
  std::ranges::sort(out, {}, [](const Item* item) { return item->second.number; });
  out.erase(std::ranges::unique(out).begin(), out.end());
  return true;
}

bool KnownChildren::changed_since(std::vector<Term>& ids) const {
  ids = look_again_;
  return !local_ || local_->recent_changes().since(placed_until_, ids);
}

bool KnownChildren::changes(const std::shared_ptr<const Ring>& ring, std::vector<Term>& ids) const {
  return are_placed_by(ring) && changed_since(ids);
}

void KnownChildren::are_placed() {
  look_again_.clear();
  if (local_) placed_until_ = local_->recent_changes().count();
}

KnownChildren::Item* KnownChildren::seen(const Term& id) {
  auto it = children_.find(id);
  if (it == children_.end()) {
    const auto there = view(id);
    if (!there) return nullptr;
    add(there->shared_spec);
    it = children_.find(id);
  }
  it->second.in_table = true;  // or it may be: until it is looked for
  return &*it;
}

void KnownChildren::look_again(const Term& id) {
  look_again_.push_back(id);
  if (look_again_.size() > kMaxRecentChanges) look_again_.clear(), placed_by_.reset();
}

// A child of ours that runs needs no look at the next change of the ring.
void KnownChildren::absorb_changes() {
  if (!local_ || !placed_by_ ||
      local_->recent_changes().count() - placed_until_ < kMaxRecentChanges / 2)
    return;
  std::vector<Term> changed;
  if (!local_->recent_changes().since(placed_until_, changed)) placed_by_.reset();
  placed_until_ = local_->recent_changes().count();
  for (const Term& id : changed) {
    KnownChild* const child = find(id);
    // What becomes of one that starts is another change
    if (child && child->wanted && child->is_owned_by(self_) && is_busy(id)) child->in_table = true;
    else look_again(id);
  }
}

BrokenInvariant KnownChildren::check_invariants() const {
  std::size_t positions = 0;
  for (const auto& [id, child] : children_) {
    if (!child.has_position()) continue;
    ++positions;
    if ((child.anchor == Anchor::node) != child.waits_for_node())
      return "a child waits for its node if its spec says so";
  }
  if (positions != places_.size()) return "the index has each child that has a position";
  return std::nullopt;
}

}  // namespace supervisorring
