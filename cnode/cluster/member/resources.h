// What a node can run out of.
#pragma once

#include <algorithm>
#include <cstdint>
#include <string>
#include <vector>

#include "otp/util/shared_function.h"

namespace supervisorring {

// A limit of 0 means that the node has no such resource, or does not know.
struct ResourceUsage {
  std::uint64_t used = 0, limit = 0;

  std::uint64_t left() const { return limit - std::min(used, limit); }
  double share() const {
    return limit == 0 ? 0 : static_cast<double>(used) / static_cast<double>(limit);
  }
};

// From this share on, health warns, and a member passivates servers for their memory.
inline constexpr double kLowResourceShare = 0.8;

// A BEAM and its port program have limits of their own, and either may be reached first.
inline ResourceUsage fuller_of(ResourceUsage a, ResourceUsage b) {
  return a.limit == 0 || b.share() > a.share() ? b : a;
}

// The BEAM beside a port program reports this.
struct VmResources {
  ResourceUsage processes, atoms, ports;
  bool is_booting = false;  // It is a release that has not started all its applications.
};

struct SystemResources {
  ResourceUsage descriptors;
  ResourceUsage disk_bytes;                  // of the file system that has the data directory
  ResourceUsage memory_bytes = {};           // of the container, or else of the machine
  std::vector<std::string> superseded = {};  // folders that take space, and that nobody has read
};
// It must not block.
using ReadSystemResources = SharedFunction<SystemResources()>;
using ReadMemory = SharedFunction<ResourceUsage()>;

}  // namespace supervisorring
