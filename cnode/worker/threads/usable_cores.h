// On how many cores this process can compute at once. Only program/ can read a container's limits,
// so it sets the number when a node starts. Until then it is that of the machine.
#pragma once

#include <atomic>
#include <thread>

namespace supervisorring {

inline std::atomic<unsigned>& usable_cores_of_node() {
  static std::atomic<unsigned> cores{std::thread::hardware_concurrency()};
  return cores;
}

}  // namespace supervisorring
