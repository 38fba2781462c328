#include "supervision/timers/target_windows.h"

#include <algorithm>

namespace supervisorring {
namespace {

constexpr Duration kQueuedWork = std::chrono::seconds(1);
// A few quick messages say little about many.
constexpr std::size_t kWindowStep = 8;
// A stream of messages keeps its window between two batches.
constexpr Duration kWindowIsKept = std::chrono::seconds(1);

}  // namespace

std::size_t TargetWindows::room(const Term& target) const {
  const auto found = windows_.find(target);
  if (found == windows_.end()) return kFirst;
  const Window& window = found->second;
  return window.size - std::min(window.open, window.size);
}

bool TargetWindows::is_overloaded(const Term& target) const {
  const auto found = windows_.find(target);
  if (found == windows_.end()) return false;
  // Only suspects are sent beyond the window: with a turn, or in a batch that is already marked.
  return found->second.waiting.size() >= kMost || found->second.open > kMost;
}

TargetWindows::Batch TargetWindows::open(const Term& target, std::size_t messages, Instant now) {
  Window& window = windows_[target];
  window.open += messages;
  return {target, messages, window.open, now};
}

void TargetWindows::close(const Batch& batch, Instant now) {
  Window& window = windows_.at(batch.target);
  window.open -= batch.messages;
  window.used_at = now;

  // What is slow even at best has slow handlers, since no usable link takes so long.
  const Duration took = std::max(now - batch.sent_at, Duration(1));
  window.quickest = std::min({window.quickest, took, kQueuedWork});
  const Duration allowed = window.quickest + kQueuedWork;
  const auto fitting = static_cast<std::size_t>(batch.queued * allowed / took);
  const std::size_t size =
      took > allowed ? std::min(window.size, fitting)
                     : std::max(window.size, std::min(fitting, kWindowStep * batch.queued));
  window.size = std::clamp(size, kLeast, kMost);
}

TargetWindows::Waiter TargetWindows::take_waiter(const Term& target) {
  std::list<Waiter>& waiting = windows_.at(target).waiting;
  if (waiting.empty() || room(target) == 0) return {};

  Waiter first = std::move(waiting.front());
  waiting.pop_front();
  return first;
}

void TargetWindows::forget_idle(Instant now) {
  std::erase_if(windows_, [now](const auto& each) {
    return each.second.open == 0 && now - each.second.used_at > kWindowIsKept;
  });
}

}  // namespace supervisorring
