#include "program/runtime/thread_probe.h"

#include <unistd.h>

#include <string>

#include "program/runtime/shared_process.h"

namespace supervisorring {
namespace {

// The state follows the thread's name, which is in parentheses.
bool is_thread_blocked(SystemThread thread) {
  const std::string stat =
      read_proc_file("/proc/self/task/" + std::to_string(static_cast<int>(thread)) + "/stat");
  const std::size_t name_end = stat.rfind(") ");
  return name_end != std::string::npos && stat[name_end + 2] != 'R';
}

}  // namespace

ThreadProbe system_thread_probe() {
  return {[] { return SystemThread{::gettid()}; }, is_thread_blocked};
}

}  // namespace supervisorring
