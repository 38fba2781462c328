#include "placement/manager/child_effects.h"

namespace supervisorring {

void ChildEffects::add(MgrEffect effect) { list_.push_back(std::move(effect)); }

void ChildEffects::report(SupReport::Level level, const Term& id, const std::string& what) {
  add(MgrReport{level, "child " + to_text(id, 200) + " of " + to_text(supervisor_, 100) + what});
}

std::vector<MgrEffect> ChildEffects::take() { return std::exchange(list_, {}); }

}  // namespace supervisorring
