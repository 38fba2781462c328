#include "sup_supervisor_fixture.h"

namespace supervisorring {
namespace {

using LocalSupervisor = SupervisorFixture;

TEST_F(LocalSupervisor, AStartedChildIsAnsweredWithItsPid) {
  const Term reply = start("a");
  ASSERT_TRUE(reply.is_tagged("ok", 2));
  EXPECT_EQ(sup->which_children(), list({tuple(atom("a"), reply[1], atom("worker"), T("[m]"))}));
}

TEST_F(LocalSupervisor, AnIdThatRunsIsAlreadyStartedAndOneThatIsDownIsAlreadyPresent) {
  const Term pid = start("a")[1];
  EXPECT_EQ(start("a"), tuple(atom("error"), tuple(atom("already_started"), pid)));
  EXPECT_EQ(call("{terminate_child, a}"), atom("ok"));
  EXPECT_EQ(start("a"), T("{error, already_present}"));
}

TEST_F(LocalSupervisor, NewChildrenAreRefusedFromMaxChildrenOnAndThoseThatComeOverAreTaken) {
  make("#{max_children => 2}");
  hold_starts = true;
  const auto start_new = [this](const std::string& id) {
    return call("{start_new_child, {" + id + ",{m,f,[]},permanent,5000,worker,[m]}}");
  };
  start_new("a"), start_new("b");
  EXPECT_EQ(start_new("c"), T("{error, max_children}")) << "two are starting";
  started(held[0], new_pid()), started(held[1], new_pid());
  hold_starts = false;
  EXPECT_EQ(start_new("c"), T("{error, max_children}")) << "two run";
  EXPECT_EQ(start_new("a"), tuple(atom("error"), tuple(atom("already_started"), pid_of("a"))));
  EXPECT_TRUE(start("d").is_tagged("ok", 2)) << "as another member hands it over";
  exits("a", "boom");
  EXPECT_TRUE(pid_of("a").is_pid()) << "a restart is nothing new";
  for (const char* id : {"a", "d"}) call(tuple(atom("terminate_child"), atom(id)));
  EXPECT_TRUE(start_new("c").is_tagged("ok", 2));
}

TEST_F(LocalSupervisor, AMalformedSpecIsAnsweredWithOtpsTerm) {
  EXPECT_EQ(start("a", "forever"), T("{error, {invalid_restart_type, forever}}"));
  EXPECT_EQ(call("{start_child, x}"), T("{error, {invalid_child_spec, x}}"));
}

TEST_F(LocalSupervisor, AFailedStartAnswersReasonAndChildRecordAndForgetsTheChild) {
  fail_starts = 1;
  EXPECT_EQ(
      start("a"),
      T("{error, {broken, {child, undefined, a, {m,f,[]}, permanent, false, 5000, worker, [m]}}}"));
  EXPECT_EQ(call("which_children"), T("[]"));
}

TEST_F(LocalSupervisor, AStartThatIsIgnoredLeavesThePermanentChildDownAndForgetsTheTemporaryOne) {
  hold_starts = true;
  for (const char* restart : {"permanent", "temporary"}) {
    start(restart, restart);
    started(held.back(), atom("undefined"));
    EXPECT_EQ(replies[next_call - 1], T("{ok, undefined}"));
  }
  EXPECT_EQ(call("which_children"), T("[{permanent, undefined, worker, [m]}]"));
}

TEST_F(LocalSupervisor, ExitsAndRestartTypesDecideAsInOtp) {
  const char* reasons[] = {"normal", "shutdown", "{shutdown, x}", "boom", "killed"};
  make("{one_for_one, 100, 5}");
  for (const char* reason : reasons) {
    for (const char* type : {"permanent", "transient", "temporary"}) {
      start("a", type);
      const int before = starts;
      exits("a", reason);
      const bool abnormal =
          std::string_view(reason) == "boom" || std::string_view(reason) == "killed";
      const bool restarts = std::string_view(type) == "permanent" ||
                            (std::string_view(type) == "transient" && abnormal);
      EXPECT_EQ(starts, before + (restarts ? 1 : 0)) << type << " " << reason;
      if (std::string_view(type) == "temporary") EXPECT_FALSE(sup->find(atom("a")));
      else
        EXPECT_EQ(sup->find(atom("a"))->state,
                  restarts ? Supervisor::ChildState::running : Supervisor::ChildState::down);
      call("{terminate_child, a}");
      call("{delete_child, a}");
    }
  }
}

TEST_F(LocalSupervisor, OneRestartTooManyEndsAllChildrenAndThenTheSupervisorWithShutdown) {
  start("a");
  start("b");
  for (int i = 0; i < 3; ++i) exits("a", "boom");
  EXPECT_FALSE(end);
  exits("a", "boom");
  EXPECT_EQ(end, atom("shutdown"));
  EXPECT_EQ(sup->active(), 0u);
  EXPECT_NE(reports.back().find("reached_max_restart_intensity"), std::string::npos);
}

TEST_F(LocalSupervisor, AFailedRestartIsTriedAgainAndEveryTryCounts) {
  start("a");
  fail_starts = 2;
  exits("a", "boom");
  EXPECT_EQ(sup->find(atom("a"))->state, Supervisor::ChildState::running);
  EXPECT_EQ(starts, 4);
  fail_starts = 100;
  now += std::chrono::seconds(20);
  exits("a", "boom");
  EXPECT_EQ(end, atom("shutdown"));
  EXPECT_EQ(starts, 7);  // three tries, the fourth restart is one too many
}

TEST_F(LocalSupervisor, WhileARestartFailsTheChildIsRestarting) {
  start("a");
  hold_starts = true;
  exits("a", "boom");
  EXPECT_EQ(call("which_children"), T("[{a, restarting, worker, [m]}]"));
  EXPECT_EQ(call("count_children"), T("[{specs,1},{active,0},{supervisors,0},{workers,1}]"));
  EXPECT_EQ(call("{restart_child, a}"), atom("no_reply_yet"));
  EXPECT_EQ(call("{delete_child, a}"), atom("no_reply_yet"));
  not_started(held.back());
  EXPECT_EQ(replies[next_call - 2], T("{error, restarting}"));
  EXPECT_EQ(replies[next_call - 1], T("{error, restarting}"));
  EXPECT_EQ(held.size(), 2u);  // tried again
}

TEST_F(LocalSupervisor, TerminatingARestartingChildEndsTheTries) {
  start("a");
  hold_starts = true;
  exits("a", "boom");
  EXPECT_EQ(call("{terminate_child, a}"), atom("no_reply_yet"));
  EXPECT_EQ(abandoned.size(), 1u);
  not_started(held.back());
  EXPECT_EQ(replies[next_call - 1], atom("ok"));
  EXPECT_EQ(sup->find(atom("a"))->state, Supervisor::ChildState::down);
  EXPECT_EQ(held.size(), 1u);
}

TEST_F(LocalSupervisor, UnknownRunningAndTerminatedIdsAnswerAsInOtp) {
  for (const char* what : {"terminate_child", "restart_child", "delete_child", "get_childspec"})
    EXPECT_EQ(call(tuple(atom(what), atom("nobody"))), T("{error, not_found}")) << what;
  start("a");
  EXPECT_EQ(call("{restart_child, a}"), T("{error, running}"));
  EXPECT_EQ(call("{delete_child, a}"), T("{error, running}"));
  EXPECT_EQ(call("{terminate_child, a}"), atom("ok"));
  EXPECT_EQ(call("{terminate_child, a}"), atom("ok"));
  EXPECT_EQ(call("which_children"), T("[{a, undefined, worker, [m]}]"));
  EXPECT_TRUE(call("{restart_child, a}").is_tagged("ok", 2));
  EXPECT_EQ(call("{terminate_child, a}"), atom("ok"));
  EXPECT_EQ(call("{delete_child, a}"), atom("ok"));
  EXPECT_EQ(call("which_children"), T("[]"));
}

TEST_F(LocalSupervisor, ATerminatedTemporaryChildIsForgotten) {
  start("a", "temporary");
  EXPECT_EQ(call("{terminate_child, a}"), atom("ok"));
  EXPECT_EQ(call("{restart_child, a}"), T("{error, not_found}"));
}

TEST_F(LocalSupervisor, AFailedRestartChildAnswersTheReasonAndLeavesTheChildDown) {
  start("a");
  call("{terminate_child, a}");
  fail_starts = 1;
  EXPECT_EQ(call("{restart_child, a}"), T("{error, broken}"));
  EXPECT_EQ(sup->find(atom("a"))->state, Supervisor::ChildState::down);
}

TEST_F(LocalSupervisor, GetChildspecGivesTheMapAndNoArgumentsOfATemporaryChild) {
  call("{start_child, {a,{m,f,[1]},transient,brutal_kill,worker,dynamic}}");
  EXPECT_EQ(call("{get_childspec, a}"),
            T("{ok, #{id => a, start => {m,f,[1]}, restart => transient, significant => false, "
              "shutdown => brutal_kill, type => worker, modules => dynamic}}"));
  start("t", "temporary");
  EXPECT_EQ(*call("{get_childspec, t}")[1].find("start"), T("{m,f,undefined}"));
}

TEST_F(LocalSupervisor, BrutalKillIsKillAndATimeoutEndsInKill) {
  start("b", "permanent", "brutal_kill");
  const Term brutal = pid_of("b");
  call("{terminate_child, b}");
  EXPECT_EQ(signals, std::vector<Term>{tuple(brutal, atom("kill"))});
  signals.clear();
  ignore_signals = true;
  start("s", "permanent", "1000");
  const Term slow = pid_of("s");
  EXPECT_EQ(call("{terminate_child, s}"), atom("no_reply_yet"));
  EXPECT_EQ(signals, std::vector<Term>{tuple(slow, atom("shutdown"))});
  ASSERT_EQ(sup->next_timeout(), now + std::chrono::seconds(1));
  now += std::chrono::seconds(1);
  sup->timeout(now);
  drive();
  EXPECT_EQ(signals.back(), tuple(slow, atom("kill")));
  EXPECT_EQ(replies[next_call - 1], atom("ok"));
  EXPECT_FALSE(sup->next_timeout());
}

TEST_F(LocalSupervisor, AnInfiniteShutdownWaits) {
  ignore_signals = true;
  start("i", "permanent", "infinity");
  call("{terminate_child, i}");
  EXPECT_FALSE(sup->next_timeout());
  sup->exited(pid_of("i"), atom("shutdown"), now);
  drive();
  EXPECT_EQ(replies[next_call - 1], atom("ok"));
}

TEST_F(LocalSupervisor, AnotherReasonThanTheOneAskedForIsReported) {
  exit_reason = atom("boom");
  start("a");
  call("{terminate_child, a}");
  ASSERT_EQ(reports.size(), 1u);
  EXPECT_NE(reports[0].find("shutdown_error"), std::string::npos);
}

TEST_F(LocalSupervisor, StoppingEndsTheNewestChildFirst) {
  std::vector<Term> pids;
  for (const char* id : {"a", "b", "c"}) pids.push_back(start(id)[1]);
  stop();
  EXPECT_EQ(signals,
            (std::vector<Term>{tuple(pids[2], atom("shutdown")), tuple(pids[1], atom("shutdown")),
                               tuple(pids[0], atom("shutdown"))}));
  EXPECT_EQ(end, atom("shutdown"));
}

TEST_F(LocalSupervisor, StoppingGivesUpAStartThatIsUnderWayAndEndsWhatStillComes) {
  hold_starts = true;
  start("a");
  stop();
  EXPECT_FALSE(end);
  EXPECT_EQ(abandoned, std::vector<StartToken>{held[0].token});
  started(held[0], new_pid());
  EXPECT_EQ(end, atom("shutdown"));
  EXPECT_EQ(signals.size(), 1u);
}

TEST_F(LocalSupervisor, OfManySimultaneousStartsOfOneIdOneIsOkAndTheRestAlreadyStartedWithThatPid) {
  hold_starts = true;
  for (int i = 0; i < 1000; ++i) start("a");
  ASSERT_EQ(held.size(), 1u);
  const Term pid = new_pid();
  started(held[0], pid);
  EXPECT_EQ(replies[1], tuple(atom("ok"), pid));
  for (CallId call = 2; call <= 1000; ++call)
    EXPECT_EQ(replies[call], tuple(atom("error"), tuple(atom("already_started"), pid)));
}

TEST_F(LocalSupervisor, RequestsForAChildThatStartsWaitInOrder) {
  hold_starts = true;
  start("a");
  const CallId first = next_call;
  call("{terminate_child, a}");
  call("{delete_child, a}");
  call("{get_childspec, a}");
  started(held[0], new_pid());
  EXPECT_EQ(replies[first], atom("ok"));
  EXPECT_EQ(replies[first + 1], atom("ok"));
  EXPECT_EQ(replies[first + 2], T("{error, not_found}"));
}

TEST_F(LocalSupervisor, AChildThatWasMovedAwayIsForgottenAndItsEndIsOfNoInterest) {
  const Term pid = start("a")[1];
  sup->moved_away(atom("a"), now);
  sup->exited(pid, atom("boom"), now);
  drive();
  EXPECT_EQ(starts, 1);
  EXPECT_EQ(call("which_children"), T("[]"));
}

TEST_F(LocalSupervisor, AChildThatCrashesDuringItsHandoffIsForgottenAndCountsAsNoRestart) {
  make("{one_for_one, 0, 5}");
  sup->set_handing_off(start("a")[1], true);
  exits("a", "boom");
  EXPECT_EQ(state_of("a"), "unknown");
  EXPECT_EQ(starts, 1);
  EXPECT_FALSE(end);
}

TEST_F(LocalSupervisor, AnExcusedChildRestartsOnceOutsideTheIntensity) {
  make("{one_for_one, 0, 5}");
  start("a");
  sup->set_excused(atom("a"), true);
  exits("a", "no_quorum");
  EXPECT_EQ(state_of("a"), "running");
  EXPECT_FALSE(end);
  exits("a", "boom");
  EXPECT_TRUE(end);
}

TEST_F(LocalSupervisor, ALostChildRestartsAloneAndOutsideTheIntensity) {
  make("{one_for_all, 0, 5}");
  start("a");
  const Term sibling = start("b")[1];
  for (const char* const reason :
       {"{cpp_fault, <<>>}", "{shutdown, workers_restarted}", "{shutdown, {workers_died, <<>>}}"}) {
    exits("a", reason);
    EXPECT_EQ(state_of("a"), "running") << reason;
  }
  EXPECT_EQ(sup->find(atom("b"))->pid, sibling);
  EXPECT_FALSE(end);
}

TEST_F(LocalSupervisor, AnAdoptedChildTakesItsReservedPlaceAndIsRestartedLikeAnyOther) {
  const std::uint64_t place = sup->reserve_place();
  start("later");
  sup->adopt(std::get<ChildSpec>(
                 check_child_spec(T("{a,{m,f,[]},permanent,5000,worker,[m]}"), std::nullopt)),
             new_pid(), place);
  EXPECT_EQ(table(), "a later ");
  happened();
  exits("a", "boom");
  EXPECT_EQ(happened(), "+a");
}

TEST_F(LocalSupervisor, AReplacementIsToldWhomItReplaces) {
  const Term pid = start("a")[1];
  hold_starts = true;
  exits("a", "boom");
  EXPECT_EQ(held.back().replaces, pid);
}

TEST_F(LocalSupervisor, AnUnknownRequestIsAnsweredWithAnError) {
  EXPECT_EQ(call("what"), T("{error, {unknown_call, what}}"));
}

}  // namespace
}  // namespace supervisorring
