#include "placement/manager/holders.h"

#include <utility>

#include "cluster/crdt/mutation.h"

namespace supervisorring {

Holders::Holders(const MembersView& members, ChildEffects& effects) : asks_(members, effects) {}

void Holders::await_view() {
  mode_ = Mode::pending;
  declaration_ = Declaration::none;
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
  directory_.begin(ViewNumber::none, {});
}

bool Holders::are_known() const {
  return are_inferred() ||
         (has_declared() && (directory_.complete() || mutated(Mutation::start_unasked)));
}

bool Holders::take_completion() {
  return are_recorded() && are_known() && !std::exchange(was_complete_, true);
}

void Holders::on_declaration(const Term& node, const PeerHolds& holds) {
  directory_.declared(node, holds.view, holds.ids,
                      holds.last ? Directory::Part::last : Directory::Part::more);
}

}  // namespace supervisorring
