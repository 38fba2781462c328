// Candidates: whom a member that starts asks about the ring, and when it may conclude that it is
// alone.
//
// begin(), then ask each of due() for both of its sets, and report what comes of it. ring_of() is
// the ring of a candidate that is up itself: this member can go in by it. nobody_answers() says
// that this member may start alone. Of several that start at once the first by name does so.
#pragma once

#include <map>
#include <optional>
#include <random>
#include <vector>

#include "cluster/gossip/ring_message.h"
#include "supervisorring/time.h"

namespace supervisorring {

inline constexpr Duration kFirstBackOff = std::chrono::milliseconds(250);
inline constexpr Duration kLongestBackOff = std::chrono::seconds(5);
// Between the questions to kMaxBurst candidates and to the next ones.
inline constexpr Duration kAskingPause = std::chrono::milliseconds(10);

class Candidates {
 public:
  // An answer is as long as the ring. So of many `members` some are asked first, from anywhere in
  // the list on, and all within half of `join_timeout`. `targets` (--join) are asked at once, and
  // `lost`, a candidate that has just failed, a little later.
  void begin(const std::vector<Term>& members, const std::vector<Term>& targets, const Term& lost,
             Duration join_timeout, Instant now, std::mt19937_64& random);
  // --join without another member in a ring file: never conclude that nobody answers.
  void wait_for_ever(bool yes = true) { waits_ = yes; }
  bool waits() const { return waits_; }
  void clear() { *this = Candidates(); }
  bool empty() const { return candidates_.empty(); }
  bool contains(const Term& node) const { return candidates_.contains(node); }

  // Those to be asked now for both sets.
  std::vector<Term> due(Instant now);
  void answered(const Term& node, RingSet, LwwSet answer);
  // Null: not all is known, or it is not up itself.
  const RingSets* ring_of(const Term& node) const;
  // One question has been answered, or not, and gave no ring. True: both are over. The candidate is
  // asked again after a pause.
  bool question_over(const Term& node, Instant now);
  void disconnected(const Term& node);
  // True: `node` is to be asked now.
  bool connected(const Term& node, Instant now);
  // This member was paused, so the candidates get the whole of `join_timeout` again.
  void woke(Duration join_timeout, Instant now) {
    if (until_) until_ = now + join_timeout;
  }
  // All have answered, and none is up itself.
  bool all_wait() const;
  bool time_is_over(Instant now) const { return until_ && *until_ <= now; }
  bool nobody_answers(const Term& self, Instant now) const;

  std::optional<Instant> next_timeout() const;

 private:
  struct Candidate {
    enum class State { silent, waiting, down } state = State::silent;  // waiting: not up itself
    RingSets ring;
    bool has_nodes = false, has_up = false;  // of the ring
    bool in_file = false;                    // else only a --join target
    int answers_due = 0;
    Instant ask_at;
    Duration back_off = kFirstBackOff;
  };

  std::map<Term, Candidate, LwwSet::KeyOrder> candidates_;
  bool waits_ = false;
  std::optional<Instant> until_;
  Instant look_at_{};  // a timer that does nothing, but is late after a pause
};

}  // namespace supervisorring
