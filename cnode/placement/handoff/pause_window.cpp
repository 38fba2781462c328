#include "placement/handoff/pause_window.h"

namespace supervisorring::handoff {
namespace {

// A pause with one round trip between regions is short, and yet the link sets its pace.
constexpr Duration kPauseOfNearMembers = std::chrono::milliseconds(60);

}  // namespace

void PauseWindow::succeeded(const Pause& pause, Instant now) {
  const bool is_short = pause.took < kShortPause;
  is_doubled_until_ = is_short ? now + kShortPause : now;
  if (!leave_) return;

  if (pause.took < kPauseOfNearMembers) {
    leave_->has_had_short_pause = true;
  } else if (!leave_->has_had_short_pause || now - leave_->began >= kLeaverHurriesAfter) {
    const auto affordable = static_cast<std::size_t>(pause.crowd * kLongestPause / pause.took);
    leave_->size = std::min(affordable, kMaxWindowGrowth * base_);
  }
}

}  // namespace supervisorring::handoff
