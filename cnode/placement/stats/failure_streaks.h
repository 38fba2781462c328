// FailureStreaks: the rule by which one kind of work counts as failing, whatever the cause.
//
// Work keeps failing while a Streak is lasting and has enough failures. Each id has a streak, which
// any success of that id ends. All ids together have another, which ends once the failures are
// under 5% of the outcomes.
//
// It is pure: the caller passes the time.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <unordered_set>
#include <vector>

#include "otp/util/ordered_table.h"
#include "otp/util/streak.h"
#include "supervisorring/term.h"
#include "supervisorring/time.h"

namespace supervisorring {

class FailureStreaks {
 public:
  static constexpr Duration kRemembered = std::chrono::minutes(1);
  static constexpr std::size_t kMaxIds = 1'000;

  struct Failure {
    Term id;
    std::string reason;
    std::string whole_reason = {};  // It may be given where `reason` is a summary.
  };

  explicit FailureStreaks(std::uint64_t fewest_failures) : fewest_failures_(fewest_failures) {}

  void failed(Failure, std::uint64_t count, Instant now);
  // A success is passed to both of these, as far as its id is known.
  void count_successes(std::uint64_t count);
  void end_streak_of(const Term& id);
  void forget(const Term& id) { by_id_.erase(id); }
  void add_ids_to(std::unordered_set<Term>& ids) const {
    for (const auto& [id, entry] : by_id_) ids.insert(id);
  }

  // These return the last failure of each id, the newest first.
  std::vector<Failure> remembered(Instant now) const;
  std::vector<Failure> of_failing_ids(Instant now) const;
  // This has all ids that have failed lately, if they keep failing together.
  std::vector<Failure> lasting(Instant now) const;

  std::optional<std::string> last_reason_of(const Term& id, Instant now) const;

 private:
  struct OfId {
    Streak streak;
    std::string reason, whole_reason;
  };

  bool keeps_failing(const Streak& streak, Instant now) const {
    return streak.count() >= fewest_failures_ && streak.is_lasting(now);
  }
  std::vector<Failure> where(const auto& holds) const;

  const std::uint64_t fewest_failures_;
  OrderedTable<Term, OfId> by_id_;  // by the time of the last failure
  Streak of_all_;
  std::uint64_t successes_owed_ = 0;  // So many more end `of_all_`.
  Instant halved_at_{};
};

}  // namespace supervisorring
