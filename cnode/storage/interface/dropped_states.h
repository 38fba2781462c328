// DroppedStates: reports each state that a member drops, by a warning, a counter and an event.
//
// A child that has no means to carry its state is reported only on these moves:
//   - It moves between a BEAM process and a C++ child, with neither `migrate` nor a checkpoint.
//   - It has `migrate`, but moves between C nodes without save_state().
#pragma once

#include <cstdint>
#include <string>

#include "cluster/member/host.h"
#include "otp/node/process.h"
#include "storage/interface/store.h"

namespace supervisorring {

class DroppedStates {
 public:
  // Beyond this many lines in a second, the log only says that there are more.
  static constexpr std::uint64_t kMaxLinesInSecond = 1'000;

  void report(ProcessContext& context, Host& host, const ChildKey& child,
              const std::string& cause) {
    ++count_;
    host.state_dropped(child.supervisor, child.id, cause);
    const Instant now = context.time().now;
    if (now - second_began_ >= std::chrono::seconds(1)) {
      second_began_ = now;
      lines_ = 0;
    }
    if (++lines_ <= kMaxLinesInSecond)
      context.log(LogLevel::warning, "state dropped: child " + to_text(child.id, 200) + " of " +
                                         to_text(child.supervisor, 100) + ": " + cause);
    else if (lines_ == kMaxLinesInSecond + 1)
      context.log(LogLevel::warning, "more states are being dropped, and only counted");
  }

  std::uint64_t count() const { return count_; }

 private:
  std::uint64_t count_ = 0, lines_ = 0;
  Instant second_began_{};
};

}  // namespace supervisorring
