// Evictions: which servers on demand make room in the memory, in a full process table or
// under `max_active`.
//
// Calls go straight to the servers, so only they know when they were used. A survey asks them, and
// the idle ones become candidates, the least recently used first. A candidate is asked again just
// before its eviction, and is dropped if it has been used since.
//
// Invariant: a server is evicted only on its own answer that it is idle.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <utility>
#include <vector>

#include "otp/supervisor/supervisor.h"
#include "supervisorring/term.h"
#include "supervisorring/time.h"

namespace supervisorring {

class Evictions {
 public:
  // A larger table is surveyed by samples, which approximates the order.
  static constexpr std::size_t kMaxSurveyed = 1'024;

  struct Question {
    Term id, pid;
    std::optional<std::int64_t> last_use = {};  // as the survey has found it
  };

  // Tells whether survey() has to precede the next confirm().
  bool needs_survey(Instant now) const {
    return open_ == 0 && candidates_.empty() && now >= next_survey_;
  }

  // These return whom to ask. Each question has to end in answered().
  std::vector<Question> survey(const Supervisor& table) {
    std::vector<Question> servers;
    table.for_some(kMaxSurveyed, ++surveys_, [&](const Supervisor::View& view) {
      if (view.state == Supervisor::ChildState::running && view.spec.is_on_demand())
        servers.push_back({view.spec.id, view.pid});
    });
    is_partial_ = table.size() > kMaxSurveyed;
    open_ = servers.size();
    return servers;
  }
  std::vector<Question> confirm(std::size_t wanted) {
    std::vector<Question> asked;
    for (; open_ == 0 && asked.size() < wanted && !candidates_.empty(); candidates_.pop_back())
      asked.push_back(std::move(candidates_.back()));
    open_ += asked.size();
    return asked;
  }

  // An idle server answers with the time of its last use. Returns true if it is to be evicted.
  bool answered(const Question& question, const Term& answer, Instant now) {
    --open_;
    const auto last_use = answer.as_int64();
    if (question.last_use) return last_use == question.last_use;
    if (last_use) candidates_.push_back({question.id, question.pid, last_use});
    if (open_ == 0) conclude_survey(now);
    return false;
  }

 private:
  static constexpr Duration kPauseWhileAllAreBusy = std::chrono::milliseconds(20);

  void conclude_survey(Instant now) {
    std::ranges::stable_sort(candidates_, std::greater(), &Question::last_use);
    if (is_partial_)
      candidates_.erase(candidates_.begin(), candidates_.begin() + std::ssize(candidates_) / 2);
    if (candidates_.empty()) next_survey_ = now + kPauseWhileAllAreBusy;
  }

  std::vector<Question> candidates_;  // the least recently used is the last
  std::size_t open_ = 0, surveys_ = 0;
  bool is_partial_ = false;
  Instant next_survey_{};
};

}  // namespace supervisorring
