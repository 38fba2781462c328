// LocalStatus: how this member stands in the ring. ChildManager writes it, and its parts read it.
#pragma once

#include "supervisorring/time.h"

namespace supervisorring {

struct LocalStatus {
  bool is_settled = false;  // It has joined, and knows who owns the children.
  bool is_leaving = false;
  bool stands_down = false;  // It is in a minority, and runs no children.
  Instant leaving_since{};
};

}  // namespace supervisorring
