// Which interruptions of a timer's attempts count against it, on three C nodes under `quorum`.
#include <gtest/gtest.h>

#include <array>
#include <string>
#include <vector>

#include "sim_cluster.h"
#include "supervisorring/external_format.h"
#include "worker/server/message_rows.h"

namespace supervisorring::suspects_test {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

class InterruptedAttempts : public testing::Test {
 protected:
  static constexpr std::array kMembers{"a@h1", "b@h2", "c@h3"};

  struct Mark {
    std::string member;  // It is about to run the handler.
    WallMs at{};
  };

  void SetUp() override {
    cluster.start(kMembers[0]);
    for (const std::string& member : others(kMembers[0])) cluster.start(member, kMembers[0]);
    cluster.advance(seconds(15));

    call("{schedule,name,{rang},2000,0}");
    cluster.advance(seconds(1));
    cluster.network().set_delay(milliseconds(20));
  }

  static std::vector<std::string> others(const std::string& member) {
    std::vector<std::string> rest(kMembers.begin(), kMembers.end());
    std::erase(rest, member);
    return rest;
  }

  std::string call(const char* request) {
    return to_text(cluster.rpc(
        kMembers[0], "call",
        {atom(sim::kSupervisor), atom("c1"), parse_term(request).value(), integer(5'000)}));
  }

  // A member leaves the view as soon as its mark has reached another disk, which is before it can
  // run the handler. No callback runs until it has returned.
  void interrupt(int times, const SharedFunction<void(const std::string&)>& leave_and_return) {
    Mark mark{cluster.owner(kMembers[0], "c1").value()};
    for (; times > 0; --times) {
      busy_until = cluster.network().time().now + seconds(40);
      for (const char* const member : kMembers) cluster.slow_children(member, busy_until);
      leave_and_return(mark.member);

      const Instant deadline = busy_until + seconds(30);
      const WallMs before = mark.at;
      while (mark.at == before && cluster.network().time().now < deadline) {
        cluster.advance(milliseconds(5));
        for (const char* const member : kMembers) read_later_mark(member, mark);
      }
    }
    cluster.advance(seconds(30));
  }

  // A request would take time, so this reads the member's disk.
  void read_later_mark(const char* member, Mark& last) {
    cluster.states_of(member).side_rows_from({}, [&](const store::StoredSideRow& stored) {
      const store::SideRow side_row = store::from_stored(stored).value();
      const RowNotes notes = RowNotes::in(MessageRow::decode(side_row).body);
      if (notes.marked_at > last.at && notes.marked_for.node() != atom(member))
        last = {std::string(notes.marked_for.node().atom_name()), notes.marked_at};
      return true;
    });
  }

  std::string dead_letters() {
    const Term request = parse_term("{messages,counters,{dead,start}}").value();
    return to_text(cluster.rpc(kMembers[0], "store", {request}));
  }

  sim::SimCluster cluster{{.children = 0,
                           .partitions = PartitionPolicy::quorum,
                           .keeps_list = true,
                           .journals = true,
                           .registered = false,
                           .states_on_disk = true,
                           .sync = true,
                           .passivate_after = seconds(60),
                           .cluster_size = 3,
                           .longest_write = milliseconds(2)}};
  Instant busy_until{};
};

TEST_F(InterruptedAttempts, CountIfTheirMemberHasDied) {
  interrupt(8, [this](const std::string& member) {
    cluster.crash(member);
    cluster.advance(seconds(15));
    cluster.start(member, others(member));
    cluster.slow_children(member, busy_until);
    cluster.advance(seconds(15));
  });

  EXPECT_EQ(dead_letters(), "{ok,[c1],done}");
  EXPECT_EQ(call("get_state"), "[]");
}

// A harmless timer became a dead letter, because a cut removes a member from the view too.
TEST_F(InterruptedAttempts, DoNotCountIfTheirMemberWasOnlyCutOff) {
  interrupt(8, [this](const std::string& member) {
    for (const std::string& other : others(member)) cluster.network().cut(member, other);
    cluster.advance(seconds(15));
    for (const std::string& other : others(member)) cluster.network().heal(member, other);
    cluster.advance(seconds(15));
  });

  EXPECT_EQ(dead_letters(), "{ok,[],done}");
  EXPECT_EQ(call("get_state"), "[{rang}]");
}

}  // namespace
}  // namespace supervisorring::suspects_test
