// Both halves of a handoff, wired together. Member a holds the child, and b is to get it.
#include <deque>

#include "handoff/source.h"
#include "handoff/target.h"
#include "term_test_kit.h"

namespace supervisorring::handoff {
namespace {

using std::chrono::seconds;
using test::T;

const Term kHolder = atom("a"), kNext = atom("b"), kId = atom("child");
constexpr Order kOrders[] = {Order::start_first, Order::pause_first, Order::stop_first};
constexpr const char* kStepNames[] = {"offer",   "commit",  "open",    "abort", "vacant",
                                      "started", "running", "refused", "taken"};
constexpr const char* kVerbNames[] = {"Pause", "Transfer", "Stop",   "Resume", "Retire",
                                      "Start", "Adopt",    "Absorb", "Discard"};

struct FakeSavedStates : SavedStates {
  Standing standing(const Term&) const override { return stands; }
  Revision revision(const Term&) const override { return Revision{writes}; }
  Term lineage(const Term&) const override { return atom("lineage"); }
  Standing stands = Standing::unsaved;
  std::uint64_t writes = 0;
};

// Effects take place one at a time. The trace has messages in lower case, and commands with their
// member. Only the instances of kId are modelled.
class HandoffPair {
 public:
  struct Member {
    explicit Member(const Term& own) : name(own), source(own, Number{100}, effects) {}
    const Term name;
    Effects effects;
    Source source;
    Target target{effects};
    Term pid, candidate;
    Term state;  // of the instance
    bool paused = false, alive = true;
  };

  HandoffPair() {
    a.source.set_saved_states(&saved);
    run_at(a, 7);
  }
  void run_at(Member& m, int state) { m.pid = new_pid(m), m.state = integer(state); }
  Plan plan(Order order = Order::start_first) {
    return {kId, atom("spec"), {a.pid, a.pid, native}, kNext, order};
  }
  void begin(Order order = Order::start_first) { a.source.begin(plan(order), now); }

  // Returns false if nothing is left to do, or if `until` is next.
  bool step(std::string_view until = "") {
    collect(a), collect(b);
    if (queue_.empty() || name_of(queue_.front()) == until) return false;
    const Event event = std::move(queue_.front());
    queue_.pop_front();
    if (!event.at->alive) return true;
    trace_ += " " + name_of(event);
    if (const auto* send = std::get_if<Send>(&event.effect)) deliver(*event.at, *send);
    else execute(*event.at, std::get<Command>(event.effect), name_of(event) == failing);
    return true;
  }
  std::string run(std::string_view until = "") {
    while (step(until)) {}
    return trace_.empty() ? "" : std::exchange(trace_, "").substr(1);
  }
  void lose_messages() {
    collect(a), collect(b);
    std::erase_if(queue_, [](const Event& event) {
      const auto* const send = std::get_if<Send>(&event.effect);
      return send && send->node != event.at->name;
    });
  }
  void disconnect() {
    lose_messages();
    a.source.interrupted(kNext, now), b.target.interrupted(kHolder);
    lose_messages();
  }
  std::string outcome() {
    const auto outcomes = a.source.take_outcomes();
    return outcomes.size() == 1 ? outcomes[0].failure.value_or("ok")
                                : std::to_string(outcomes.size()) + " outcomes";
  }
  // Returns the instances with their states, and whatever is left of the handoff.
  std::string where() {
    std::string text;
    for (const Member* m : {&a, &b}) {
      if (!m->alive) continue;
      if (m->pid.is_pid()) text += " " + to_text(m->name) + "=" + to_text(m->state);
      if (m->pid.is_pid() && m->paused) text += " paused";
      if (m->candidate.is_pid()) text += " candidate";
      if (m->source.size() + m->target.size() > 0) text += " unfinished";
    }
    if (record && a.alive) text += " recorded";
    return text.empty() ? "nowhere" : text.substr(1);
  }

  Instant now{seconds(100)};
  FakeSavedStates saved;
  Member a{kHolder}, b{kNext};
  bool native = true;        // false: migrate carries the state, and not the commit
  bool has_callback = true;  // migrate or conflict
  int disturbed = 0;         // so many transfers are
  std::string failing;       // this command fails, at every attempt
  Term objection, last_lineage;
  std::optional<Term> record;
  std::vector<std::string> dropped;

 private:
  struct Event {
    Member* at;
    Effect effect;
  };
  static std::string name_of(const Event& event) {
    if (const auto* send = std::get_if<Send>(&event.effect))
      return kStepNames[send->message.step.index()];
    return to_text(event.at->name) + ":" + kVerbNames[std::get<Command>(event.effect).verb.index()];
  }
  Term new_pid(const Member& m) { return Term::pid(m.name, ++last_pid_, 0, 1); }

  void collect(Member& m) {
    for (Effect& effect : std::exchange(m.effects, {})) {
      if (const auto* kept = std::get_if<Record>(&effect)) record = kept->value;
      else if (const auto* lost = std::get_if<Dropped>(&effect)) dropped.push_back(lost->cause);
      else queue_.push_back({&m, std::move(effect)});
    }
  }
  void deliver(Member& from, const Send& send) {
    Member& to = send.node == kHolder ? a : b;
    if (!to.alive) return;
    const Message message = &to == &from ? send.message : read_message(to_term(send.message));
    const Step& step = message.step;
    if (const auto* commit = std::get_if<Commit>(&step)) {
      last_lineage = commit->lineage;
      return to.target.commit(from.name, message, &to == &b ? objection : Term(), to.pid);
    }
    if (step.index() >= Step(Vacant{}).index()) return to.source.received(from.name, message, now);
    to.target.received(from.name, message);
    for (const Target::Offered& offered : to.target.take_offers())
      if (to.pid.is_pid() && &to != &from) to.target.merge(offered, to.pid);
      else to.target.accept(offered);
  }
  void execute(Member& m, const Command& command, bool fails) {
    const auto done =
        fails ? Done{.error = "broken"}
              : std::visit([&](const auto& verb) { return run(m, verb); }, command.verb);
    if (done && command.ticket.side == Side::source) m.source.done(command.ticket, *done, now);
    else if (done) m.target.done(command.ticket, *done);
  }

  std::optional<Done> run(Member& m, const Pause& pause) {
    m.paused = true;
    return Done{.instance = {pause.pid, pause.pid, native}};
  }
  std::optional<Done> run(Member& m, const Transfer& transfer) {
    EXPECT_TRUE(m.paused) << "the state is read while the instance serves requests";
    if (native) return Done{.state = tuple(m.state)};
    if (has_callback && !transfer.from_shadow) migrated_ = m.state;
    return Done{.callback = has_callback ? transfer.callback : Callback::none,
                .disturbed = disturbed-- > 0};
  }
  std::optional<Done> run(Member& m, const Stop&) {
    m.pid = Term();
    return Done{.state = native ? tuple(m.state) : Term()};
  }
  std::optional<Done> run(Member& m, const Resume&) { return m.paused = false, std::nullopt; }
  std::optional<Done> run(Member& m, const Retire& retire) {
    if (m.pid == retire.instance.pid) m.pid = Term();
    return Done{};
  }
  std::optional<Done> run(Member& m, const Start&) {
    m.candidate = new_pid(m);
    return Done{.instance = {m.candidate, m.candidate, native}};
  }
  std::optional<Done> run(Member& m, const Adopt& adopt) {
    m.pid = std::exchange(m.candidate, Term());
    m.state = adopt.state.is_nil() ? migrated_ : adopt.state[0];
    m.paused = true;
    return Done{};
  }
  std::optional<Done> run(Member& m, const Absorb& absorb) {
    if (!has_callback) return Done{};
    if (!absorb.state.is_nil()) m.state = integer(m.state.to_int64() + absorb.state[0].to_int64());
    return Done{.callback = Callback::conflict};
  }
  std::optional<Done> run(Member& m, const Discard&) { return m.candidate = Term(), std::nullopt; }

  std::deque<Event> queue_;
  std::string trace_;
  Term migrated_ = integer(0);
  std::uint32_t last_pid_ = 0;
};

class Handoffs : public testing::Test, public HandoffPair {};

// Calls `test` for each order, and after each number of its effects.
void at_each_step(const std::function<void(HandoffPair&)>& test) {
  for (const Order order : kOrders)
    for (int steps = 0, last = 0; steps == last; ++steps) {
      HandoffPair pair;
      pair.begin(order);
      for (int i = 0; i < steps; ++i) pair.step();
      SCOPED_TRACE("order " + std::to_string(static_cast<int>(order)) + ", after " +
                   std::to_string(steps) + " steps: " + pair.a.source.doing(kId));
      if (pair.a.source.size() + pair.b.target.size() > 0) ++last;
      test(pair);
    }
}

// ---- the orders ------------------------------------------------------------------------------

TEST_F(Handoffs, StartFirstPausesOnlyWhenTheCandidateRuns) {
  begin(Order::start_first);
  EXPECT_EQ(run(),
            "offer b:Start started a:Pause a:Transfer commit b:Adopt taken a:Retire open b:Resume");
  EXPECT_EQ(where(), "b=7");
  EXPECT_EQ(outcome(), "ok");
  EXPECT_EQ(last_lineage, atom("lineage"));
  const auto arrivals = b.target.take_arrivals();
  ASSERT_EQ(arrivals.size(), 1u);
  EXPECT_TRUE(arrivals[0].arrived);
}

TEST_F(Handoffs, PauseFirstStartsTheCandidateAfterTheLastUpdate) {
  begin(Order::pause_first);
  EXPECT_EQ(run(),
            "a:Pause offer b:Start started a:Transfer commit b:Adopt taken a:Retire open b:Resume");
  EXPECT_EQ(where(), "b=7");
}

TEST_F(Handoffs, StopFirstAsksBeforeItStopsAndNeverHasTwoInstances) {
  begin(Order::stop_first);
  EXPECT_EQ(run(),
            "offer vacant a:Pause a:Stop offer b:Start started commit b:Adopt taken a:Retire open "
            "b:Resume");
  EXPECT_EQ(where(), "b=7");
}

TEST_F(Handoffs, AMemberReplacesAnInstanceOfItsOwnByAFreshOne) {
  Plan local = plan();
  local.target = kHolder;
  a.source.begin(local, now);
  run();
  EXPECT_EQ(where(), "a=7");
  EXPECT_NE(a.pid, local.instance.pid);
  EXPECT_EQ(outcome(), "ok");
}

// ---- failures --------------------------------------------------------------------------------

TEST(HandoffFaults, ACommandThatFailsLeavesTheChildAtTheSourceWithItsState) {
  for (const Order order : kOrders)
    for (const char* command :
         {"b:Start", "a:Pause", order == Order::stop_first ? "a:Stop" : "a:Transfer", "b:Adopt"}) {
      HandoffPair pair;
      pair.failing = command;
      pair.begin(order);
      SCOPED_TRACE(pair.run());
      EXPECT_EQ(pair.where(), "a=7");
      EXPECT_TRUE(pair.outcome().ends_with("broken"));
      EXPECT_TRUE(pair.dropped.empty());
      pair.failing.clear();
      pair.begin(order), pair.run();
      EXPECT_EQ(pair.where(), "b=7");
    }
}

TEST(HandoffFaults, AnObjectionToTheCommitIsATransientFailure) {
  for (const Order order : kOrders) {
    HandoffPair pair;
    pair.objection = atom("not_owner");
    pair.begin(order), pair.run();
    EXPECT_EQ(pair.where(), "a=7");
    const Outcome outcome = pair.a.source.take_outcomes().at(0);
    EXPECT_EQ(outcome.failure, "refused: not_owner");
    EXPECT_EQ(outcome.target, kNext);
    EXPECT_TRUE(outcome.transient);
  }
}

TEST(HandoffFaults, ATargetThatIsLostAtAnyStepLeavesTheChildAtTheSourceUnlessItHadTakenIt) {
  at_each_step([](HandoffPair& pair) {
    const bool holds = pair.a.source.contains(kId) && pair.a.source.holds(kId);
    pair.b.alive = false;
    pair.a.source.lost(kNext, pair.now);
    pair.run();
    EXPECT_EQ(pair.where(), holds ? "a=7" : "nowhere");
  });
}

TEST(HandoffFaults, ASourceThatIsLostAtAnyStepLeavesNoCandidateAndNothingPaused) {
  at_each_step([](HandoffPair& pair) {
    const bool committed =
        pair.b.pid.is_pid() || (pair.b.target.contains(kId) && !pair.b.target.awaits_commit(kId));
    pair.a.alive = false;
    pair.b.target.interrupted(kHolder), pair.b.target.open_all(kHolder);
    pair.run();
    EXPECT_EQ(pair.where(), committed ? "b=7" : "nowhere");
  });
}

TEST(HandoffFaults, AConnectionThatIsLostAtAnyStepLeavesOneInstanceWithTheState) {
  at_each_step([](HandoffPair& pair) {
    pair.disconnect();
    pair.a.source.repeat_commits(kNext);
    pair.run();
    pair.b.target.open_all(), pair.run();
    EXPECT_EQ(pair.where(), pair.outcome() == "ok" ? "b=7" : "a=7");
  });
}

TEST(HandoffFaults, ACancellationAtAnyStepLeavesOneInstanceWithTheState) {
  at_each_step([](HandoffPair& pair) {
    if (!pair.a.source.contains(kId)) return;
    const bool late = pair.a.source.is_past_return(kId);
    pair.a.source.cancel(kId, "it was deleted", pair.now);
    pair.run();
    EXPECT_EQ(pair.where(), late ? "b=7" : "a=7");
    EXPECT_EQ(pair.outcome(), late ? "ok" : "it was deleted");
  });
}

TEST(HandoffFaults, ATargetThatStandsDownAtAnyStepLeavesOneInstanceWithTheState) {
  at_each_step([](HandoffPair& pair) {
    if (pair.b.target.adopts_any()) pair.step();
    pair.b.target.abandon_all(atom("not_ready"));
    pair.run();
    EXPECT_EQ(pair.where(), pair.outcome() == "ok" ? "b=7" : "a=7");
  });
}

TEST_F(Handoffs, AnOfferTimesOutAndItsLateAnswerIsAborted) {
  a.source.set_migrate_timeout(seconds(5));
  begin(Order::pause_first);
  run("started");
  a.source.timeout(now + kMoveStepTimeout + seconds(4));
  EXPECT_TRUE(a.source.contains(kId));
  a.source.timeout(now + kMoveStepTimeout + seconds(5));
  run();
  EXPECT_EQ(outcome(), "no answer in time");
  EXPECT_EQ(where(), "a=7");
}

TEST_F(Handoffs, NoTimeoutEndsACommit) {
  begin();
  run("taken");
  disconnect();
  a.source.timeout(now + std::chrono::hours(24));
  run();
  EXPECT_EQ(a.source.undecided(), std::vector<Term>{kNext});
  EXPECT_TRUE(a.paused);
}

TEST_F(Handoffs, AnAnswerOfAnotherMemberOrToAnEarlierAttemptIsAborted) {
  begin();
  a.effects.clear();
  const Started started{{a.pid, a.pid}};
  a.source.received(atom("c"), {kId, Number{100}, started}, now);
  a.source.received(kNext, {kId, Number{99}, started}, now);
  EXPECT_EQ(run(), "abort abort");
  EXPECT_EQ(a.source.doing(kId), "offered to b");
}

TEST_F(Handoffs, AChildThatEndsBeforeItsTransferIsNotHandedOff) {
  begin();
  run("started");
  a.source.instance_is(kId, a.pid = Term(), now);
  run();
  EXPECT_EQ(outcome(), "it does not run any more");
  EXPECT_EQ(where(), "nowhere");
}

TEST_F(Handoffs, ACandidateThatExitsFailsTheHandoff) {
  begin();
  run("a:Transfer");
  b.target.done({Side::target, kId, Number{100}}, {.error = "the new instance ended"});
  run();
  EXPECT_EQ(outcome(), "refused: the new instance ended");
  EXPECT_EQ(where(), "a=7");
}

TEST_F(Handoffs, AStoppedChildThatStartsNowhereIsReportedAsDropped) {
  objection = atom("not_ready");
  failing = "a:Start";
  begin(Order::stop_first), run();
  EXPECT_EQ(where(), "nowhere");
  EXPECT_EQ(dropped, std::vector<std::string>{"it was stopped for a handoff, and did not start"});
  EXPECT_EQ(outcome(), "refused: not_ready");
}

TEST_F(Handoffs, AStaleInstanceIsNotResumed) {
  failing = "b:Adopt";
  saved.stands = Standing::stale;
  begin(), run();
  EXPECT_EQ(where(), "a=7 paused");
}

// ---- repetitions -----------------------------------------------------------------------------

TEST_F(Handoffs, ARepeatedOfferStartsOneCandidateAndARepeatedCommitAdoptsItOnce) {
  begin();
  a.effects.push_back(Effect(a.effects[0]));
  EXPECT_EQ(run("commit"), "offer offer b:Start started a:Pause a:Transfer");
  a.source.repeat_commits(kNext);
  EXPECT_EQ(run("taken"), "commit commit b:Adopt");
  lose_messages();
  b.target.open_all();
  a.source.repeat_commits(kNext);
  run();
  EXPECT_EQ(outcome(), "ok");
  EXPECT_EQ(where(), "b=7");
}

TEST_F(Handoffs, ANewAttemptReplacesTheCandidateOfOneThatCouldNotBeAborted) {
  begin();
  run("started");
  a.source.interrupted(kNext, now);
  lose_messages();
  begin();
  EXPECT_TRUE(run().starts_with("offer b:Discard b:Start started"));
  EXPECT_EQ(where(), "b=7");
}

TEST(HandoffFaults, ARestartedPortProgramAsksTheTargetWhoHoldsTheChild) {
  for (const bool arrived : {false, true}) {
    HandoffPair pair;
    pair.native = false;
    pair.begin();
    pair.run(arrived ? "taken" : "commit");
    ASSERT_TRUE(pair.record);
    pair.a.source.forget_all();
    pair.disconnect();
    pair.a.source.take_over(kId, *pair.record, pair.now);
    pair.a.source.repeat_commits(kNext);
    pair.run();
    EXPECT_EQ(pair.where(), arrived ? "b=7" : "a=7");
  }
}

TEST_F(Handoffs, ARecordThatIsNoCommitIsErased) {
  record = atom("stopping");
  a.source.take_over(kId, *record, now);
  EXPECT_EQ(run(), "");
  EXPECT_EQ(where(), "a=7");
}

// ---- updates during the transfer -------------------------------------------------------------

TEST_F(Handoffs, ADisturbedTransferIsRepeatedWithAFreshCandidate) {
  native = false, disturbed = 1;
  begin();
  EXPECT_EQ(
      run("commit"),
      "offer b:Start started a:Pause a:Transfer abort offer b:Discard b:Start started a:Transfer");
  run();
  EXPECT_EQ(where(), "b=7");
  EXPECT_TRUE(dropped.empty());
}

TEST_F(Handoffs, AChildThatIsAlwaysDisturbedGoesInTheEndAndThatIsReported) {
  native = false, disturbed = 100;
  begin(), run();
  EXPECT_EQ(100 - disturbed, kMaxTransfers);
  EXPECT_EQ(where(), "b=7");
  EXPECT_EQ(dropped.size(), 1u);
}

TEST_F(Handoffs, ACandidateThatStartedBeforeTheLastCheckpointIsReplaced) {
  native = has_callback = false;
  begin();
  run("a:Pause");
  ++saved.writes;
  EXPECT_EQ(run("commit"), "a:Pause a:Transfer abort offer b:Discard b:Start started");
  run();
  EXPECT_EQ(last_lineage, Term()) << "the candidate is based on what it has read itself";
}

TEST_F(Handoffs, ALegacyMemberKeepsItsInstanceWhenMigrateFailsAndTheLossIsReported) {
  native = false, failing = "a:Transfer";
  Plan to_legacy = plan();
  to_legacy.peer = Peer::legacy;
  a.source.begin(to_legacy, now), run();
  EXPECT_EQ(where(), "b=0");
  EXPECT_EQ(dropped, std::vector<std::string>{"broken"});
}

// ---- merges ----------------------------------------------------------------------------------

TEST(HandoffMerges, PauseBothInstancesAndKeepTheTargets) {
  for (const Order order : kOrders) {
    HandoffPair pair;
    pair.run_at(pair.b, 30);
    const Term stays = pair.b.pid;
    pair.begin(order), pair.run("a:Transfer");
    EXPECT_TRUE(pair.a.paused && pair.b.paused);
    EXPECT_TRUE(pair.a.source.is_past_return(kId));
    EXPECT_EQ(pair.run(), "a:Transfer commit b:Absorb taken a:Retire open b:Resume");
    EXPECT_EQ(pair.where(), "b=37");
    EXPECT_EQ(pair.b.pid, stays);
    EXPECT_TRUE(pair.dropped.empty());
  }
}

TEST(HandoffMerges, ThatFailLeaveBothInstancesRunning) {
  for (const char* command : {"b:Pause", "a:Pause", "a:Transfer", "b:Absorb"}) {
    HandoffPair pair;
    pair.run_at(pair.b, 30);
    pair.failing = command;
    pair.begin(), pair.run();
    EXPECT_EQ(pair.where(), "a=7 b=30") << command;
  }
}

TEST(HandoffMerges, WithoutAConflictFunctionReportTheLoss) {
  for (const bool native : {true, false}) {
    HandoffPair pair;
    pair.native = native, pair.has_callback = false;
    pair.run_at(pair.b, 30);
    pair.begin(), pair.run();
    EXPECT_EQ(pair.where(), "b=30");
    EXPECT_EQ(pair.dropped.size(), 1u);
  }
}

TEST(HandoffMerges, ReportTheLossAlsoWhenTheCommitHadToBeRepeated) {
  for (const bool opened : {false, true}) {
    HandoffPair pair;
    pair.has_callback = false;
    pair.run_at(pair.b, 30);
    pair.begin(), pair.run("taken");
    pair.disconnect();
    if (opened) pair.b.target.open_all();
    pair.a.source.repeat_commits(kNext);
    pair.run();
    EXPECT_EQ(pair.where(), "b=30");
    EXPECT_EQ(pair.dropped.size(), 1u) << opened;
  }
}

TEST_F(Handoffs, AnAncestorYieldsWithoutAConflict) {
  saved.stands = Standing::stale;
  run_at(b, 30);
  begin();
  EXPECT_EQ(run(), "offer b:Pause running a:Pause commit b:Absorb taken a:Retire open b:Resume");
  EXPECT_EQ(where(), "b=30");
  EXPECT_TRUE(dropped.empty());
}

TEST(HandoffMerges, AReplayMergesAShadowAndDiscardsIt) {
  for (const bool has_conflict : {true, false}) {
    HandoffPair pair;
    pair.native = false, pair.has_callback = has_conflict;
    Plan replay = pair.plan();
    replay.target = kHolder, replay.purpose = Purpose::replay;
    pair.a.source.begin(replay, pair.now);
    EXPECT_EQ(pair.run(), "offer a:Start started a:Pause a:Transfer abort a:Resume a:Discard");
    EXPECT_EQ(pair.a.pid, replay.instance.pid);
    EXPECT_EQ(pair.where(), "a=7");
    EXPECT_EQ(pair.dropped.size(), has_conflict ? 0u : 1u);
  }
}

// ---- the byte window -------------------------------------------------------------------------

class HandoffWindow : public testing::Test {
 protected:
  void make_ready(int id, const Term& target, std::size_t bytes) {
    const Instance instance{Term::pid(kHolder, 1, 0, 1), Term::pid(kHolder, 1, 0, 1), true};
    const Ticket ticket{Side::source, integer(id), Number{id}};
    source.begin({ticket.id, atom("spec"), instance, target}, now);
    source.received(target, {ticket.id, ticket.number, Started{instance}}, now);
    source.done(ticket, {.instance = instance}, now);
    source.done(ticket, {.state = tuple(binary(std::string(bytes, 'x')))}, now);
  }
  void answer(int id, Step step) {
    source.received(kNext, {integer(id), Number{id}, std::move(step)}, now);
  }
  std::string commits() {
    std::string ids;
    for (const Effect& effect : std::exchange(effects, {}))
      if (const auto* send = std::get_if<Send>(&effect);
          send && std::holds_alternative<Commit>(send->message.step))
        ids += to_text(send->message.id);
    return ids;
  }
  Instant now{seconds(100)};
  Effects effects;
  Source source{kHolder, Number{1}, effects};
};

TEST_F(HandoffWindow, StatesWaitInOrderUntilEarlierOnesAreAnswered) {
  for (int id = 1; id <= 6; ++id) make_ready(id, kNext, kMaxBytesInFlight / 2);
  EXPECT_EQ(commits(), "12");
  answer(1, Taken{});
  EXPECT_EQ(commits(), "3");
  source.cancel(integer(4), "it was deleted", now);
  answer(2, Refused{atom("not_ready")});
  EXPECT_EQ(commits(), "5");
}

TEST_F(HandoffWindow, AStateLargerThanTheWindowGoesAloneAndHoldsUpNoOtherMember) {
  make_ready(1, kNext, kMaxBytesInFlight + 1);
  make_ready(2, kNext, 1);
  make_ready(3, atom("c"), 1);
  EXPECT_EQ(commits(), "13");
  answer(1, Taken{});
  EXPECT_EQ(commits(), "2");
}

TEST_F(HandoffWindow, IsEmptyAgainAfterItsMemberWasLost) {
  for (int id = 1; id <= 2; ++id) make_ready(id, kNext, kMaxBytesInFlight);
  source.lost(kNext, now);
  EXPECT_EQ(source.size(), 0u);
  make_ready(3, kNext, 1);
  EXPECT_EQ(commits(), "13");
}

TEST(HandoffMessages, OfAnotherShapeAreRefused) {
  for (const char* text : {"hello", "{id, 1}", "{id, one, open}", "{id, 1, close}",
                           "{id, 1, {started, no, pid, true}}", "{id, 1, {commit, [], state, []}}"})
    EXPECT_THROW(read_message(T(text)), BadTerm) << text;
}

}  // namespace
}  // namespace supervisorring::handoff
