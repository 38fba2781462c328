// OpenHandoffs: the handoffs of one supervisor that are under way, from and to this member.
//
// ChildHandoffs drives them, and the manager's other parts only read them.
#pragma once

#include <utility>

#include "placement/handoff/source.h"
#include "placement/handoff/target.h"

namespace supervisorring {

struct OpenHandoffs {
  OpenHandoffs(Term self, handoff::Number first);

  bool contains(const Term& id) const { return out.contains(id) || in.contains(id); }
  std::size_t size() const { return out.size() + in.size(); }
  // This member is still the holder of a child that is on its way out.
  bool hands_off(const Term& id) const { return out.contains(id) && out.holds(id); }

  handoff::Effects effects;
  handoff::Source out;
  handoff::Target in{effects};
};

}  // namespace supervisorring
