// Service during a fault: which members have to be ready, as the injected faults alone imply it.
#pragma once

#include <optional>
#include <set>
#include <string>
#include <vector>

#include "cluster/views/view.h"
#include "otp/util/shared_function.h"
#include "supervisorring/time.h"

namespace supervisorring::sim {

// A quorum serves so long after a fault or an operation, and all members so long after a repair.
inline constexpr Duration kServesWithin = std::chrono::seconds(15);
inline constexpr Duration kReturnsWithin = std::chrono::seconds(10);

using Names = std::set<std::string>;

struct LastingFault {
  Voters voters;
  std::vector<std::string> sound;  // These members run, and their disks work.
  Names current;                   // These have been ready, and have not restarted since.
  bool has_bad_disk;  // The sound members then have to be more than half of the voters.
  SharedFunction<bool(const std::string&, const std::string&)> are_linked;
};

// A quorum has to be ready if one is sound, fully connected, and has a member that is current.
std::optional<std::string> check_service(const LastingFault&, const Names& ready);

}  // namespace supervisorring::sim
