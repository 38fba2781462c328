#include "program/system/suspended_frees.h"

#include <dlfcn.h>

#include <atomic>
#include <cstdlib>
#include <utility>

namespace supervisorring::os {
namespace {

std::atomic<int> free_suspensions{0};

}  // namespace

SuspendedFrees::SuspendedFrees() { ++free_suspensions; }
SuspendedFrees::~SuspendedFrees() { --free_suspensions; }

// A sanitizer calls free() before instrumented code may run.
#if defined(__GLIBC__) && !defined(__SANITIZE_ADDRESS__) && !defined(__SANITIZE_THREAD__)
// It passes the block on to whichever allocator is loaded, and gives way to one that is linked in.
// NOLINTNEXTLINE(readability-inconsistent-declaration-parameter-name): glibc's name is reserved
extern "C" [[gnu::weak]] void free(void* block) noexcept {
  using Free = void (*)(void*);
  static std::atomic<Free> next{nullptr};
  if (next == nullptr) {
    // dlsym() may free the text of an earlier error.
    static thread_local bool is_in_dlsym = false;
    if (std::exchange(is_in_dlsym, true)) return;
    next = reinterpret_cast<Free>(::dlsym(RTLD_NEXT, "free"));
  }
  if (free_suspensions == 0) next.load()(block);
}
#endif

}  // namespace supervisorring::os
