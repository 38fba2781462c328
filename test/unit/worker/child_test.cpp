#include <stdexcept>

#include "native_fixture.h"

namespace supervisorring {
namespace {

std::vector<std::string> journal;

// Does what its messages say.
class Obedient : public GenServer {
 public:
  InitResult init(const Term& argument) override {
    if (argument.is_atom("ignore")) return ignore();
    if (argument.is_tagged("stop", 2)) return stop(argument[1]);
    if (argument.is_atom("throw")) throw std::runtime_error("bad init");
    if (argument.is_atom("trap")) process().trap_exit(true);
    return ok();
  }
  CallReaction handle_call(const Term& request, const From& from) override {
    if (request.is_atom("count")) return reply(integer(++count_));
    if (request.is_atom("later")) return kept_ = from, noreply();
    if (request.is_atom("answer")) return reply(*kept_, atom("late")), reply(atom("ok"));
    if (request.is_tagged("stop", 2)) return stop(request[1], atom("bye"));
    if (request.is_atom("throw")) throw std::runtime_error("bad call");
    if (request.is_tagged("exit", 2)) throw Exit{request[1]};
    if (request.is_tagged("monitor", 2)) return reply(reference_ = process().monitor(request[1]));
    if (request.is_atom("demonitor")) return process().demonitor(reference_), reply(atom("ok"));
    if (request.is_tagged("timer", 2))
      return timer_ = process().send_after(std::chrono::milliseconds(request[1].to_int64()),
                                           atom("tick")),
             reply(atom("ok"));
    if (request.is_atom("cancel")) return reply(Term::boolean(process().cancel_timer(timer_)));
    if (request.is_tagged("ask", 3)) {
      process().call(request[1], request[2], std::chrono::seconds(1),
                     [this, from](const Answer& answer) {
                       reply(from, tuple(Term::boolean(answer.ok), answer.value));
                     });
      return noreply();
    }
    return GenServer::handle_call(request, from);
  }
  Reaction handle_cast(const Term& request) override {
    journal.push_back("cast " + to_text(request));
    if (request.is_atom("count")) ++count_;
    return noreply();
  }
  Reaction handle_info(const Term& message) override {
    journal.push_back(message.is_tagged("DOWN", 5)
                          ? "down " + to_text(message[4]) + (message[1] == reference_ ? " own" : "")
                          : to_text(message));
    return noreply();
  }
  void terminate(const Term& reason) override { journal.push_back("terminate " + to_text(reason)); }
  std::optional<Term> save_state() override { return integer(count_); }
  void load_state(const Term& state) override { count_ = state.to_int64(); }
  ~Obedient() override { journal.push_back("gone"); }

 private:
  std::int64_t count_ = 0;
  std::optional<From> kept_;
  Term reference_;
  Timer timer_;
};

class NativeChild : public NativeNodes {
 protected:
  void SetUp() override {
    NativeNodes::SetUp();
    journal.clear();
  }
};

TEST_F(NativeChild, AnswersCallsByPidAndByNameFromItsNodeAndFromOthers) {
  const Term pid = start<Obedient>(kA, "obedient");
  EXPECT_EQ(start_result, "ok");
  EXPECT_EQ(ask(kA, pid, "count"), "ok: 1");
  EXPECT_EQ(ask(kB, pid, "count"), "ok: 2");
  EXPECT_EQ(ask(kB, at("obedient", kA), "count"), "ok: 3");
}

TEST_F(NativeChild, CastsAndOtherMessagesComeInTheOrderTheyWereSent) {
  const Term pid = start<Obedient>(kA);
  net.run(kB, [&](ProcessContext& context) {
    context.cast(pid, integer(1));
    context.send(pid, integer(2));
    context.cast(pid, integer(3));
  });
  settle();
  EXPECT_EQ(journal, (Mail{"cast 1", "2", "cast 3"}));
}

TEST_F(NativeChild, MayReplyLater) {
  const Term pid = start<Obedient>(kA);
  std::string result;
  net.run(kB, [&](ProcessContext& context) { context.call(pid, atom("later"), {}, into(result)); });
  settle();
  EXPECT_EQ(result, "");
  EXPECT_EQ(ask(kB, pid, "answer"), "ok: ok");
  EXPECT_EQ(result, "ok: late");
}

TEST_F(NativeChild, StartErrorsAreThoseOfGenServer) {
  start<Obedient>(kA, nullptr, atom("ignore"));
  EXPECT_EQ(start_result, "ignore");
  start<Obedient>(kA, nullptr, parse_term("{stop, no_disk}").value());
  EXPECT_EQ(start_result, "error no_disk");
  start<Obedient>(kA, nullptr, atom("throw"));
  EXPECT_EQ(start_result, "error {cpp_exception,<<\"bad init\">>}");
  const Term pid = start<Obedient>(kA, "taken");
  start<Obedient>(kA, "taken");
  EXPECT_EQ(start_result, "error " + to_text(tuple(atom("already_started"), pid)));
  EXPECT_EQ(notes["sup_a"].mail, Mail{}) << "a failed start sends its parent no 'EXIT'";
}

TEST_F(NativeChild, StopWithAReplyTerminatesFirstThenRepliesAndExits) {
  const Term pid = start<Obedient>(kA);
  EXPECT_EQ(ask(kB, pid, "{stop, enough}"), "ok: bye");
  EXPECT_EQ(journal, (Mail{"terminate enough", "gone"}));
  EXPECT_EQ(notes["sup_a"].mail, Mail{to_text(tuple(atom("EXIT"), pid, atom("enough")))});
  EXPECT_TRUE(net.logged(kA, "ended: enough"));
}

TEST_F(NativeChild, AnExceptionIsTheExitReasonOfTheChildAndOfTheCall) {
  const Term pid = start<Obedient>(kA);
  EXPECT_EQ(ask(kB, pid, "throw"), "no: {cpp_exception,<<\"bad call\">>}");
  EXPECT_EQ(journal, (Mail{"terminate {cpp_exception,<<\"bad call\">>}", "gone"}));
  EXPECT_EQ(ask(kB, start<Obedient>(kA), "{exit, {my, reason}}"), "no: {my,reason}");
  EXPECT_EQ(ask(kB, start<Obedient>(kA), "unknown"), "no: {bad_call,unknown}");
}

TEST_F(NativeChild, TimersComeToHandleInfoUnlessCancelled) {
  const Term pid = start<Obedient>(kA);
  ask(kA, pid, "{timer, 50}");
  net.advance(std::chrono::milliseconds(60));
  settle();
  EXPECT_EQ(journal, Mail{"tick"});
  EXPECT_EQ(ask(kA, pid, "cancel"), "ok: false");
  ask(kA, pid, "{timer, 50}");
  EXPECT_EQ(ask(kA, pid, "cancel"), "ok: true");
  net.advance(std::chrono::milliseconds(60));
  settle();
  EXPECT_EQ(journal, Mail{"tick"});
}

TEST_F(NativeChild, MonitorsBringADownWithTheirReferenceAndNoneAfterDemonitor) {
  const Term pid = start<Obedient>(kA);
  spawn(kB, "watched");
  ask(kA, pid, "{monitor, {watched, 'b@h2'}}");
  send(kB, atom("watched"), atom("stop"));
  settle();
  EXPECT_EQ(journal, Mail{"down normal own"});
  spawn(kB, "watched2");
  ask(kA, pid, "{monitor, {watched2, 'b@h2'}}");
  ask(kA, pid, "demonitor");
  send(kB, atom("watched2"), atom("stop"));
  settle();
  EXPECT_EQ(journal, Mail{"down normal own"});
}

TEST_F(NativeChild, CallsRunTheirContinuationOnTheStrand) {
  const Term pid = start<Obedient>(kA);
  spawn(kB, "echo");
  EXPECT_EQ(ask(kA, pid, "{ask, {echo, 'b@h2'}, {echo, 7}}"), "ok: {true,7}");
  EXPECT_EQ(ask(kA, pid, "{ask, nobody, hello}"), "ok: {false,noproc}");
}

TEST_F(NativeChild, AShutdownTerminatesAlsoAChildThatDoesNotTrapExits) {
  EXPECT_EQ(stop(kA, start<Obedient>(kA), std::chrono::seconds(5)), "shutdown");
  EXPECT_EQ(journal, (Mail{"terminate shutdown", "gone"}));
  EXPECT_EQ(notes["sup_a"].mail, Mail{}) << "unlinked before";
}

TEST_F(NativeChild, TrappingExitsItHandlesWhatCameBeforeTheShutdown) {
  const Term pid = start<Obedient>(kA, nullptr, atom("trap"));
  net.run(kA, [&](ProcessContext& context) { context.cast(pid, integer(1)); });
  EXPECT_EQ(stop(kA, pid, kForever), "shutdown");
  EXPECT_EQ(journal, (Mail{"cast 1", "terminate shutdown", "gone"}));
}

TEST_F(NativeChild, AnExitSignalOfTheParentEndsATrappingChildWithItsReason) {
  const Term pid = start<Obedient>(kA, nullptr, atom("trap"));
  spawn(kB, "watcher");
  as(kB, "watcher", [&](ProcessContext& context) { context.monitor(pid); });
  send(kA, atom("sup_a"), parse_term("{stop, meltdown}").value());
  settle();
  EXPECT_EQ(journal, (Mail{"terminate meltdown", "gone"}));
  ASSERT_EQ(notes["watcher"].messages.size(), 1u);
  EXPECT_EQ(to_text(notes["watcher"].messages[0][4]), "meltdown");
}

TEST_F(NativeChild, AKilledChildIsDeadAtOnceAndStuckUntilItsCodeReturns) {
  const Term pid = start<Obedient>(kA, "stuck");
  net.run(kA, [&](ProcessContext& context) { context.cast(pid, integer(1)); });
  net.drive();  // the strand has not run: as if its callback did not return
  stop_result.clear();
  as(kA, "sup_a", [&](ProcessContext& context) {
    stop_native(context, runtimes.at(kA), pid, std::chrono::milliseconds(100),
                [&](ProcessContext&, Term reason) { stop_result = to_text(reason); });
  });
  net.advance(std::chrono::milliseconds(200));
  EXPECT_EQ(stop_result, "killed");
  ASSERT_TRUE(runtimes.at(kA).stuck(pid));
  EXPECT_EQ(to_text(runtimes.at(kA).stuck_children()[0].name), "stuck");

  bool released = false;
  as(kA, "sup_a", [&](ProcessContext& context) {
    when_released(context, runtimes.at(kA), pid, [&](ProcessContext&) { released = true; });
  });
  EXPECT_FALSE(released);
  settle();
  EXPECT_TRUE(released);
  EXPECT_FALSE(runtimes.at(kA).stuck(pid));
  EXPECT_EQ(journal, Mail{"gone"}) << "no message and no terminate after the kill";
  EXPECT_EQ(runtimes.at(kA).running(), 0u);
}

TEST_F(NativeChild, SystemMessagesAreAnsweredAsSysExpects) {
  const Term pid = start<Obedient>(kA);
  spawn(kA, "sys");
  for (const char* request : {"get_state", "strange"}) {
    as(kA, "sys", [&](ProcessContext& context) {
      context.send(pid, tuple(atom("system"), tuple(context.self(), atom("tag")), atom(request)));
    });
    settle();
  }
  EXPECT_EQ(notes["sys"].mail,
            (Mail{"{tag,{ok,{cpp,<<\"supervisorring::(anonymous namespace)::Obedient\">>}}}",
                  "{tag,{error,{unknown_system_msg,strange}}}"}));
}

// gen_server:stop/1 of a native child failed with unknown_system_msg.
TEST_F(NativeChild, SysTerminateEndsTheChildWithItsReason) {
  const Term pid = start<Obedient>(kA);
  spawn(kB, "sys");
  as(kB, "sys", [&](ProcessContext& context) {
    context.monitor(pid);
    context.send(pid, parse_term("{system, {self, tag}, {terminate, enough}}").value());
    context.send(pid, tuple(atom("system"), tuple(context.self(), atom("tag")),
                            tuple(atom("terminate"), atom("late"))));
  });
  settle();
  EXPECT_EQ(journal, (Mail{"terminate enough", "gone"}));
}

TEST_F(NativeChild, AFullMailboxRefusesCallsAndDropsTheRestWithOneWarning) {
  const Term pid = start<Obedient>(kA);
  std::string big(100 * 1024 * 1024, 'x');
  const Term message = binary(big);
  std::string result;
  net.run(kA, [&](ProcessContext& context) {
    for (int i = 0; i < 4; ++i) context.send(pid, message);
    context.call(pid, message, {}, into(result));
  });
  net.drive();
  EXPECT_EQ(result, "no: " + to_text(tuple(atom("mailbox_full"), pid)));
  EXPECT_TRUE(net.logged(kA, "mailbox full, 1 messages dropped"));
}

// ---- moving ---------------------------------------------------------------------------------

class NativeHandoff : public NativeChild {
 protected:
  using Step = std::function<void(ProcessContext&, NativeRuntime&)>;
  static constexpr Duration kLimit = std::chrono::seconds(30);

  void as_parent(const std::string& node, const Step& step) {
    as(node, parent_of(node), [&](ProcessContext& context) { step(context, runtimes.at(node)); });
  }
  NativeContinuation noting() {
    outcome = "no answer";
    return [this](ProcessContext&, Result<Term> given) {
      outcome = given ? to_text(*given) : given.error();
    };
  }
  void begin_pause(const Term& pid, Duration limit) {
    way_in = Term(), error.clear();
    as_parent(kA, [&](auto& context, auto& runtime) {
      pause_native(context, runtime, pid, limit, [this](ProcessContext&, Result<Term> given) {
        way_in = given ? *given : Term(), error = given ? "" : given.error();
      });
    });
  }
  void pause(const Term& pid, Duration limit = kLimit) { begin_pause(pid, limit), settle(); }
  std::string seal(const Term& pid) {
    as_parent(kA, [&](auto& context, auto& runtime) {
      seal_native(context, runtime, pid, NativeSeal::with_state, kLimit, noting());
    });
    return settle(), outcome;
  }
  std::string release(const std::string& node, const Term& pid, std::int64_t state) {
    as_parent(node, [&](auto& context, auto& runtime) {
      release_native(context, runtime, pid, integer(state), kLimit, noting());
    });
    return settle(), outcome;
  }
  void resume(const Term& pid) {
    as_parent(kA, [&](auto& context, auto& runtime) { resume_native(context, runtime, pid); });
    settle();
  }
  void begin_forward(const Term& pid, const Term& new_pid) {
    as_parent(kA, [&](auto& context, auto& runtime) {
      forward_native(
          context, runtime, pid, new_pid, [](ProcessContext&) {},
          [this](ProcessContext&, Term reason) { ended = to_text(reason); });
    });
  }
  void forward(const Term& pid, const Term& new_pid) { begin_forward(pid, new_pid), settle(); }
  void call_later(const Term& pid, const char* request, std::string& answer) {
    net.run(kB, [&](ProcessContext& context) {
      context.call(pid, atom(request), {std::chrono::seconds(20)}, into(answer));
    });
    settle();
  }

  Term way_in;
  std::string error, outcome, ended;
};

TEST_F(NativeHandoff, AHeldChildHandlesMessagesOnlyAfterItsState) {
  const Term pid = start<Obedient>(kA, "held", {}, NativeHeld::yes);
  EXPECT_EQ(start_result, "ok");
  std::string result;
  call_later(pid, "count", result);
  EXPECT_EQ(result, "");
  EXPECT_EQ(release(kA, pid, 41), "true");
  EXPECT_EQ(result, "ok: 42");
}

TEST_F(NativeHandoff, AMoveCarriesTheStateAndTheMessagesThatCameMeanwhile) {
  const Term old_pid = start<Obedient>(kA, "counter");
  ask(kA, old_pid, "count");
  pause(old_pid);
  EXPECT_EQ(seal(old_pid), "{1}");

  std::string answer;
  net.run(kB, [&](ProcessContext& context) { context.cast(old_pid, atom("count")); });
  call_later(old_pid, "count", answer);
  EXPECT_EQ(answer, "");
  const Term new_pid = start<Obedient>(kB, "counter", {}, NativeHeld::yes);
  release(kB, new_pid, 1);
  forward(old_pid, new_pid);
  EXPECT_EQ(answer, "ok: 3");
  EXPECT_EQ(ended, "{shutdown,{moved," + to_text(new_pid) + "}}");
  EXPECT_EQ(ask(kA, new_pid, "count"), "ok: 4");
}

// One that was resumed meanwhile went on beside its new copy, in no supervisor's table.
TEST_F(NativeHandoff, AnOldCopyThatIsNotSealedGoesAllTheSame) {
  const Term old_pid = start<Obedient>(kA, "counter");
  const Term new_pid = start<Obedient>(kB, "counter");
  pause(old_pid);
  begin_forward(old_pid, new_pid);
  resume(old_pid);  // late, of an earlier handoff
  EXPECT_EQ(ended, "{shutdown,{moved," + to_text(new_pid) + "}}");
  EXPECT_EQ(ask(kA, new_pid, "count"), "ok: 1");
}

TEST_F(NativeHandoff, AMoveThatFailedLeavesTheChildAsItWas) {
  const Term pid = start<Obedient>(kA);
  pause(pid);
  seal(pid);
  std::string first, second;
  call_later(pid, "count", first);
  call_later(pid, "count", second);
  EXPECT_EQ(first, "");
  resume(pid);
  EXPECT_EQ(first + second, "ok: 1ok: 2");
}

// The connection of a node that gets such a message closes.
TEST_F(NativeHandoff, AStateLargerThanAMessageDoesNotMove) {
  struct Large : Obedient {
    std::optional<Term> save_state() override { return binary(std::string(64 << 20, 'x')); }
  };
  const Term pid = start<Large>(kA);
  pause(pid);
  EXPECT_NE(seal(pid).find("save_state() gives 67108"), std::string::npos) << outcome;
  resume(pid);
  EXPECT_EQ(ask(kA, pid, "count"), "ok: 1");
}

TEST_F(NativeHandoff, ItAnswersByTheWayInOnlyAndWhatWaitsGoesToTheNewCopyInOrder) {
  const Term old_pid = start<Obedient>(kA);
  ask(kA, old_pid, "count");
  pause(old_pid);
  ASSERT_TRUE(way_in.is_pid());
  std::string waits;
  net.run(kB, [&](ProcessContext& context) { context.cast(old_pid, atom("count")); });
  call_later(old_pid, "count", waits);
  EXPECT_EQ(waits, "");
  EXPECT_EQ(ask(kB, way_in, "count"), "ok: 2");
  const Term new_pid = start<Obedient>(kB, "counter");
  forward(old_pid, new_pid);
  EXPECT_EQ(waits, "ok: 2");
  EXPECT_EQ(ask(kB, old_pid, "count"), "no: noproc");
  EXPECT_EQ(ask(kB, way_in, "count"), "no: noproc");
  EXPECT_EQ(ask(kB, new_pid, "count"), "ok: 3");
}

TEST_F(NativeHandoff, OneThatStaysHandlesInOrderWhatHasWaited) {
  const Term pid = start<Obedient>(kA);
  pause(pid);
  std::string first, second;
  call_later(pid, "count", first);
  call_later(pid, "count", second);
  EXPECT_EQ(first + second, "");
  resume(pid);
  EXPECT_EQ(first + second, "ok: 1ok: 2");
  EXPECT_EQ(ask(kB, way_in, "count"), "no: noproc");
}

// Another member may hold the child by then.
TEST_F(NativeHandoff, APausedChildDoesNotResumeByItself) {
  const Term pid = start<Obedient>(kA);
  pause(pid, std::chrono::seconds(2));
  std::string answer;
  call_later(pid, "count", answer);
  net.advance(std::chrono::seconds(10));
  settle();
  EXPECT_EQ(answer, "");
  resume(pid);
  EXPECT_EQ(answer, "ok: 1");
}

TEST_F(NativeHandoff, OneThatIsPausedAlreadyIsNotPausedTwiceAndItsEndEndsTheWayIn) {
  const Term pid = start<Obedient>(kA);
  pause(pid);
  const Term first = way_in;
  pause(pid);
  EXPECT_NE(error.find("busy"), std::string::npos) << error;
  EXPECT_EQ(stop(kA, pid, std::chrono::seconds(1)), "shutdown");
  EXPECT_EQ(ask(kB, first, "count"), "no: noproc");
}

TEST_F(NativeHandoff, APauseThatTakesTooLongFailsAndIsTakenBack) {
  const Term pid = start<Obedient>(kA);
  begin_pause(pid, std::chrono::milliseconds(10));
  net.advance(std::chrono::milliseconds(50));
  EXPECT_NE(error.find("timeout"), std::string::npos) << error;
  resume(pid);
  EXPECT_EQ(ask(kA, pid, "count"), "ok: 1");
}

TEST_F(NativeHandoff, ASealThatTakesTooLongFailsAndIsTakenBack) {
  const Term pid = start<Obedient>(kA);
  pause(pid);
  as_parent(kA, [&](auto& context, auto& runtime) {
    seal_native(context, runtime, pid, NativeSeal::with_state, std::chrono::milliseconds(10),
                noting());
  });
  net.advance(std::chrono::milliseconds(50));
  EXPECT_NE(outcome.find("timeout"), std::string::npos) << outcome;
  resume(pid);
  EXPECT_EQ(ask(kA, pid, "count"), "ok: 1");
}

TEST_F(NativeHandoff, APauseWaitsForADeferredReply) {
  const Term pid = start<Obedient>(kA);
  spawn(kB, "silent");
  std::string answer;
  net.run(kB, [&](ProcessContext& context) {
    context.call(pid, parse_term("{ask, {silent, 'b@h2'}, nothing}").value(), {}, into(answer));
  });
  settle();
  pause(pid);
  EXPECT_FALSE(way_in.is_pid());
  net.advance(std::chrono::milliseconds(1100));
  settle();
  EXPECT_EQ(answer, "ok: {false,timeout}");
  EXPECT_TRUE(way_in.is_pid());
}

// A caller repeats a call that ends with {shutdown, {moved, _}}, and this one has been delivered.
TEST_F(NativeHandoff, ACallThatIsNeverAnsweredFailsWithAReasonThatIsNotRepeated) {
  const Term pid = start<Obedient>(kA);
  std::string answer;
  call_later(pid, "later", answer);
  pause(pid, std::chrono::seconds(1));
  net.advance(std::chrono::seconds(2));
  settle();
  ASSERT_TRUE(way_in.is_pid());
  forward(pid, start<Obedient>(kB, "counter"));
  EXPECT_EQ(answer, "no: shutdown");
}

TEST_F(NativeHandoff, AHaltedChildHasTerminatedAndStillPassesOnItsMessages) {
  const Term pid = start<Obedient>(kA);
  pause(pid);
  seal(pid);
  bool halted = false;
  as_parent(kA, [&](auto& context, auto& runtime) {
    halt_native(context, runtime, pid, kLimit, [&](ProcessContext&) { halted = true; });
  });
  settle();
  EXPECT_TRUE(halted);
  EXPECT_EQ(journal, (Mail{"terminate shutdown", "gone"}));
  std::string answer;
  call_later(pid, "count", answer);
  EXPECT_EQ(answer, "");
  forward(pid, start<Obedient>(kB, "counter"));
  EXPECT_EQ(answer, "ok: 1");
}

TEST_F(NativeHandoff, AChildWithoutAConflictFunctionSaysThatItHasMergedNothing) {
  const Term pid = start<Obedient>(kA);
  pause(pid);
  as_parent(kA, [&](auto& context, auto& runtime) {
    conflict_native(context, runtime, pid, integer(5), kLimit, noting());
  });
  settle();
  EXPECT_EQ(outcome, "false");
}

}  // namespace
}  // namespace supervisorring
