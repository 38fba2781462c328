#include "placement/manager/declarations.h"

#include <algorithm>
#include <span>

namespace supervisorring {

void Declarations::note_went(const Term& id, const Term& to, Instant now) {
  while (!went_.empty() && now - went_.begin()->second.at >= kWentJustNow)
    went_.erase(went_.begin());
  went_.erase(id);
  went_.try_emplace(id, now, to);
}

Term Declarations::went_to(const Term& id, Instant now) const {
  const auto went = went_.find(id);
  return went == went_.end() || now - went->second.at >= kWentJustNow ? Term() : went->second.to;
}

bool Declarations::holds(const Term& id, Instant now) const {
  const Term& self = parts_.members.self();
  if (parts_.open.out.contains(id))
    return parts_.open.out.holds(id) || parts_.open.out.target(id) == self;
  const auto view = parts_.children.view(id);
  if (!view) return parts_.starts.is_starting(id);
  // A child that was terminated a moment ago counts, since it is probably deleted next.
  return view->state != Supervisor::ChildState::down || is_cordoned_ || went_to(id, now) == self ||
         parts_.fallbacks.is_declined(id);
}

std::vector<Declarations::Held> Declarations::held_for_others(Instant now) const {
  std::vector<Held> held;
  if (parts_.holders.others().empty()) return held;
  const auto add = [&](const Term& id) {
    const auto* const item = parts_.children.seen(id);
    if (item == nullptr || !item->second.has_position() || parts_.members.nobody()) return;
    const Term owner = owner_on(*parts_.members.ring(), item->second);
    if (parts_.holders.others().contains(owner) && holds(id, now)) held.push_back({id, owner});
  };
  parts_.children.local()->for_each([&](const Supervisor::View& view) { add(view.spec.id); });
  for (const Term& id : parts_.open.out.ids()) add(id);
  for (const Term& id : parts_.starts.starting()) add(id);
  return held;
}

void Declarations::declare(const std::vector<Held>& held, Instant now) {
  parts_.holders.on_own_declaration();
  // The owner's list may not know of a deletion yet, and would start the child again.
  const std::vector<Term> deleted =
      parts_.names.deleted_since(now - kWentJustNow, kMaxIdsInAMessage);
  std::unordered_map<Term, std::vector<Term>> by_owner;
  for (const auto& [id, owner] : held)
    if (hold_for(id, owner)) by_owner[owner].push_back(id);
  for (const Term& node : parts_.holders.others()) {
    std::span<const Term> ids = by_owner[node];
    do {
      const auto part = ids.first(std::min(ids.size(), kMaxIdsInAMessage));
      ids = ids.subspan(part.size());
      parts_.effects.add(MgrSend{node, PeerHolds{parts_.effects.supervisor(),
                                                 parts_.holders.view(),
                                                 {part.begin(), part.end()},
                                                 ids.empty() ? deleted : std::vector<Term>(),
                                                 ids.empty()}});
    } while (!ids.empty());
  }
}

bool Declarations::hold_for(const Term& id, const Term& owner) {
  return declared_to_.try_emplace(id, owner).second;
}

void Declarations::handed_off(const Term& id, const Term& target, Instant now) {
  note_went(id, target, now);
  const auto declared = declared_to_.find(id);
  if (declared != declared_to_.end() && declared->second == target) declared_to_.erase(declared);
}

void Declarations::passed_on(const Term& id, const Term& fallback) {
  if (declared_to_.erase(id) > 0) passed_to_.insert_or_assign(id, fallback);
}

const Term* Declarations::passed_to(const Term& id) const {
  if (passed_to_.empty()) return nullptr;
  const auto passed = passed_to_.find(id);
  return passed == passed_to_.end() ? nullptr : &passed->second;
}

void Declarations::end_view() {
  declared_to_.clear();
  passed_to_.clear();
}

void Declarations::release_if_gone(const Term& id, Instant now) {
  const auto declared = declared_to_.find(id);
  // Only the outcome of a handoff tells whether its owner needs a release.
  if (declared == declared_to_.end() || parts_.open.out.contains(id) || holds(id, now)) return;
  parts_.effects.add(MgrSend{declared->second, PeerReleased{parts_.effects.supervisor(), id,
                                                            parts_.names.is_deleted(id)}});
  declared_to_.erase(declared);
}

std::optional<ViewNumber> Declarations::delegate(const Term& id, const Term& node) {
  const auto owner = parts_.children.owner_of(id, parts_.members);
  if (!parts_.holders.are_recorded() || !parts_.holders.are_known() || !owner ||
      *owner != parts_.members.self() || !parts_.holders.others().contains(node) ||
      parts_.holders.find(id) || parts_.children.view(id) || parts_.open.contains(id))
    return std::nullopt;
  parts_.holders.add(node, id);
  return parts_.holders.view();
}

void Declarations::delegation_declined(const Term& id, const Term& node, ViewNumber view) {
  if (view == parts_.holders.view()) parts_.holders.remove(node, id);
}

bool Declarations::accept_delegation(const Term& id, const Term& owner, ViewNumber view) {
  if (!parts_.holders.has_declared() || view != parts_.holders.view() ||
      !parts_.holders.others().contains(owner) || parts_.status.stands_down ||
      parts_.status.is_leaving || parts_.children.view(id) || parts_.open.contains(id))
    return false;
  return hold_for(id, owner);
}

}  // namespace supervisorring
