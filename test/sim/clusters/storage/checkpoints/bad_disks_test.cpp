// Whole members under quorum, some of whose disks are slow, hang, are full or go back in time.
#include <gtest/gtest.h>

#include "api/http/site.h"
#include "sim_cluster.h"

namespace supervisorring::bad_disks_test {
namespace {

using sim::DiskFault;
using sim::SimCluster;
using std::chrono::milliseconds;
using std::chrono::seconds;

const std::string kA = "n1@h1", kB = "n2@h2", kC = "n3@h3", kD = "n4@h4", kCopy = "copy@shelf";

class BadDisks : public testing::Test {
 protected:
  void SetUp() override {
    cluster.start(kA);
    start({kB, kC});
    ASSERT_EQ(increment(), 1);
    cluster.advance(seconds(2));
  }
  void start(const std::vector<std::string>& names) {
    for (const std::string& name : names) cluster.start(name, name == kA ? kB : kA);
    cluster.advance(seconds(15));
  }
  void kill_all() {
    for (const std::string& name : cluster.running()) cluster.crash(name);
  }
  std::optional<std::int64_t> increment() { return cluster.increment(kA, "c1"); }
  std::string why_unready(const std::string& name) {
    return why_not_ready(cluster.rpc(name, "status", {}));
  }
  void expect_that_b_and_c_wait_for_a(std::int64_t count) {
    start({kB, kC});
    EXPECT_TRUE(why_unready(kB).starts_with("the latest checkpoints may be only on [n1@h1]"))
        << why_unready(kB);
    start({kA});
    EXPECT_EQ(cluster.count(kB, "c1"), count);
  }
  void expect_report_of_loss(const std::string& name, const char* proof) {
    EXPECT_TRUE(cluster.network().logged(name, proof));
    const Term health = cluster.rpc(name, "status", {}).at("health");
    ASSERT_EQ(health.at("verdict"), atom("degraded"));
    EXPECT_EQ(health.at("problems")[0].at("cause"), atom("lost_writes"));
  }
  // Only a and c get the third increment.
  void copy_c_and_go_on() {
    cluster.copy_directory(kC, kCopy, SimCluster::Volume::moved);
    ASSERT_EQ(increment(), 2);
    cluster.advance(seconds(2));
    cluster.crash(kB);
    cluster.advance(seconds(10));
    ASSERT_EQ(increment(), 3);
    cluster.advance(seconds(2));
    kill_all();
  }

  SimCluster cluster{{.children = 1,
                      .partitions = PartitionPolicy::quorum,
                      .keeps_list = true,
                      .saves = true,
                      .registered = false,
                      .states_on_disk = true,
                      .has_files = true,
                      .longest_write = milliseconds(5)}};
};

TEST_F(BadDisks, OfAMajorityLoseNothingInAGracefulStop) {
  for (const auto& name : {kB, kC}) cluster.set_disk_fault(name, DiskFault::full);
  ASSERT_EQ(increment(), 2);
  for (const auto& name : {kA, kB, kC}) cluster.leave(name);
  ASSERT_TRUE(cluster.run_until([&] { return cluster.running().empty(); }, seconds(40)));
  for (const auto& name : {kB, kC}) cluster.set_disk_fault(name, DiskFault::none);
  expect_that_b_and_c_wait_for_a(2);
  EXPECT_FALSE(cluster.network().files(kB).contains(kBehindFileName));
}

TEST_F(BadDisks, OfAMajorityStopCheckpointsAndNewChildren) {
  const auto adds = [&](const char* id) {
    return cluster.rpc(kA, "start_child", {atom("counters"), SimCluster::spec_of(id, false)})
        .is_tagged("ok", 2);
  };
  for (const auto& name : {kB, kC}) cluster.set_disk_fault(name, DiskFault::hangs);
  ASSERT_EQ(increment(), 2);
  cluster.advance(store::kMaxUnsyncedTime);
  EXPECT_EQ(increment(), std::nullopt);
  int added = 0;
  for (const char* id : {"a1", "a2", "a3", "a4"}) {
    added += adds(id) ? 1 : 0;
    cluster.advance(store::kMaxUnsyncedTime);
  }
  EXPECT_LE(added, 3) << "each member may acknowledge one from memory";
}

TEST_F(BadDisks, AnOldCopyCountsAsLostEvenAfterAnotherRestart) {
  copy_c_and_go_on();
  cluster.copy_directory(kCopy, kC, SimCluster::Volume::moved);
  start({kB, kC});
  EXPECT_TRUE(cluster.network().logged(kC, "has gone back in time, as n2@h2 shows"));
  kill_all();
  expect_that_b_and_c_wait_for_a(3);
}

TEST_F(BadDisks, AnOldCopyOfTheCheckpointsCountsAsLost) {
  copy_c_and_go_on();
  cluster.copy_checkpoints(kCopy, kC);
  expect_that_b_and_c_wait_for_a(3);
}

TEST_F(BadDisks, OldCopiesOnAllMembersGoOnAfterACommand) {
  copy_c_and_go_on();
  for (const auto& name : {kA, kB, kC}) cluster.copy_checkpoints(kCopy, name);
  start({kA, kB, kC});
  EXPECT_EQ(increment(), std::nullopt);
  cluster.accept_loss(kA, {kA, kB, kC});
  EXPECT_EQ(increment(), 2);
  expect_report_of_loss(kA, "once had more checkpoints");
}

TEST_F(BadDisks, AnOldCopyIsReportedWhenItsWitnessComesLate) {
  cluster.crash(kB);
  cluster.advance(seconds(5));
  cluster.copy_directory(kC, kCopy, SimCluster::Volume::moved);
  ASSERT_EQ(increment(), 2);
  cluster.advance(seconds(2));
  kill_all();
  cluster.copy_directory(kCopy, kC, SimCluster::Volume::moved);
  start({kB, kC});
  ASSERT_EQ(cluster.count(kB, "c1"), 1);
  start({kA});
  expect_report_of_loss(kC, "gone back in time, as n1@h1 shows");
}

TEST_F(BadDisks, FilesThatWereSetAsideAreAwaitedUntilTheOperatorGivesThemUp) {
  copy_c_and_go_on();
  for (const auto& name : {kA, kC}) cluster.states_of(name).condemn();
  start({kA, kB, kC});
  EXPECT_NE(why_unready(kA).find("may be only in states.db.damaged"), std::string::npos);
  EXPECT_EQ(cluster.count(kB, "c1"), std::nullopt);
  for (const auto& name : {kA, kC}) {
    cluster.crash(name);
    cluster.states_of(name).discard_set_aside();
  }
  start({kA, kC});
  EXPECT_EQ(cluster.count(kB, "c1"), std::nullopt);
  cluster.accept_loss(kB, {kA, kC});
  EXPECT_EQ(cluster.count(kB, "c1"), 2);
  expect_report_of_loss(kA, "once had more checkpoints");
}

TEST_F(BadDisks, AreNotSuspectedAfterAPowerCut) {
  copy_c_and_go_on();
  start({kB, kC});
  EXPECT_EQ(cluster.count(kB, "c1"), 3);
}

TEST_F(BadDisks, OneThatHangsMakesOnlyItsMemberUnready) {
  cluster.set_disk_fault(kA, DiskFault::hangs);
  start({kD});
  EXPECT_EQ(increment(), 2);
  for (const auto& name : {kB, kC, kD}) EXPECT_EQ(why_unready(name), "");
  EXPECT_TRUE(why_unready(kA).starts_with("the disk of n1@h1 hangs"));
  cluster.set_disk_fault(kA, DiskFault::none);
  cluster.advance(seconds(1));
  EXPECT_EQ(why_unready(kA), "");
}

TEST_F(BadDisks, ASlowOneIsNamed) {
  cluster.slow_disk(kC, milliseconds(600));
  for (int i = 0; i < 3; ++i) {
    increment();
    cluster.advance(seconds(1));
  }
  EXPECT_TRUE(cluster.network().logged(kC, "the disk of n3@h3 is slow: a write of states.db"));
  const std::string metrics = metrics_text(cluster.rpc(kC, "status", {}));
  EXPECT_NE(metrics.find("\nsupervisorring_disk_slow 1\n"), std::string::npos);
  EXPECT_EQ(why_unready(kC), "");
}

TEST_F(BadDisks, ThatAreAllSlowStillFormViews) {
  kill_all();
  for (const auto& name : {kA, kB, kC}) cluster.slow_disk(name, milliseconds(2'500));
  start({kA, kB, kC});
  cluster.advance(seconds(15));
  EXPECT_EQ(cluster.count(kA, "c1"), 1);
}

// It is term_to_binary({supervisorring_marks, 1, [{7, 3, 200, 5}]}) of OTP 25.
TEST(MarksFile, OfVersion1Loads) {
  using namespace std::string_literals;
  const Bytes file = "\203h\3d\0\24supervisorring_marksa\1l\0\0\0\1h\4a\7a\3a\310a\5j"s;
  EXPECT_EQ(read_marks_file(file).value(), (DiskMarks{{ReplicaId{7}, {ViewNumber{3}, 200, 5}}}));
  for (std::size_t size = 0; size < file.size(); ++size)
    EXPECT_FALSE(read_marks_file(file.substr(0, size)));
}

}  // namespace
}  // namespace supervisorring::bad_disks_test
