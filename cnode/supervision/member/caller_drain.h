// CallerDrain: a leaver's wait for the callers that have looked up one of its children.
//
// Such a caller has to learn from this node that the child is gone. A connection that closes would
// leave open whether the child had the request. So each connected node acknowledges that none of
// its callers is still on its way here (erl/calls/supervisorring_last_calls.erl). There are two
// rounds, since a pid may have been travelling from one of those nodes to another during the first.
#pragma once

#include <memory>
#include <vector>

#include "otp/node/process.h"

namespace supervisorring {

// A node that hangs delays a leave by no more than this.
inline constexpr Duration kLastCallsTimeout = std::chrono::milliseconds(500);
// The callers on a legacy member, which cannot acknowledge, get this time.
inline constexpr Duration kLastCallsOfLegacyMember = std::chrono::milliseconds(100);

class CallerDrain : public std::enable_shared_from_this<CallerDrain> {
 public:
  enum class Kind : std::uint8_t { beam_member, c_node, other };
  struct Asked {
    Term node;
    Kind kind;
  };

  // `answered` runs in the calling process after the last answer, unless this object is gone.
  explicit CallerDrain(ProcessWork answered) : answered_(std::move(answered)) {}

  // REQUIRES: a std::shared_ptr owns this object.
  void ask(ProcessContext&, const std::vector<Asked>&);
  bool are_over(Instant now) const { return open_ == 0 && now >= not_before_; }

 private:
  void take_answer(ProcessContext&, const Asked&, const CallResult&);

  const ProcessWork answered_;
  std::vector<Asked> acknowledged_;  // in this round
  std::size_t open_ = 0;
  int round_ = 0;
  Instant not_before_{};
};

}  // namespace supervisorring
