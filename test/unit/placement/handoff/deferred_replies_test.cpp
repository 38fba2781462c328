// How a server with deferred replies moves.
#include "handoff_pair.h"

namespace supervisorring::handoff {
namespace {

struct OwingServer : HandoffPair {
  explicit OwingServer(Order order = Order::pause_first) {
    owes_replies = true;
    Plan server = plan(order);
    server.on_demand = true;
    a.source.begin(server, now);
    run("a:AwaitReplies");
  }
  void pass(Duration time) {
    now += time;
    a.source.timeout(now);
    a.source.admit_queued(now);
  }
  // The last reply has left.
  void end_wait() {
    step();
    a.source.admit_queued(now);
  }
  bool waits() const { return a.source.contains(kId) && a.source.under_way() == 0; }
};

TEST(DeferredReplies, AServerServesUntilItOwesNoneInEveryOrder) {
  for (const Order order : kOrders) {
    OwingServer server(order);
    EXPECT_TRUE(server.waits());
    EXPECT_FALSE(server.a.paused);
    server.a.state = integer(8);
    server.owes_replies = false;
    server.end_wait();
    EXPECT_EQ(server.run().rfind("a:AwaitReplies"), 0U) << "it has waited once, at the start";
    EXPECT_EQ(server.where(), "b=8");
    EXPECT_FALSE(server.a.source.take_outcomes().at(0).cut_replies);
  }
}

TEST(DeferredReplies, AllWaitsOfAHandoffShareOneBound) {
  OwingServer server;
  server.pass(kLongestReplyWait - seconds(1));
  server.end_wait();
  EXPECT_EQ(server.run("a:AwaitReplies"), "a:AwaitReplies a:Pause a:Resume");
  server.pass(seconds(1));
  server.run();
  EXPECT_EQ(server.where(), "b=7");
  EXPECT_TRUE(server.a.source.take_outcomes().at(0).cut_replies);
}

TEST(DeferredReplies, ALeaveShortensTheWait) {
  OwingServer server;
  server.a.source.limit_reply_waits(server.now + seconds(2));
  server.pass(seconds(1));
  EXPECT_TRUE(server.waits());
  server.pass(seconds(1));
  server.run();
  EXPECT_EQ(server.where(), "b=7");
}

TEST(DeferredReplies, AnOvertakenInstanceWaitsNoLonger) {
  OwingServer server;
  server.saved.stands = Standing::stale;
  server.pass(seconds(1));
  EXPECT_FALSE(server.waits());
}

TEST(DeferredReplies, AServerStaysIfItsTargetIsLostMeanwhile) {
  OwingServer server;
  server.a.source.lost(kNext, server.now);
  server.run();
  EXPECT_EQ(server.where(), "a=7");
  EXPECT_EQ(server.a.source.under_way(), 0U);
}

}  // namespace
}  // namespace supervisorring::handoff
