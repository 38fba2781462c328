#include "placement/manager/handoff_schedule.h"

#include <gtest/gtest.h>

namespace supervisorring {
namespace {

// Member a moves children to b.
class ScheduledHandoffs : public testing::Test {
 protected:
  ScheduledHandoffs() {
    set_owners({atom("a"), atom("b")});
    for (int id = 0; id < 1000; ++id) schedule.queue_move(integer(id));
  }
  void set_owners(const std::vector<Term>& nodes) {
    members.ring_changed(Ring::make(nodes), Ring::make(nodes), now);
  }
  // Returns the number of handoffs under way afterwards.
  std::size_t begin_moves() {
    const auto check = [this](const Term& id) {
      return id == staying ? std::nullopt
                           : std::optional<HandoffSchedule::Move>({id, atom("b"), trial});
    };
    schedule.begin_moves(now, check, [this](const HandoffSchedule::Move& move) {
      if (move.trial) schedule.trials().begin(move.id, *move.trial, now);
      source.begin({move.id, Term(), {}, move.target}, now);
    });
    return source.size();
  }

  Instant now{std::chrono::seconds(100)};
  Term staying;
  std::optional<ActivationTrials::Subject> trial;
  MembersView members{atom("a")};
  handoff::Effects effects;
  handoff::Source source{atom("a"), handoff::Number{1}, effects};
  std::size_t max_starts = 200;
  MoveRate rate;
  HandoffSchedule schedule{members, source, max_starts};
};

TEST_F(ScheduledHandoffs, AMemberThatOwnsNothingMovesAsManyAsItsSuccessorsStart) {
  EXPECT_EQ(begin_moves(), kMaxMovesInFlight);
  set_owners({atom("b")});
  EXPECT_EQ(begin_moves(), max_starts);
}

TEST_F(ScheduledHandoffs, NothingMovesByARingThatIsAboutToChange) {
  schedule.set_awaits_ring(true);
  EXPECT_EQ(begin_moves(), 0U);
  schedule.set_awaits_ring(false);
  EXPECT_EQ(begin_moves(), kMaxMovesInFlight);
}

TEST_F(ScheduledHandoffs, AChildThatStaysDoesNotUseUpTheRate) {
  rate.limit(1, now);
  schedule.set_rate(&rate);
  staying = integer(0);
  EXPECT_EQ(begin_moves(), 1U);
  EXPECT_TRUE(source.contains(integer(1)));
  EXPECT_FALSE(schedule.has_queued(staying));
  now += std::chrono::seconds(1);
  EXPECT_EQ(begin_moves(), 2U);
}

TEST_F(ScheduledHandoffs, ServersWaitForTheFirstTrialButNotForEver) {
  trial = {atom("b"), true};
  EXPECT_EQ(begin_moves(), 1U);
  now += kTrialPatience;
  EXPECT_EQ(begin_moves(), kMaxMovesInFlight);
}

TEST_F(ScheduledHandoffs, ALeaverBeginsWithAWaveOfTrials) {
  trial = {atom("b"), true};
  set_owners({atom("b")});
  source.window().begin_leave(now);
  EXPECT_EQ(begin_moves(), kMaxMovesInFlight);

  now += kTrialPatience;
  EXPECT_EQ(begin_moves(), max_starts);
}

TEST_F(ScheduledHandoffs, APostponedReviewComesWhenItsConditionIsMet) {
  begin_moves();
  schedule.review_when_there_is_room(atom("room"));
  schedule.review_after_release(atom("released"));
  schedule.review_after_release(atom("view"));
  EXPECT_FALSE(schedule.next_review());
  schedule.released(atom("released"));
  EXPECT_EQ(schedule.next_review(), atom("released"));
  schedule.begin_view();
  EXPECT_EQ(schedule.next_review(), atom("view"));
  source.forget_all();
  EXPECT_EQ(schedule.next_review(), atom("room"));
  EXPECT_FALSE(schedule.next_review());
}

}  // namespace
}  // namespace supervisorring
