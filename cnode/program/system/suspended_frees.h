// SuspendedFrees: while one exists, free() and `delete` do nothing on any thread.
//
// A thread that has faulted in glibc's allocator holds the lock of its arena. Another thread that
// freed a block of that arena would wait forever. A signal handler may make such an object.
#pragma once

namespace supervisorring::os {

class SuspendedFrees {
 public:
  SuspendedFrees();
  ~SuspendedFrees();
  SuspendedFrees(const SuspendedFrees&) = delete;
  SuspendedFrees& operator=(const SuspendedFrees&) = delete;
};

}  // namespace supervisorring::os
