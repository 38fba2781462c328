// Retries: children whose start or move has failed, and when each is tried again.
//
// later() notes a failure: the pause doubles each time. due() gives those whose time has come.
#pragma once

#include <algorithm>
#include <ranges>

#include "otp/util/ordered_table.h"
#include "placement/manager/child_effects.h"

namespace supervisorring {

inline constexpr Duration kFirstRetry = std::chrono::milliseconds(200);
inline constexpr Duration kLastRetry = std::chrono::seconds(30);
// A child that waits for longer than this is worth a line
inline constexpr Duration kQuietRetries = std::chrono::seconds(3);

// The pause of a child that only waits for the store does not grow beyond this.
inline constexpr Duration kLastRetryForStore = std::chrono::seconds(2);

struct Failure {
  Term id;
  std::string why;
  // now: a line in the log when the reason is a new one; late: only when it lasts.
  enum class Tell : std::uint8_t { now, late } tell = Tell::now;
  bool hopeless = false;    // the owner cannot run it, as far as it says
  bool when_asked = false;  // the owner was not ready, and asks for the child when it is
  enum class Cause : std::uint8_t { ring, store, child } cause = Cause::ring;
  std::optional<Term> start_error = {};  // the reason, if it was a start that failed
};

class Retries {
 public:
  struct Retry {
    Failure last;
    Duration pause = kFirstRetry;
    Instant at{};
    Instant since{};                 // of failures that are all hopeless, or all not
    std::int64_t failed_starts = 0;  // by the child's own fault
  };

  explicit Retries(ChildEffects& effects) : effects_(effects) {}

  void later(Failure failure, Instant now);
  // Each is due again after the same pause, unless it is erased or fails once more.
  std::vector<Term> due(Instant now) {
    std::vector<Term> ids;
    for (auto& [id, retry] : retries_)
      if (retry.at <= now) retry.at = now + retry.pause, ids.push_back(id);
    return ids;
  }
  void limit_pause(Duration longest, Instant now) { longest_pause_ = longest, all_are_due(now); }
  void all_are_due(Instant now) {
    for (auto& [id, retry] : retries_) retry.at = std::min(retry.at, now);
  }
  // Null: it does not wait.
  const Retry* find(const Term& id) const {
    const auto it = retries_.find(id);
    return it == retries_.end() ? nullptr : &it->second;
  }
  // A routine handoff also waits here, for example until its target has seen the new ring.
  std::size_t failing(Instant now) const {
    return std::ranges::count_if(std::views::values(retries_), [now](const Retry& retry) {
      return retry.last.tell == Failure::Tell::now || now - retry.since >= kQuietRetries;
    });
  }
  bool erase(const Term& id) { return retries_.erase(id) > 0; }
  void clear() { retries_.clear(); }
  bool empty() const { return retries_.empty(); }
  auto ids() const { return std::views::keys(retries_); }

 private:
  ChildEffects& effects_;
  Duration longest_pause_ = kLastRetry;
  std::uint64_t jitters_ = 0;
  OrderedTable<Term, Retry> retries_;
};

}  // namespace supervisorring
