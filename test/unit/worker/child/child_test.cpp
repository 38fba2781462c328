#include "obedient_child.h"

namespace supervisorring::obedient {
namespace {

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
  const Instant now = net.time().now;
  EXPECT_TRUE(runtimes.at(kA).stuck_children(now).empty()) << "it is too early for an alarm";
  EXPECT_EQ(to_text(runtimes.at(kA).stuck_children(now + kRunawayAfter).at(0).name), "stuck");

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
            (Mail{"{tag,{ok,0}}", "{tag,{error,{unknown_system_msg,strange}}}"}));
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

}  // namespace
}  // namespace supervisorring::obedient
