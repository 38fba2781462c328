// LocalStatus: how this member stands in the ring. ChildManager writes it, and its parts read it.
#pragma once

#include <optional>

#include "supervisorring/time.h"

namespace supervisorring {

struct LocalStatus {
  bool is_settled = false;  // It has joined, and knows who owns the children.
  bool is_leaving = false;
  bool stands_down = false;  // It is in a minority, and runs no children.
  Instant leaving_since{};
  // The user's list of children is being read again, and nothing is decided by the last one.
  std::optional<Instant> awaits_list_until;
};

}  // namespace supervisorring
