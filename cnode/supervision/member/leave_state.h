// LeaveState: the time limit of a member's graceful leave, and its outcome.
//
// A member that is dead is taken out by `ringnode remove` instead. Under `quorum`, that command
// waits until the voters have changed, and warns if they have not within its timeout.
#pragma once

#include <cstdint>

#include "cluster/member/defaults.h"
#include "cluster/member/requests.h"
#include "supervisorring/time.h"

namespace supervisorring {

// Where the data of the embedded store is when this member has left.
enum class DataLeft : std::uint8_t {
  here,         // so its files have to stay
  with_others,  // a member that stays has all of it
  not_copied,   // the same as `here`, although members stay that were to copy it
};

struct LeaveState {
  Duration timeout = default_options().leave_timeout;
  std::size_t failed_handoffs = 0;  // of children that another member was to take
  DataLeft data_left = DataLeft::here;
};

}  // namespace supervisorring
