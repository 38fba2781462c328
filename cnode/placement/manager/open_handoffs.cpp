#include "placement/manager/open_handoffs.h"

namespace supervisorring {

OpenHandoffs::OpenHandoffs(Term self, handoff::Number first)
    : out(std::move(self), first, effects) {}

}  // namespace supervisorring
