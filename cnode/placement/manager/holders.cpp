#include "placement/manager/holders.h"

#include <algorithm>
#include <span>
#include <unordered_map>

#include "cluster/crdt/mutation.h"

namespace supervisorring {

void Holders::await_view() {
  mode_ = Mode::pending;
  declaration_ = Declaration::none;
  declared_to_.clear();
}

void Holders::begin_view(ViewNumber view, NodeSet others) {
  mode_ = Mode::recorded;
  others_ = others;
  directory_.begin(view, std::move(others));
  declaration_ = Declaration::due;
  was_complete_ = false;
}

void Holders::infer() {
  mode_ = Mode::inferred;
  declaration_ = Declaration::none;
  declared_to_.clear();
  directory_.begin(ViewNumber::none, {});
}

bool Holders::are_known() const {
  return are_inferred() ||
         (has_declared() && (directory_.complete() || mutated(Mutation::start_unasked)));
}

bool Holders::take_completion() {
  return are_recorded() && are_known() && !std::exchange(was_complete_, true);
}

void Holders::declare(const std::vector<Held>& held, const std::vector<Term>& deleted) {
  declaration_ = Declaration::sent;
  std::unordered_map<Term, std::vector<Term>> by_owner;
  for (const auto& [id, owner] : held)
    if (hold_for(id, owner)) by_owner[owner].push_back(id);
  for (const Term& node : others_) {
    std::span<const Term> ids = by_owner[node];
    do {
      const auto part = ids.first(std::min(ids.size(), kMaxIdsInAMessage));
      ids = ids.subspan(part.size());
      effects_.add(MgrSend{node, PeerHolds{effects_.supervisor(),
                                           view(),
                                           {part.begin(), part.end()},
                                           ids.empty() ? deleted : std::vector<Term>(),
                                           ids.empty()}});
    } while (!ids.empty());
  }
}

bool Holders::hold_for(const Term& id, const Term& owner) {
  return declared_to_.try_emplace(id, owner).second;
}

void Holders::handed_off(const Term& id, const Term& target) {
  const auto declared = declared_to_.find(id);
  if (declared != declared_to_.end() && declared->second == target) declared_to_.erase(declared);
}

void Holders::release(const Term& id, bool is_deleted) {
  const auto declared = declared_to_.find(id);
  effects_.add(MgrSend{declared->second, PeerReleased{effects_.supervisor(), id, is_deleted}});
  declared_to_.erase(declared);
}

void Holders::on_declaration(const Term& node, const PeerHolds& holds) {
  directory_.declared(node, holds.view, holds.ids,
                      holds.last ? Directory::Part::last : Directory::Part::more);
}

}  // namespace supervisorring
