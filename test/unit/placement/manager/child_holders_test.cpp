// Child managers that know from views and declarations who holds each child.
#include "sup_child_cluster.h"

namespace supervisorring {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

class RecordedHolders : public sup_test::ChildManagerCluster {
 protected:
  RecordedHolders() { with_views = true; }

  // Member a runs the children, and b is about to join.
  void run_at_a(int children, HandoffOrder order = HandoffOrder::start_first) {
    members.clear();
    messages.clear();
    lost = nothing;
    flags.handoff = order;
    start(children, {"a"});
    set_states();
    add("b");
  }
  Term a_child_of(const char* owner) {
    for (const ChildSpec& spec : specs)
      if (*at("a").manager->routes().owner_of(spec.id) == atom(owner)) return spec.id;
    ADD_FAILURE() << owner << " owns no child";
    return Term();
  }
  std::string route(const char* asked, const Term& id, Need need = Need::process) {
    const Route found = at(asked).manager->routes().route(id, need, now);
    if (found.kind == Route::Kind::there) return to_text(found.node);
    return found.kind == Route::Kind::here ? "here" : "wait";
  }
  void expect_nothing_under_way() {
    for (auto& [name, m] : members) {
      if (!m.alive) continue;
      EXPECT_EQ(m.manager->report().status().all(), 0u) << name;
      EXPECT_TRUE(m.paused.empty() && m.candidates.empty() && m.dropped.empty()) << name;
    }
  }
  static bool is_declaration(const Message& message) {
    return std::get_if<PeerHolds>(std::get_if<PeerBody>(&message.body)) != nullptr;
  }

  static constexpr HandoffOrder kBothOrders[] = {HandoffOrder::start_first,
                                                 HandoffOrder::stop_first};
  static constexpr bool (*kEachStep[])(const Message&) = {
      &is_step<handoff::Offer>, &is_step<handoff::Started>, &is_step<handoff::Commit>,
      &is_step<handoff::Taken>, &is_step<handoff::Open>};
};

TEST_F(RecordedHolders, NoChildStartsBeforeAViewIsActive) {
  with_children(10);
  add("a");
  sees("a", {"a"});
  wait(seconds(30));
  EXPECT_EQ(fresh_starts(), 0);
  activate({"a"});
  drive();
  EXPECT_EQ(fresh_starts(), 10);
}

TEST_F(RecordedHolders, NoTimerStandsInForADeclaration) {
  run_at_a(20);
  lost = is_declaration;
  ring({"a", "b"});
  wait(seconds(120));
  EXPECT_EQ(at("b").sup->size(), 0u);
  EXPECT_EQ(route("b", a_child_of("b")), "wait");
  lost = nothing;
  ring({"a", "b"});
  wait(seconds(1));
  expect_each_once_where_it_belongs({"a", "b"});
  EXPECT_EQ(states_of_7(), 20);
}

TEST_F(RecordedHolders, ChildrenKeepTheirStateAsMembersJoinAndLeave) {
  for (const HandoffOrder order : kBothOrders) {
    run_at_a(200, order);
    add("c");
    ring({"a", "b"});
    ring({"a", "b", "c"});
    for (const char* n : {"a", "b", "c"}) {
      at(n).manager->await_view(now);
      sees(n, {"b", "c"}, *n == 'a');
    }
    activate({"a", "b", "c"});
    drive();
    EXPECT_TRUE(at("a").manager->drained());
    expect_each_once_where_it_belongs({"b", "c"});
    EXPECT_EQ(states_of_7(), 200);
    EXPECT_EQ(fresh_starts(), 200);
    expect_nothing_under_way();
  }
}

TEST_F(RecordedHolders, RequestsGoToTheHolderWhileItsHandoffsFailAndAreRetriedWithBackoff) {
  run_at_a(10);
  at("b").fail_starts = true;
  const Instant began = now;
  std::vector<Instant> times;  // of the offers after the first wave
  lost = [&](const Message& message) {
    if (is_step<handoff::Offer>(message) && now > began) times.push_back(now);
    return false;
  };
  ring({"a", "b"});
  wait(seconds(300));
  const Term id = a_child_of("b");
  EXPECT_EQ(route("b", id), "a");
  EXPECT_EQ(route("b", id, Need::start), "a");
  EXPECT_EQ(route("a", id), "here");
  std::vector<std::int64_t> pauses;
  for (Instant last = began; const Instant time : times)
    pauses.push_back(std::chrono::round<seconds>(time - std::exchange(last, time)).count());
  EXPECT_EQ(pauses, (std::vector<std::int64_t>{1, 2, 4, 8, 16, 32, 60, 60, 60}));

  at("b").fail_starts = false;
  wait(kLastPauseAfterRefusal);
  EXPECT_EQ(route("b", id), "here");
  EXPECT_EQ(route("a", id), "b");
  EXPECT_EQ(states_of_7(), 10);
}

TEST_F(RecordedHolders, AViewAfterALostMessageAtAnyStepFinishesTheHandoffs) {
  for (const HandoffOrder order : kBothOrders)
    for (const auto step : kEachStep) {
      run_at_a(20, order);
      lost = step;
      ring({"a", "b"});
      lost = nothing;
      at("a").manager->peer_reconnected(atom("b"), now);
      at("b").manager->peer_reconnected(atom("a"), now);
      ring({"a", "b"});
      wait(seconds(1));
      expect_each_once_where_it_belongs({"a", "b"});
      EXPECT_EQ(states_of_7(), 20);
      EXPECT_EQ(fresh_starts(), 20);
      expect_nothing_under_way();
    }
}

TEST_F(RecordedHolders, AViewWithoutTheSourceOrTheTargetLeavesEachChildRunningOnce) {
  for (const HandoffOrder order : kBothOrders)
    for (const auto step : kEachStep)
      for (const std::string survivor : {"a", "b"}) {
        run_at_a(20, order);
        lost = step;
        ring({"a", "b"});
        lost = nothing;
        const char* const dead = survivor == "a" ? "b" : "a";
        kill(dead);
        down(dead, {survivor});
        expect_each_once_where_it_belongs({survivor});
        if (survivor == "a" && step != &is_step<handoff::Open>) { EXPECT_EQ(states_of_7(), 20); }
        wait(seconds(1));
        expect_nothing_under_way();
      }
}

TEST_F(RecordedHolders, AChildThatIsDeletedDuringItsHandoffRunsNowhere) {
  run_at_a(10);
  at("b").slow_candidates = true;
  ring({"a", "b"});
  const Term id = a_child_of("b");
  ASSERT_EQ(route("b", id, Need::end), "a");
  at("a").manager->end_requested(id, now);
  call(at("a"), tuple(atom("terminate_child"), id), [](const Term&) {});
  drive();
  wait(milliseconds(500));
  at("a").manager->names().deleted(id, now);
  call(at("a"), tuple(atom("delete_child"), id), [](const Term&) {});
  drive();
  wait(seconds(4));
  EXPECT_FALSE(at("a").sup->find(id));
  EXPECT_FALSE(at("b").sup->find(id));
  EXPECT_FALSE(at("b").candidates.contains(to_text(id)));
  EXPECT_EQ(fresh_starts(), 10);
}

TEST_F(RecordedHolders, AChildThatCrashesWhileItIsPausedIsStartedOnceByItsOwner) {
  run_at_a(10);
  at("a").withheld = handoff::Transfer{};
  ring({"a", "b"});
  const Term id = a_child_of("b");
  ASSERT_TRUE(at("a").paused.contains(to_text(id)));
  at("a").sup->exited(at("a").sup->find(id)->pid, atom("boom"), now);
  drive();
  run_withheld(at("a"));
  wait(seconds(1));
  expect_each_once_where_it_belongs({"a", "b"});
  EXPECT_EQ(at("b").fresh_starts, 1);
  EXPECT_EQ(fresh_starts(), 11);
}

// After a failed handoff under stop_first, the new instance at the source is the holder.
TEST_F(RecordedHolders, AChildThatIsBeingRestartedAtItsSourceIsDeclaredAtEveryStep) {
  for (const handoff::Verb& verb :
       {handoff::Verb(handoff::Stop{}), handoff::Verb(handoff::Start{}),
        handoff::Verb(handoff::Adopt{}), handoff::Verb(handoff::Retire{})}) {
    SCOPED_TRACE(verb.index());
    run_at_a(10, HandoffOrder::stop_first);
    at("b").fail_migrate = true;
    at("a").withheld = verb;
    ring({"a", "b"});
    ring({"a", "b"});
    EXPECT_EQ(at("b").fresh_starts, 0);
    at("b").fail_migrate = false;
    run_withheld(at("a"));
    wait(seconds(2));
    expect_each_once_where_it_belongs({"a", "b"});
    EXPECT_EQ(states_of_7(), 10);
  }
}

TEST_F(RecordedHolders, AFencedMemberEndsItsInstancesAndReportsEachState) {
  start(20, {"a", "b"});
  const std::size_t held = at("b").sup->active();
  ring({"a"});
  set_states();
  at("b").manager->await_view(now);
  at("b").manager->fence(now);
  drive();
  EXPECT_EQ(at("b").sup->size(), 0u);
  EXPECT_EQ(at("b").dropped.size(), held);
  ring({"a", "b"});
  expect_each_once_where_it_belongs({"a", "b"});
  EXPECT_EQ(states_of_7(), 20);
  EXPECT_EQ(fresh_starts(), 20 + static_cast<int>(held));
}

TEST_F(RecordedHolders, AFencedMemberAlsoReportsTheInstancesThatAreStarting) {
  start(20, {"a", "b"});
  at("a").slow_starts = true;
  kill("b");
  down("b", {"a"});
  ASSERT_FALSE(at("a").starts.empty());
  at("a").manager->await_view(now);
  at("a").manager->fence(now);
  drive();
  EXPECT_EQ(at("a").dropped.size(), 20u);
}

TEST_F(RecordedHolders, AChildWhoseStartTheStoreHasRefusedIsNotGoneForGood) {
  for (const bool refused : {true, false}) {
    members.clear();
    messages.clear();
    start(20, {"a", "b"});
    const Term id = a_child_of("b");
    Member& a = at("a");
    a.slow_starts = true;
    kill("b");
    down("b", {"a"});
    if (refused) a.manager->starts().store_refused(id);
    for (const StartToken token : a.starts) a.sup->start_failed(token, atom("any_reason"), now);
    drive();
    EXPECT_EQ(a.manager->routes().is_gone_for_good(id), !refused);
  }
}

TEST_F(RecordedHolders, DuplicatesOfThreeSidesAreMergedIntoTheOwnersInstance) {
  start(30, {"a", "b", "c"});
  for (const char* side : {"a", "b", "c"}) ring({side});
  ASSERT_EQ(fresh_starts(), 90);
  ring({"a", "b", "c"});
  wait(seconds(2));
  expect_each_once_where_it_belongs({"a", "b", "c"});
  EXPECT_EQ(fresh_starts(), 90);
  expect_nothing_under_way();
}

TEST_F(RecordedHolders, AnOlderMemberBringsInferenceBackWithoutASecondInstance) {
  run_at_a(20);
  at("b").fail_starts = true;
  ring({"a", "b"});
  at("b").fail_starts = with_views = false;
  for (const char* n : {"a", "b"}) at(n).manager->infer_ownership(now);
  ring({"a", "b"});
  wait(seconds(5));
  expect_each_once_where_it_belongs({"a", "b"});
  EXPECT_EQ(states_of_7(), 20);
  EXPECT_EQ(fresh_starts(), 20);
}

// Views follow each other while messages are under way, and members take turns in owning nothing.
TEST_F(RecordedHolders, ViewsInQuickSuccessionStartNoChildTwiceAndLoseNoState) {
  const std::vector<std::string> all = {"a", "b", "c"};
  for (unsigned seed = 1; seed <= 60 && !HasFailure(); ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    std::mt19937 random(seed);
    run_at_a(8, kBothOrders[seed % 2]);
    add("c");
    for (int round = 0; round < 12; ++round) {
      drained = random() % 4 == 0 ? "nobody" : all[random() % 3];
      messages_left = static_cast<int>(random() % 40);
      ring(all);
      if (random() % 3 == 0) wait(milliseconds(250));
      if (random() % 3 != 0) continue;
      const Term one = atom(all[round % 3]), other = atom(all[(round + 1) % 3]);
      std::erase_if(messages, [&](const Message& m) {
        return (m.from == one && m.to == other) || (m.from == other && m.to == one);
      });
      at(one.atom_name()).manager->peer_reconnected(other, now);
      at(other.atom_name()).manager->peer_reconnected(one, now);
    }
    messages_left = -1;
    ring(all);
    wait(seconds(10));
    expect_each_once_where_it_belongs(all);
    EXPECT_EQ(states_of_7(), 8);
    EXPECT_EQ(fresh_starts(), 8);
    expect_nothing_under_way();
    drained = "nobody";
  }
}

}  // namespace
}  // namespace supervisorring
