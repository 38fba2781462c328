// Timers and messages on whole members, over times that a test of real nodes cannot wait for.
#include <gtest/gtest.h>

#include <fstream>
#include <iterator>
#include <string>
#include <vector>

#include "sim_cluster.h"
#include "storage/interface/backup_record.h"
#include "storage/interface/store.h"
#include "supervision/timers/activation_guard.h"
#include "supervision/timers/sender_cache.h"
#include "supervisorring/external_format.h"
#include "term_test_kit.h"
#include "test_paths.h"
#include "worker/server/message_table.h"

namespace supervisorring::messages_test {
namespace {

using test::T;

using std::chrono::milliseconds;
using std::chrono::minutes;
using std::chrono::seconds;

class SavedMessages : public ::testing::Test {
 protected:
  explicit SavedMessages(milliseconds passivate_after = milliseconds(100))
      : cluster({.children = 0,
                 .partitions = PartitionPolicy::quorum,
                 .keeps_list = true,
                 .journals = true,
                 .registered = false,
                 .states_on_disk = true,
                 .passivate_after = passivate_after}) {
    start();
  }

  void start() {
    cluster.start(kMember);
    cluster.advance(seconds(3));
  }
  std::string ask(const char* id, const std::string& request) {
    return to_text(cluster.ask(kMember, id, parse_term(request).value()).value());
  }
  Term store(const std::string& request) {
    return cluster.rpc(kMember, "store", {parse_term(request).value()});
  }
  Term operate(const std::string& request) { return store("{messages,counters," + request + "}"); }
  std::size_t rows_of(const std::string& id) {
    return store("{read,counters," + id + "}")[1][1].size();
  }
  // Returns {Pending, Overdue, Dead}.
  std::string figures(const char* member = kMember) {
    const Term servers = cluster.rpc(member, "status", {}).at("supervisors")[0].at("servers");
    return to_text(tuple(servers.at("pending_messages"), servers.at("overdue_messages"),
                         servers.at("dead_letters")));
  }

  static constexpr const char* kMember = "a@h1";
  sim::SimCluster cluster;
};

TEST_F(SavedMessages, ATimerFiresOnTimeAndKeepsNoProcessUntilThen) {
  ask("c1", "{schedule,name,{rang},20000,0}");
  cluster.advance(milliseconds(19'900));
  EXPECT_TRUE(cluster.copies(kMember).empty());
  EXPECT_EQ(figures(), "{1,0,0}");
  cluster.advance(milliseconds(120));
  EXPECT_EQ(ask("c1", "get_state"), "[{rang}]");
  EXPECT_EQ(rows_of("c1"), 0U);
}

// The delays lie around the horizon of the alarms, and the pauses meet each phase of the probes.
TEST_F(SavedMessages, ATimerFiresOnTimeAfterTheScanHasRested) {
  ask("far", "{schedule,name,{rang},86400000,0}");
  for (int delay = 2'900; delay < 5'000; delay += 70) {
    const std::string id = "c" + std::to_string(delay);
    cluster.advance(seconds(10));
    ask(id.c_str(), "{schedule,name,{rang}," + std::to_string(delay) + ",0}");
    cluster.advance(milliseconds(delay + 20));
    EXPECT_EQ(ask(id.c_str(), "get_state"), "[{rang}]") << delay;
  }
}

TEST_F(SavedMessages, AllMembersHaveTheCountsEvenAfterTheOneThatCountsHasGone) {
  for (const char* const member : {"b@h2", "c@h3"}) {
    cluster.start(member, kMember);
    cluster.advance(seconds(5));
  }
  ask("c1", "{schedule,name,{rang},20000,0}");
  cluster.advance(seconds(5));
  EXPECT_EQ(figures("c@h3"), "{1,0,0}");
  cluster.crash(kMember);
  cluster.advance(seconds(25));
  EXPECT_EQ(figures("c@h3"), "{0,0,0}");
}

TEST_F(SavedMessages, MissedPeriodsFireOnce) {
  ask("c1", "{schedule,name,{tick},60000,60000}");
  cluster.advance(seconds(1));
  cluster.crash(kMember);
  cluster.advance(minutes(60));
  start();
  cluster.advance(seconds(50));
  EXPECT_EQ(ask("c1", "get_state"), "[{tick}]");
  cluster.advance(seconds(10));
  EXPECT_EQ(ask("c1", "get_state"), "[{tick},{tick}]");
}

TEST_F(SavedMessages, AReceiptGoesAfterItsMessage) {
  ask("c1", "{tell,counters,c2,{hello}}");
  cluster.advance(seconds(194));
  EXPECT_EQ(rows_of("c1"), 0U);
  EXPECT_EQ(rows_of("c2"), 1U);
  cluster.advance(seconds(46));
  EXPECT_EQ(rows_of("c2"), 0U);
  EXPECT_EQ(ask("c2", "get_state"), "[{hello}]");
}

// The activation for an overdue timer hangs in each run of the member.
class AHangingActivation : public SavedMessages {
 protected:
  AHangingActivation() {
    ask("c1", "{schedule,name,{rang},5000,0}");
    cluster.advance(seconds(1));
    cluster.crash(kMember);
    cluster.advance(seconds(10));
  }
  void crash_after(int runs, Duration lifetime) {
    for (; runs > 0; --runs) {
      cluster.start(kMember);
      cluster.slow_children(kMember, Instant::max());
      cluster.advance(lifetime);
      cluster.crash(kMember);
    }
  }
  bool is_quarantined() {
    return cluster.rpc(kMember, "status", {}).at("supervisors")[0].at("quarantined") == integer(1);
  }
};

TEST_F(AHangingActivation, IsQuarantinedIfItsMemberKeepsDyingDuringIt) {
  crash_after(4, seconds(3));
  start();
  EXPECT_TRUE(is_quarantined());
  cluster.rpc(kMember, "restart_child", {atom("counters"), atom("c1")});
  cluster.advance(seconds(15));
  EXPECT_EQ(ask("c1", "get_state"), "[{rang}]");
}

TEST_F(AHangingActivation, IsNotBlamedForLaterDeaths) {
  crash_after(8, seconds(25));
  start();
  EXPECT_FALSE(is_quarantined());
  EXPECT_EQ(ask("c1", "get_state"), "[{rang}]");
}

TEST_F(AHangingActivation, LeavesNoMarksOnceItHasSucceeded) {
  crash_after(3, seconds(3));
  start();
  cluster.advance(minutes(11));
  ask("c1", "{schedule,name,{again},5000,0}");
  cluster.crash(kMember);
  cluster.advance(seconds(10));
  crash_after(3, seconds(3));
  start();
  EXPECT_FALSE(is_quarantined());
  EXPECT_EQ(rows_of("c1"), 0U);
}

TEST(ActivationMarks, OfVersion1AreRead) {
  std::ifstream file(test_paths::golden("activation-mark-1.term"), std::ios::binary);
  const Term stored = decode_whole(Bytes(std::istreambuf_iterator<char>(file), {})).value();
  const ActivationMark mark = ActivationMark::from(stored[0], stored[1]).value_or(ActivationMark{});
  EXPECT_EQ(mark.count, 2);
  EXPECT_EQ(mark.node, atom("a@h"));
  EXPECT_EQ(tuple(mark.name(tuple(atom("pool"), integer(7))), mark.value()), stored);
}

class ADeliveredMessage : public SavedMessages {
 protected:
  ADeliveredMessage() : SavedMessages(minutes(1)) {
    ask("c1", "{tell,counters,c2,{hello}}");
    cluster.advance(milliseconds(300));
    EXPECT_EQ(ask("c2", "get_state"), "[{hello}]");
    EXPECT_EQ(rows_of("c1"), 1U);
  }
};

TEST_F(ADeliveredMessage, IsErasedByASilentSender) {
  cluster.advance(milliseconds(700));
  EXPECT_EQ(rows_of("c1"), 0U);
}

TEST_F(ADeliveredMessage, IsErasedByASenderThatIsTerminated) {
  cluster.rpc(kMember, "terminate_child", {atom("counters"), atom("c1")});
  cluster.advance(milliseconds(300));
  EXPECT_EQ(rows_of("c1"), 0U);
  EXPECT_EQ(cluster.copies(kMember).size(), 1U);
}

TEST_F(ADeliveredMessage, CountsOnceIfACrashLosesItsErasure) {
  cluster.crash(kMember);
  cluster.advance(minutes(10));
  start();
  cluster.advance(seconds(10));
  EXPECT_EQ(rows_of("c1"), 0U);
  EXPECT_EQ(ask("c2", "get_state"), "[{hello}]");
}

TEST_F(SavedMessages, TheChecksOfOneSenderShareARecentRead) {
  std::vector<ServerAccess::Rows> reads;
  SenderCache senders(
      [&](ProcessContext&, const Term&, const auto& then) { reads.push_back(then); });
  const auto run = [&](const ProcessWork& work) {
    cluster.network().run(kMember, work);
    cluster.advance(milliseconds(1));
  };
  std::vector<bool> needed;
  const auto check = [&](const char* target, const char* origin, int counter) {
    run([&](ProcessContext& context) {
      senders.check(context, {atom("sender"), atom(target), binary(origin), counter},
                    [&](ProcessContext&, bool is_needed) { needed.push_back(is_needed); });
    });
  };
  const auto message = [](int counter) {
    return MessageRow{
        RowQueue(tuple(atom("message"), atom("a"))), counter, {binary("o"), counter}, {}, {}};
  };
  check("a", "o", 4);
  check("a", "o", 5);
  run([&](ProcessContext& context) { reads.at(0)(context, std::vector{message(7), message(5)}); });
  check("a", "o", 6);
  check("b", "o", 6);
  check("a", "other", 6);
  EXPECT_EQ(reads.size(), 1U);
  cluster.advance(SenderCache::kMaxAge);
  check("b", "o", 6);
  run([&](ProcessContext& context) { reads.at(1)(context, Error{"no_quorum"}); });
  EXPECT_EQ(needed, (std::vector{false, true, true, false, false, true}));
}

TEST_F(SavedMessages, TheCachedPidOfAPassivatedServerCausesNoDelay) {
  ask("c1", "{tell,counters,c2,{first}}");
  cluster.advance(seconds(3));
  ASSERT_TRUE(cluster.copies(kMember).empty());
  ask("c1", "{tell,counters,c2,{second}}");
  cluster.advance(milliseconds(20));
  EXPECT_EQ(ask("c2", "get_state"), "[{first},{second}]");
}

TEST_F(SavedMessages, ATerminatedServerIsWokenByItsNewOwner) {
  std::vector<std::string> ids(16);
  for (std::size_t index = 0; index < ids.size(); ++index) ids[index] = "s" + std::to_string(index);
  for (const std::string& id : ids) {
    ask(id.c_str(), "{schedule,name,{rang},20000,0}");
    EXPECT_EQ(cluster.rpc(kMember, "terminate_child", {atom("counters"), atom(id)}), atom("ok"));
  }
  cluster.start("b@h2", kMember);
  cluster.advance(seconds(25));
  for (const std::string& id : ids) EXPECT_EQ(ask(id.c_str(), "get_state"), "[{rang}]") << id;
}

TEST_F(SavedMessages, AnUnavailableTargetIsOverdueAndDelaysNoOther) {
  ask("c1", "{tell,unknown,c2,{waits}}");
  ask("c1", "{tell,counters,c2,{passes}}");
  cluster.advance(milliseconds(50));
  EXPECT_EQ(ask("c2", "get_state"), "[{passes}]");
  cluster.advance(minutes(3));
  EXPECT_EQ(figures(), "{1,1,0}");
  EXPECT_TRUE(cluster.network().logged(kMember, "no member runs that supervisor"));
  EXPECT_EQ(to_text(operate("{overdue,start}")), "{ok,[c1],done}");
  EXPECT_TRUE(operate("{retry,c1,1}").is_tagged("error", 2));
  EXPECT_EQ(operate("{drop,c1,1}"), atom("ok"));
  EXPECT_EQ(rows_of("c1"), 0U);
}

TEST_F(SavedMessages, ADeadLetterMakesWayAndCanBeRetried) {
  ask("c1", "{tell,counters,c2,{not_first}}");
  ask("c1", "{tell,counters,c2,{next}}");
  ask("c3", "{schedule,name,{not_first},0,0}");
  cluster.advance(seconds(85));
  EXPECT_EQ(ask("c2", "get_state"), "[]");
  cluster.advance(seconds(15));
  EXPECT_EQ(figures(), "{0,0,2}");
  const Term dead = operate("{list,c2}")[1][0];
  EXPECT_EQ(to_text(dead.at("from")), "{counters,c1}");
  const std::string retry = "{retry,c2," + to_text(dead.at("number")) + "}";
  EXPECT_EQ(operate(retry), atom("ok"));
  EXPECT_TRUE(operate(retry).is_tagged("error", 2));
  cluster.advance(seconds(3));
  EXPECT_EQ(ask("c2", "get_state"), "[{next},{not_first}]");
  EXPECT_EQ(to_text(operate("{dead,start}")), "{ok,[c3],done}");
}

// A message that arrived before its target's page would make the restore skip that target.
TEST_F(SavedMessages, NoMemberDeliversWhileARestoreGoesOn) {
  cluster.start("b@h2", kMember);
  cluster.advance(seconds(10));
  ask("c1", "{tell,counters,c1,{saved}}");
  cluster.advance(seconds(1));
  const Term record = decode_whole(store("{read,counters,c1}")[1][0].bytes()).value();
  const auto restore = [&](const std::vector<Term>& page) {
    return to_text(
        cluster.rpc(kMember, "store", {tuple(atom("import"), Term::list(page), atom("false"))}));
  };
  constexpr int kSenders = 16;  // Each member owns some.
  const Term target = tuple(atom("counters"), atom("c2"));
  std::vector<Term> senders;
  MessageTable outbox(binary("origin"), {});
  outbox.post(MessageTable::tell(target, tuple(atom("told")), WallMs{1}));
  senders.reserve(kSenders);
  for (int id = 0; id < kSenders; ++id)
    senders.push_back(to_term(BackupRecord{.child = {target[0], atom("s" + std::to_string(id))},
                                           .value = store::Value::of(external_form(record)),
                                           .side_rows = outbox.side_rows()}));
  EXPECT_EQ(cluster.rpc(kMember, "store", {T("{restore,pause}")}), atom("ok"));
  EXPECT_EQ(restore(senders), "{ok,0}");
  for (int page = 0; page < 5; ++page) {
    cluster.advance(seconds(4));
    restore({tuple(atom("state"), tuple(atom("counters"), integer(kSenders + page)), record)});
  }
  EXPECT_EQ(restore({tuple(atom("state"), target, record)}), "{ok,0}");
  EXPECT_EQ(cluster.rpc(kMember, "store", {T("{restore,resume}")}), atom("ok"));
  cluster.advance(seconds(8));
  EXPECT_EQ(std::stoi(ask("c2", "get")), kSenders + 1);
}

TEST_F(SavedMessages, APeriodGoesOnAfterARestartWithACorrectedClock) {
  cluster.network().skew_wall_clock(kMember, std::chrono::hours(24));
  cluster.advance(seconds(1));
  ask("c1", "{schedule,name,{tick},20000,20000}");
  cluster.advance(seconds(1));
  cluster.crash(kMember);
  cluster.network().skew_wall_clock(kMember, {});
  start();
  cluster.advance(seconds(25));
  EXPECT_NE(ask("c1", "get_state"), "[]");
}

TEST_F(SavedMessages, AMemberThatJoinsWithAWrongClockGoesByTheRings) {
  std::vector<std::string> ids(16);
  for (std::size_t index = 0; index < ids.size(); ++index) ids[index] = "s" + std::to_string(index);
  for (const std::string& id : ids) ask(id.c_str(), "{schedule,name,{rang},60000,0}");
  cluster.network().skew_wall_clock("b@h2", std::chrono::hours(24));
  cluster.start("b@h2", kMember);
  cluster.advance(seconds(50));
  EXPECT_TRUE(cluster.network().logged(kMember, "the clock of b@h2 is 86400 s ahead"));
  for (const std::string& id : ids) EXPECT_EQ(ask(id.c_str(), "get_state"), "[]") << id;
  cluster.advance(seconds(11));
  for (const std::string& id : ids) EXPECT_EQ(ask(id.c_str(), "get_state"), "[{rang}]") << id;
}

TEST_F(SavedMessages, ABurstOfTimersLetsCallsThrough) {
  constexpr int kTimers = 200;
  for (int name = 0; name < kTimers; ++name)
    ask("c1", "{schedule," + std::to_string(name) + ",{rang},20000,0}");
  const Instant thaw = cluster.network().time().now + seconds(30);
  cluster.slow_children(kMember, thaw);
  cluster.advance(thaw - cluster.network().time().now + milliseconds(2));
  EXPECT_LT(std::stoi(ask("c1", "get")), kTimers / 2);
  cluster.advance(seconds(5));
  EXPECT_EQ(std::stoi(ask("c1", "get")), kTimers);
}

}  // namespace
}  // namespace supervisorring::messages_test
