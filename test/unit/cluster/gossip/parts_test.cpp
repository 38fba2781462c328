// The classes that the membership is made of, each alone.
#include <gtest/gtest.h>

#include "cluster/gossip/candidates.h"
#include "cluster/gossip/evidence.h"
#include "cluster/gossip/forgetting.h"
#include "cluster/gossip/hash_agreement.h"

namespace supervisorring::ring_parts {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;
using Terms = std::vector<Term>;

const Term kOne = atom("a@h"), kTwo = atom("b@h"), kThree = atom("c@h");
constexpr HashFormat kOtp25 = HashFormat::minor_version_1, kOtp26 = HashFormat::minor_version_2;

LwwSet set_of(const Terms& names, std::chrono::microseconds at = seconds(1)) {
  LwwSet set;
  for (const Term& name : names) set.put(name, at);
  return set;
}

class EvidenceOf : public ::testing::Test {
 protected:
  // What next_timeout() and may_connect() make of a member that is found down: the pause.
  Duration pause_after_failure() {
    evidence.failed(kTwo, now);
    EXPECT_FALSE(evidence.may_connect(kTwo, now));
    const Instant next = evidence.next_timeout().value();
    EXPECT_EQ(evidence.due_connects(next), Terms{kTwo});
    return next - std::exchange(now, next);
  }
  Evidence evidence;
  LwwSet up = set_of({kOne, kTwo, kThree});
  Instant now = Instant(seconds(100));
};

TEST_F(EvidenceOf, AMemberIsMissedARoundAfterItsAckWasDueAndGivenUpAnotherRoundLater) {
  evidence.await_ack(integer(1), kTwo, now);
  EXPECT_EQ(evidence.missing(up, now + kGossipInterval - milliseconds(1)), Terms());
  now += kGossipInterval;
  EXPECT_EQ(evidence.missing(up, now), Terms{kTwo});
  EXPECT_EQ(evidence.missing(up, now), Terms()) << "judged twice";
  evidence.suspect(kTwo, now);
  EXPECT_EQ(evidence.given_up(up, now + kGossipInterval - milliseconds(1)), Terms());
  EXPECT_EQ(evidence.given_up(up, now + kGossipInterval), Terms{kTwo});
  EXPECT_TRUE(evidence.heard(kTwo, now));
  EXPECT_EQ(evidence.given_up(up, now + kGossipInterval), Terms());
}

TEST_F(EvidenceOf, WhatAThirdMemberHasRemovedTooIsGoneAndWhoWasHeardALittleBeforeGetsMoreTime) {
  evidence.heard(kThree, now);
  for (const Term& node : {kTwo, kThree}) evidence.suspect(node, now);
  EXPECT_EQ(evidence.also_removed(kOne, {kTwo}, up), Terms{kTwo});
  EXPECT_EQ(evidence.given_up(up, now + kGossipInterval), Terms{kTwo});
  EXPECT_EQ(evidence.given_up(up, now + 2 * kGossipInterval), (Terms{kTwo, kThree}));
}

TEST_F(EvidenceOf, AClosedConnectionIsOpenedOnceMore) {
  evidence.connected(kTwo);
  EXPECT_TRUE(evidence.disconnected(kTwo));
  EXPECT_EQ(evidence.after_disconnect(kTwo, true, now), Evidence::Next::reconnect);
  EXPECT_FALSE(evidence.may_connect(kTwo, now)) << "that is under way";
  EXPECT_FALSE(evidence.disconnected(kTwo));
  EXPECT_EQ(evidence.after_disconnect(kTwo, false, now), Evidence::Next::give_up);
}

TEST_F(EvidenceOf, AMemberThatFailsAgainAndAgainIsTriedLessAndLessOften) {
  EXPECT_EQ(pause_after_failure(), kRetryPause);
  EXPECT_EQ(pause_after_failure(), 2 * kRetryPause);
  for (int i = 0; i < 10; ++i) pause_after_failure();
  EXPECT_EQ(pause_after_failure(), (1 << kMostDoublings) * kRetryPause);
  evidence.heard(kTwo, now);
  EXPECT_EQ(pause_after_failure(), kRetryPause);
}

class CandidatesOf : public ::testing::Test {
 protected:
  void begin(const Terms& members, const Terms& targets = {}) {
    candidates.begin(members, targets, Term(), seconds(5), now, random);
    EXPECT_EQ(candidates.due(now).size(), members.size() + targets.size());
  }
  bool alone() const { return candidates.nobody_answers(kTwo, now); }
  void answer(const Term& node, const LwwSet& up) {
    candidates.answered(node, RingSet::nodes, set_of({node}));
    candidates.answered(node, RingSet::up, up);
  }
  Candidates candidates;
  std::mt19937_64 random;
  Instant now{};
};

TEST_F(CandidatesOf, AMemberIsAloneWhenAllOthersAreDownOrTheTimeIsOver) {
  begin({kOne, kThree});
  candidates.disconnected(kOne);
  EXPECT_FALSE(alone());
  candidates.disconnected(kThree);
  EXPECT_TRUE(alone());
  begin({kOne});
  EXPECT_FALSE(alone());
  now += seconds(5);
  EXPECT_TRUE(alone());
}

TEST_F(CandidatesOf, OfThoseThatStartAtOnceTheFirstByNameGoesAhead) {
  begin({kThree});
  answer(kThree, {});
  EXPECT_EQ(candidates.ring_of(kThree), nullptr);
  EXPECT_TRUE(alone());
  begin({kOne});
  answer(kOne, {});
  EXPECT_FALSE(alone());
  answer(kOne, set_of({kOne}));
  EXPECT_NE(candidates.ring_of(kOne), nullptr);
}

TEST_F(CandidatesOf, ATargetOfAMemberWithoutARingIsWaitedForForEver) {
  candidates.wait_for_ever();
  begin({}, {kOne});
  now += std::chrono::hours(1);
  EXPECT_FALSE(alone());
  EXPECT_FALSE(candidates.question_over(kOne, now));
  EXPECT_TRUE(candidates.question_over(kOne, now));
  EXPECT_EQ(candidates.next_timeout(), now + kFirstBackOff);
}

TEST(HashAgreementOf, AJoiningMemberLearnsTheFormatOfTheRingAndRefusesTwo) {
  HashAgreement hashing{MembershipConfig{}};
  EXPECT_EQ(hashing.source(), FormatSource::none);
  EXPECT_TRUE(*hashing.said_to_joining(kOne, kOtp26));
  EXPECT_FALSE(*hashing.said_to_joining(kTwo, kOtp26));
  EXPECT_EQ(hashing.said_to_joining(kThree, kOtp25).error(),
            "c@h hashes as OTP 25 does and a@h as OTP 26: they disagree on where children belong");
  EXPECT_EQ(hashing.format(), kOtp26);
}

TEST(HashAgreementOf, AMemberLearnsUntilChildrenRunAndThenKeepsAListOfTheOthers) {
  using Said = HashAgreement::Said;
  HashAgreement hashing{MembershipConfig{}};
  EXPECT_TRUE(hashing.hint(kOtp25));
  EXPECT_EQ(hashing.said_to_member(kOne, kOtp26, true, true), Said::disagrees);
  EXPECT_EQ(hashing.said_to_member(kOne, kOtp26, true, true), Said::nothing_new);
  EXPECT_EQ(hashing.others(), Terms{kOne});
  EXPECT_EQ(hashing.said_to_member(kOne, kOtp26, true, false), Said::learnt);
  EXPECT_EQ(hashing.said_to_member(kOne, kOtp26, true, false), Said::nothing_new);
  EXPECT_EQ(hashing.others(), Terms());
}

TEST(ForgettingOf, OldNamesOfNoMemberGoAndAreNotTakenFromOthers) {
  Forgetting forgetting{seconds(60)};
  forgetting.all_are_ours(true);
  const Time time{Instant(seconds(100)), seconds(100)};
  RingSets ours{set_of({kOne, kTwo}), set_of({kOne})};
  ours.nodes.remove(kTwo, seconds(2));
  EXPECT_EQ(forgetting.look(ours, time), Terms{kTwo});
  EXPECT_FALSE(forgetting.is_due(time.now));
  EXPECT_EQ(forgetting.forgotten_by({set_of({kOne}), {}}, ours, time), Terms{kTwo});
  RingSets theirs{set_of({kTwo, kThree}), {}};
  forgetting.refuse_old(theirs, ours, time);
  EXPECT_EQ(theirs.nodes.members(), Terms{kTwo});
  theirs = {set_of({kThree}), set_of({kThree})};
  forgetting.refuse_old(theirs, ours, time);
  EXPECT_TRUE(theirs.knows(kThree)) << "it is up";
}

}  // namespace
}  // namespace supervisorring::ring_parts
