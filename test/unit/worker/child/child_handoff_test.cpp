#include "obedient_child.h"

namespace supervisorring::obedient {
namespace {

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
    way_in = Term();
    error.clear();
    as_parent(kA, [&](auto& context, auto& runtime) {
      pause_native(context, runtime, pid, limit, [this](ProcessContext&, Result<Term> given) {
        way_in = given ? *given : Term();
        error = given ? "" : given.error();
      });
    });
  }
  void pause(const Term& pid, Duration limit = kLimit) {
    begin_pause(pid, limit);
    settle();
  }
  std::string seal(const Term& pid) {
    as_parent(kA, [&](auto& context, auto& runtime) {
      seal_native(context, runtime, pid, NativeSeal::with_state, kLimit, noting());
    });
    settle();
    return outcome;
  }
  std::string release(const std::string& node, const Term& pid, std::int64_t state) {
    as_parent(node, [&](auto& context, auto& runtime) {
      load_native(context, runtime, pid, {integer(state)}, kLimit,
                  [then = noting()](ProcessContext& own, const CallResult& result) {
                    then(own,
                         result.ok ? Result<Term>(result.value) : Error{to_text(result.value)});
                  });
    });
    settle();
    return outcome;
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
  void forward(const Term& pid, const Term& new_pid) {
    begin_forward(pid, new_pid);
    settle();
  }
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

TEST_F(NativeHandoff, AStateLargerThanTheLimitDoesNotMove) {
  struct Large : Obedient {
    std::optional<Term> save_state() override {
      return Term::list(std::vector(1025, binary(std::string(1 << 20, 'x'))));
    }
  };
  const Term pid = start<Large>(kA);
  pause(pid);
  EXPECT_NE(seal(pid).find("save_state() gives 1074790400"), std::string::npos) << outcome;
  resume(pid);
  EXPECT_EQ(ask(kA, pid, "count"), "ok: 1");
}

TEST_F(NativeHandoff, AStateThatTheTargetCannotDecodeDoesNotMove) {
  struct Deep : Obedient {
    std::optional<Term> save_state() override {
      Term state;
      for (std::size_t depth = 0; depth < kMaxTermDepth; ++depth) state = tuple(state);
      return state;
    }
  };
  const Term pid = start<Deep>(kA, "deep");
  pause(pid);
  EXPECT_NE(seal(pid).find("a member cannot receive"), std::string::npos) << outcome;
  resume(pid);
  EXPECT_EQ(ask(kA, pid, "count"), "ok: 1");
}

TEST_F(NativeHandoff, AStateOfTooManyElementsForOneMessageGoesInPieces) {
  struct Wide : Obedient {
    std::optional<Term> save_state() override {
      return Term::list(std::vector(1000, Term::string(std::string(9000, 'x'))));
    }
  };
  const Term pid = start<Wide>(kA, "wide");
  pause(pid);
  EXPECT_EQ(seal(pid), "{pieces,9003007}");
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
    conflict_native(context, runtime, pid, tuple(integer(5)), kLimit, noting());
  });
  settle();
  EXPECT_EQ(outcome, "false");
}

}  // namespace
}  // namespace supervisorring::obedient
