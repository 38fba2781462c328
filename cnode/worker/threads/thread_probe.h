// ThreadProbe: how a worker pool finds the threads that are blocked in a callback.
#pragma once

namespace supervisorring {

enum class SystemThread : int {};
// Asks the operating system. A thread that only waits for a processor is not blocked.
struct ThreadProbe {
  SystemThread (*self)() = [] { return SystemThread{}; };
  bool (*is_blocked)(SystemThread) = [](SystemThread) { return false; };
};

}  // namespace supervisorring
