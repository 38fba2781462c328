// PauseWindow: how many children of one supervisor may be paused for handoffs at once.
//
// A small window keeps each pause short where the CPU sets the pace. Where round trips or waiting
// callbacks do, it only makes the whole move slow, and a member that leaves runs out of time. So a
// leaver's window grows if none of its pauses is short, or once it has been at work for a while.
// It grows only so far that a pause stays below kLongestPause even if it grows in proportion.
//
// A member that is drained or leaves pauses 64 children at once, or 128 while the pauses are short.
// A leaver's window grows up to 1,024.
#pragma once

#include <algorithm>
#include <cstddef>
#include <optional>

#include "cluster/member/defaults.h"
#include "supervisorring/time.h"

namespace supervisorring::handoff {

inline constexpr Duration kShortPause = std::chrono::milliseconds(100);
// A pause with one round trip between regions is short, and yet the link sets its pace.
inline constexpr Duration kPauseOfNearMembers = std::chrono::milliseconds(60);
// A call with OTP's default timeout outlasts such a pause.
inline constexpr Duration kLongestPause = std::chrono::seconds(3);
inline constexpr Duration kLeaverHurriesAfter = std::chrono::seconds(3);
inline constexpr std::size_t kMaxWindowGrowth = 16;

class PauseWindow {
 public:
  struct Pause {
    Duration took;
    std::size_t crowd;  // So many children were paused meanwhile, including this one.
  };

  void set_base(std::size_t base) { base_ = base; }
  void begin_leave(Instant now) { leave_ = leave_.value_or(Leave{now}); }
  void end_leave() { leave_.reset(); }
  bool is_leaving() const { return leave_.has_value(); }

  void succeeded(const Pause& pause, Instant now) {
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
  void failed(Instant now) { is_doubled_until_ = now; }

  std::size_t size(Instant now) const {
    return std::max(now < is_doubled_until_ ? 2 * base_ : base_, of_leaver());
  }
  // Returns 0 unless the window has grown for a leave.
  std::size_t of_leaver() const { return leave_ ? leave_->size : 0; }

 private:
  struct Leave {
    Instant began;
    bool has_had_short_pause = false;
    std::size_t size = 0;
  };

  std::size_t base_ = kMaxPaused;
  Instant is_doubled_until_{};
  std::optional<Leave> leave_;
};

}  // namespace supervisorring::handoff
