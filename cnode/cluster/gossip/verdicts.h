// Verdicts: takes members out of up_set and puts them back, by the evidence.
//
// A member is out when no connection to it can be opened, or when it stays silent. What a third
// member says is not enough: a member that it has removed is asked first if it is heard here, or if
// the third member is out itself. Such a removal is *contested* until that member answers, or fails
// to. A member that is out and shows a sign of life is asked too, so partitions heal.
#pragma once

#include <map>

#include "cluster/gossip/gossip.h"
#include "otp/util/shared_function.h"

namespace supervisorring {

// In a great ring many members may want to ask the same question, and the first answer is told to
// all. So each waits for a random part of a spread.
inline constexpr Duration kReturnSpread = std::chrono::milliseconds(200);
// For contested removals; the short spread is for at most kManyRemoved at once.
inline constexpr Duration kContestSpread = std::chrono::milliseconds(100);
inline constexpr Duration kFewContestSpread = std::chrono::milliseconds(20);
inline constexpr std::size_t kManyRemoved = 4;
// How long a member of a great ring has to put itself back after it was told of its removal.
inline constexpr Duration kContestPatience = std::chrono::milliseconds(500);
// How long a silent member makes a great ring look for others behind the same cut.
inline constexpr Duration kCutSuspected = std::chrono::seconds(10);

class Verdicts {
 public:
  // `up_changed`: up_set has changed here, and why.
  using UpChanged = SharedFunction<void(const std::string& why, Time)>;
  Verdicts(MemberState& me, Evidence& evidence, Gossip& gossip, UpChanged up_changed)
      : me_(me), evidence_(evidence), gossip_(gossip), up_changed_(std::move(up_changed)) {}

  // Merges what `sender` says with up_set, but for removals that are contested.
  void merge_up(const LwwSet& up, const Term& sender, Time);
  void heard(const Term& node, Time);
  // The functions below REQUIRE that this member takes part.
  // `node` is up; see Evidence::after_disconnect().
  void disconnected(const Term& node, bool was_connected, Time);
  // What a member answered to ask(). True: it is up again.
  bool answered(const Term& node, const LwwSet& up, Time);
  void not_answered(const Term& node, bool reachable, Time);
  void judge_silence(Time);  // once in each round of gossip
  // In a great ring: a member fell silent, and others may have.
  bool may_be_cut(Instant now) const;

  void connect_to(const std::vector<Term>& members, Time);
  // Asks `node` whether it is up.
  void ask(const Term& node);
  // The same, if it is a member that is not up. In a great ring a moment later.
  void ask_if_away(const Term& node, Time);
  void ask_due(Time);  // questions_at() has come
  const std::optional<Instant>& questions_at() const { return questions_at_; }

 private:
  // What is done when a question is due.
  enum class Step : std::uint8_t { ask, tell_of_removal, concede };
  struct Question {
    Instant at;
    Step step;
  };

  void found_down(const Term& node, const std::string& why, Time, Gossip::Audience);
  void found_up(const Term& node, const std::string& why, Time);
  void suspect(const Term& node, Time);
  std::vector<Term> removed_by(const LwwSet& up) const;
  LwwSet without_contested(LwwSet up, const Term& sender, Time);
  void ask_contested(const std::vector<Term>& nodes, const Term& sender, Time);
  void concede(const Term& node, Time);
  void end_contests(const LwwSet& news);
  void ask_soon(const Term& node, Step, Duration spread, Time);
  void put_question(const Term& node, Question);

  MemberState& me_;
  Evidence& evidence_;
  Gossip& gossip_;
  const UpChanged up_changed_;

  LwwSet contested_;  // what third members said of those that they removed
  std::map<Term, Question, LwwSet::KeyOrder> questions_;
  std::optional<Instant> questions_at_;  // not later than the first of them
  std::optional<Instant> silent_at_;     // when a member was last given up for its silence
};

}  // namespace supervisorring
