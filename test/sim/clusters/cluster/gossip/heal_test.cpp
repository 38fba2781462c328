// Timestamps that no clock shows, and names that no node has: in gossip, and in legacy members,
// which keep them for ever.
#include "ring_cluster.h"

namespace supervisorring {
namespace {

using ring_test::T;

class RingHealing : public ring_test::RingCluster {
 protected:
  // Tells a member both sets of somebody whose clock shows `at`.
  void tell(const std::string& to, const std::string& about, const char* at, bool adds) {
    LwwStruct set;
    (adds ? set.adds : set.removes).push_back({atom(about), T(at)});
    net.run(to, [ring = ring_term(set.to_term(), set.to_term())](ProcessContext& context) {
      context.send(atom(kNanoRingName),
                   reconcile_message(ring, context.self(), context.make_ref()));
    });
  }
  std::ptrdiff_t healings(const std::string& name) const {
    return std::ranges::count_if(net.logs(), [&](const auto& line) {
      return line.node == name && line.text.starts_with("the member list is repaired: ");
    });
  }
};

constexpr const char* kTimes[] = {"{9000000,0,0}", "{1267650600228229401496703205376,0,0}", "soon"};

// Gossip with a timestamp in the year 285,000 made a member that does not exist be up for ever:
// del_node and restarts did not help, and its children ran nowhere.
TEST_F(RingHealing, AMemberAddedInAnImpossibleYearIsNone) {
  start_legacy(kA);
  start(kB, kA);
  start(kC, kA);
  ASSERT_TRUE(agree({kA, kB, kC}, seconds(3))) << state();
  for (const char* time : kTimes) {
    for (const auto& name : {kA, kB, kC}) tell(name, "ghost@h", time, true);
    EXPECT_TRUE(agree({kA, kB, kC}, seconds(5))) << time << state();
  }
  net.advance(seconds(30));
  EXPECT_TRUE(agree({kA, kB, kC}, milliseconds(1))) << state();
  EXPECT_EQ(healings(kB), 1) << state();
  // The name can be used: what is said of it counts again, on legacy members too.
  cast(kB, add_node_message(atom("ghost@h")));
  net.advance(seconds(5));
  for (const auto& name : {kB, kC}) EXPECT_EQ(members[name].view->nodes().size(), 4u) << state();
  EXPECT_EQ(members[kA].legacy.new_nodes.size(), 4u);
  cast(kA, del_node_message(atom("ghost@h")));
  net.advance(seconds(5));
  for (const auto& name : {kB, kC}) EXPECT_EQ(members[name].view->nodes().size(), 3u) << state();
  EXPECT_EQ(members[kA].legacy.new_nodes.size(), 3u);
}

// The same as a removal made every member leave.
TEST_F(RingHealing, AMemberRemovedInAnImpossibleYearStays) {
  start_legacy(kA);
  start(kB, kA);
  start(kC, kA);
  ASSERT_TRUE(agree({kA, kB, kC}, seconds(3))) << state();
  for (const char* time : kTimes)
    for (const auto& to : {kA, kB, kC})
      for (const auto& about : {kB, kC}) tell(to, about, time, false);
  EXPECT_TRUE(agree({kA, kB, kC}, seconds(5))) << state();
  net.advance(seconds(30));
  EXPECT_TRUE(agree({kA, kB, kC}, milliseconds(1))) << state();
  EXPECT_TRUE(net.halted().empty());
  // A legacy member still sees who goes and comes.
  net.crash(kC);
  EXPECT_TRUE(agree({kA, kB}, seconds(5))) << state();
  start(kC, kB);
  EXPECT_TRUE(agree({kA, kB, kC}, seconds(5))) << state();
}

// A member that only legacy members knew to be removed from up, by a clock that was ahead, never
// heard of that. They acknowledged its gossip, and never counted it up again.
TEST_F(RingHealing, MembersThatLegacyOnesHaveRemovedInTheFutureComeBack) {
  start_legacy(kA);
  start(kB, kA);
  start(kC, kA);
  ASSERT_TRUE(agree({kA, kB, kC}, seconds(3))) << state();
  net.advance(seconds(3));
  for (const auto& [name, other] : {std::pair(kB, kC), std::pair(kC, kB)})
    net.run(name, [ring = members[name].ring.get(), node = atom(other)](ProcessContext& context) {
      EXPECT_TRUE(ring->on_hello(context, node, Term()).ok());
    });
  LwwSet up_set;
  for (const auto& name : {kB, kC})
    up_set.remove(atom(name), net.time().wall + std::chrono::hours(21));
  const Term ring = ring_term(LwwSet().to_term({}), up_set.to_term({}));
  net.run(kA, [ring](ProcessContext& context) {
    context.send(atom(kNanoRingName), reconcile_message(ring, context.self(), context.make_ref()));
  });
  net.advance(seconds(5));
  ASSERT_EQ(up(kA), kA) << state();
  EXPECT_TRUE(agree({kA, kB, kC}, kLegacySilence + kProbeInterval)) << state();
}

TEST_F(RingHealing, AMemberThatJoinsByALegacyOneHealsItsRing) {
  start_legacy(kA);
  start_legacy(kB);
  cast(kA, add_node_message(atom(kB)));
  ASSERT_TRUE(agree({kA, kB}, seconds(5))) << state();
  tell(kA, "ghost@h", "{9000000,0,0}", true);
  tell(kA, kB, "{9000000,0,0}", true);
  net.advance(seconds(5));
  ASSERT_EQ(up(kB), "a@h1 b@h2 ghost@h") << state();
  start(kC, kA);
  EXPECT_TRUE(agree({kA, kB, kC}, seconds(8))) << state();
  net.crash(kB);
  EXPECT_TRUE(agree({kA, kC}, seconds(8))) << state();
}

// A name without a host, once given to add_node, made members deaf to every legacy one for good.
TEST_F(RingHealing, ANameThatNoNodeHasKeepsNobodyFromListening) {
  start_legacy(kA);
  tell(kA, "nohost", "{1,2,3}", true);
  tell(kA, "x\n@h", "{1,2,3}", true);
  start(kB, kA);
  EXPECT_TRUE(agree({kA, kB}, seconds(5))) << state();
  EXPECT_EQ(members[kA].legacy.new_nodes.size(), 2u);
  EXPECT_EQ(healings(kB), 1) << state();
}

}  // namespace
}  // namespace supervisorring
