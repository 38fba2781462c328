// Two ordinary events at once, on whole members. Each test tries a range of timings.
#include <gtest/gtest.h>

#include "cluster/gossip/ring_message.h"
#include "sim_cluster.h"

namespace supervisorring::coincidences_test {
namespace {

using sim::SimCluster;
using sim::SimNetwork;
using std::chrono::milliseconds;
using std::chrono::seconds;

const std::string kN1 = "n1@h1", kN2 = "n2@h2", kN3 = "n3@h3";
using Answer = std::shared_ptr<std::optional<Term>>;

class Members : public SimCluster {
 public:
  using SimCluster::SimCluster;

  Answer request(const std::string& by, const std::string& function, const Term& argument) {
    auto answer = std::make_shared<std::optional<Term>>();
    order(by, function, {atom("counters"), argument},
          [answer](ProcessContext&, const Term& got) { *answer = got; });
    return answer;
  }
  Term await(const Answer& answer) {
    run_until([&] { return answer->has_value(); }, seconds(20));
    return answer->value_or(atom("no_answer"));
  }
  std::string id_of(const std::string& member) {
    for (int i = 1;; ++i)
      if (std::string id = "a" + std::to_string(i); owner(kN1, id) == member) return id;
  }
  std::size_t instances(const std::string& id) const {
    std::size_t count = 0;
    for (const std::string& name : running()) count += copies(name).count(id);
    return count;
  }
};

TEST(Coincidences, AStartThatRunsLateAndFailsLeavesTheChildOfItsRepeat) {
  for (const auto policy : {PartitionPolicy::quorum, PartitionPolicy::keep_all})
    for (const int cut_ms : {0, 10, 1'000, 6'000}) {
      Members members({.children = 1, .partitions = policy, .keeps_list = true});
      for (const std::string& name : {kN1, kN2, kN3}) members.start(name, name == kN1 ? "" : kN1);
      members.advance(seconds(5));
      SimNetwork& network = members.network();
      const std::string id = members.id_of(kN2);
      network.stall(kN2);
      const Answer answer = members.request(kN1, "start_child", SimCluster::spec_of(id));
      members.advance(milliseconds(10));
      for (const std::string& name : {kN1, kN3}) {
        network.refuse(name, kN2);
        network.refuse(kN2, name);
        network.close_connections(name, kN2);
      }
      ASSERT_TRUE(members.await(answer).is_tagged("ok", 2));
      network.resume(kN2);
      members.advance(milliseconds(cut_ms));
      network.refuse_nobody();
      members.advance(seconds(30));
      EXPECT_EQ(members.instances(id), 1u) << name_of(policy) << ", " << cut_ms << " ms";
    }
}

TEST(Coincidences, AStartThatAPortProgramRepeatsUndoesNoDeletion) {
  const std::string beam = "b2@h2";
  Members members({.children = 1,
                   .partitions = PartitionPolicy::keep_all,
                   .definition_after = [] { return milliseconds(2); },
                   .keeps_list = true,
                   .registered = false});
  members.start(kN1);
  members.start_beam(beam, {kN1});
  members.advance(seconds(5));
  const std::string id = members.id_of(beam);
  // The spec reaches the other member, whose confirmation does not come back.
  members.network().cut_hosts("h1", "h2");
  const Answer added = members.request(beam, "start_child", SimCluster::spec_of(id, false));
  members.advance(milliseconds(200));
  members.network().cut_hosts("h2", "h1");
  members.kill_program(beam, milliseconds(50));
  ASSERT_TRUE(members.await(added).is_tagged("ok", 2));
  ASSERT_TRUE(members.run_until([&] { return members.instances(id) == 2; }, seconds(30)));
  for (const char* function : {"terminate_child", "delete_child"})
    EXPECT_EQ(members.await(members.request(kN1, function, atom(id))), atom("ok"));
  members.network().heal_hosts("h1", "h2");
  members.network().heal_hosts("h2", "h1");
  members.advance(seconds(30));
  EXPECT_EQ(members.instances(id), 0u);
}

// The others may install a view with the joiner after it has begun to leave.
TEST(Coincidences, AJoinerThatLeavesAtOnceHoldsNobodyUp) {
  for (int after_us = 500; after_us <= 30'000; after_us += 500) {
    Members members({.children = 6, .keeps_list = true});
    members.network().set_delay(milliseconds(1));
    members.start(kN1);
    members.advance(seconds(3));
    members.start(kN2, kN1);
    members.advance(std::chrono::microseconds(after_us));
    members.leave(kN2);
    std::vector<Answer> answers;
    for (const char* id : {"a1", "a2", "a3", "a4"})
      answers.push_back(members.request(kN1, "start_child", SimCluster::spec_of(id)));
    members.advance(seconds(2));
    EXPECT_FALSE(members.runs(kN2)) << after_us << " us";
    for (const Answer& answer : answers)
      EXPECT_TRUE(answer->value_or(Term()).is_tagged("ok", 2)) << after_us << " us";
  }
}

// A commit is lost, and the legacy member switches off the views, whose next would repeat it.
TEST(Coincidences, ALegacyMemberThatJoinsLeavesNoCommitUndecided) {
  for (int after_us = 0; after_us <= 15'000; after_us += 500) {
    Members members({.children = 12});
    SimNetwork& network = members.network();
    network.set_delay(milliseconds(1));
    for (const std::string& name : {kN1, kN2}) members.start(name, name == kN1 ? "" : kN1);
    members.start_legacy("l1@g1");
    members.advance(seconds(3));
    members.order(kN2, "drain", {Term::nil()}, [](ProcessContext&, const Term&) {});
    members.advance(std::chrono::microseconds(after_us));
    network.cut_hosts("h1", "h2");
    network.cut_hosts("h2", "h1");
    network.close_connections(kN1, kN2);
    members.add_to_ring("l1@g1", kN2);
    members.advance(milliseconds(900));
    network.heal_hosts("h1", "h2");
    network.heal_hosts("h2", "h1");
    members.advance(seconds(40));
    for (const std::string& id : members.ids()) {
      EXPECT_EQ(members.instances(id), 1u) << id << ", " << after_us << " us";
      EXPECT_TRUE(members.count(kN1, id)) << id << ", " << after_us << " us";
    }
  }
}

// The drained member owns children while it is the only one that stays, and none once it has heard
// of the joiner. In between there may be a view without owners.
TEST(Coincidences, AJoinALeaveAndADrainStartNoChildTwice) {
  for (int after_us = 0; after_us <= 30'000; after_us += 500) {
    Members members({.children = 6, .keeps_list = true});
    members.network().set_delay(milliseconds(1));
    members.start(kN2);
    members.start(kN3, kN2);
    members.advance(seconds(3));
    members.order(kN3, "drain", {Term::nil()}, [](ProcessContext&, const Term&) {});
    members.advance(seconds(1));
    members.start(kN1, kN3);
    members.advance(std::chrono::microseconds(after_us));
    members.leave(kN2);
    members.advance(seconds(5));
    for (const std::string& name : {kN1, kN2, kN3})
      for (const char* line : {" ran twice: ", "state dropped: "})
        EXPECT_FALSE(members.network().logged(name, line)) << name << line << after_us;
  }
}

TEST(Coincidences, ALegacyMemberThatHasRemovedEverybodyAndItselfIsBroughtBack) {
  const std::string legacy = "l1@g1";
  Members members({.children = 1});
  members.start(kN1);
  members.start_legacy(legacy);
  members.advance(seconds(1));
  members.add_to_ring(legacy, kN1);
  members.advance(seconds(5));
  members.network().cut(kN1, legacy);
  members.advance(seconds(90));
  members.network().run(legacy, [&](ProcessContext& context) {
    LwwStruct up;
    up.removes.push_back({atom(legacy), Timestamp::of_wall(context.time().wall).to_term()});
    const Term ring = ring_term(LwwStruct().to_term(), up.to_term());
    context.send(nano_ring_at(atom(legacy)),
                 reconcile_message(ring, context.self(), context.make_ref()));
  });
  members.advance(seconds(1));
  ASSERT_TRUE(members.view(legacy).new_up.empty());
  members.network().heal(kN1, legacy);
  members.advance(seconds(30));
  EXPECT_EQ(members.view(legacy).new_up.size(), 2u);
  EXPECT_EQ(members.view(kN1).new_up.size(), 2u);
}

}  // namespace
}  // namespace supervisorring::coincidences_test
