// Forgetting: drops names that were not used for long, so that the sets do not grow for ever.
//
// A name is forgotten when it is no member and its newest add and remove are older than a limit.
// Every member does so by itself, within about a minute of the others. A member that was away may
// still know the name: refuse_old() and forgotten_by() keep it from coming back. A name that is up
// is never forgotten or refused, so the two sides of a long partition find each other again.
#pragma once

#include <chrono>
#include <deque>
#include <optional>
#include <vector>

#include "cluster/gossip/ring_sets.h"
#include "supervisorring/time.h"

namespace supervisorring {

inline constexpr Duration kForgetInterval = std::chrono::minutes(1);
// All members forget a departed name at once, so only gossip that is under way has to be refused.
inline constexpr Duration kDepartedIsRefused = std::chrono::seconds(10);
inline constexpr std::size_t kMaxDeparted = 256;

class Forgetting {
 public:
  // `limit`: none, never forget.
  explicit Forgetting(std::optional<std::chrono::seconds> limit) : limit_(limit) {}

  // Members that run the Elixir library forget nothing: beside one of them nobody does.
  void all_are_ours(bool yes) { all_ours_ = yes; }
  bool is_on() const { return limit_ && all_ours_; }
  bool is_due(Instant now) const {
    return is_on() && (!looked_at_ || now - *looked_at_ >= kForgetInterval);
  }

  // The name of a member that was down has been forgotten (cluster/views/departures.h).
  void departed(const Term& name, Instant now);
  bool has_departed(const Term& name) const;
  void refuse_departed(RingSets& theirs, const RingSets& ours, Instant now) const;

  // The functions below REQUIRE is_on().
  // The names to be forgotten now.
  std::vector<Term> look(const RingSets& ours, Time);
  // Takes out of `theirs` what is old and unknown here.
  void refuse_old(RingSets& theirs, const RingSets& ours, Time) const;
  // The names that are old here, not up, and unknown to a sender of both sets.
  std::vector<Term> forgotten_by(const RingSets& theirs, const RingSets& ours, Time) const;

 private:
  std::vector<Term> old_names(const RingSets&, Time) const;

  std::optional<std::chrono::seconds> limit_;
  bool all_ours_ = false;
  std::optional<Instant> looked_at_;
  std::deque<std::pair<Term, Instant>> departed_;  // the latest first
};

}  // namespace supervisorring
