#include "worker/threads/running_child.h"

#include <csignal>
#include <mutex>
#include <vector>

namespace supervisorring {
namespace {

constexpr std::size_t kSignalStackBytes = std::size_t{128} << 10;

struct RunningChildren {
  std::mutex mutex;
  std::vector<RunningChild*> all;
};

// It is never destroyed, since threads may be left behind when the program ends.
RunningChildren& running_children() {
  static auto* const children = new RunningChildren;
  return *children;
}

}  // namespace

thread_local constinit RunningChild* RunningChild::here_ = nullptr;

RunningChild& RunningChild::make_here() {
  static thread_local RunningChild running;
  return running;
}

RunningChild::RunningChild() {
  stack_t stack{};
  if (::sigaltstack(nullptr, &stack) == 0 && (stack.ss_flags & SS_DISABLE) != 0) {
    signal_stack_ = std::make_unique_for_overwrite<char[]>(kSignalStackBytes);
    stack = {.ss_sp = signal_stack_.get(), .ss_size = kSignalStackBytes};
    ::sigaltstack(&stack, nullptr);
  }
  here_ = this;
  const std::lock_guard lock(running_children().mutex);
  running_children().all.push_back(this);
}

RunningChild::~RunningChild() {
  // A thread that ends in any other way has left its callback by now.
  if (on_exit_ != nullptr && strand_ != nullptr && callback() != nullptr) on_exit_(*this);

  stack_t none{};
  none.ss_flags = SS_DISABLE;
  none.ss_size = kSignalStackBytes;  // macOS checks the size even here.
  if (signal_stack_) ::sigaltstack(&none, nullptr);
  here_ = nullptr;
  const std::lock_guard lock(running_children().mutex);
  std::erase(running_children().all, this);
}

void RunningChild::visit(const std::function<void(const RunningChild&)>& visitor) {
  const std::lock_guard lock(running_children().mutex);
  for (RunningChild* const running : running_children().all) {
    const std::lock_guard turn(running->mutex_);
    if (running->strand_ != nullptr && running->callback() != nullptr) visitor(*running);
  }
}

}  // namespace supervisorring
