// The snapshot of a backup, on three members under `quorum`.
#include <map>

#include "supervisorring/external_format.h"
#include "three_members.h"

namespace supervisorring::snapshot_test {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;
using Counts = std::map<std::string, std::int64_t>;

class BackupSnapshot : public sim::ThreeMembers {
 protected:
  BackupSnapshot()
      : ThreeMembers([] {
          sim::SimClusterOptions options{.children = 12, .keeps_list = true, .saves = true};
          options.partitions = PartitionPolicy::quorum;
          options.states_on_disk = true;
          return options;
        }()) {}

  std::string child_of(const char* member) {
    for (const std::string& id : cluster.ids())
      if (cluster.owner(kN1, id) == member) return id;
    throw std::runtime_error("the member owns no child");
  }
  void begin(const Term& request) {
    answer.reset();
    cluster.order(kN3, "store", {request},
                  [this](ProcessContext&, const Term& got) { answer = got; });
  }
  Term ask(const Term& request) {
    begin(request);
    cluster.run_until([this] { return answer.has_value(); }, seconds(10));
    return answer.value();
  }
  Counts read(Term cursor) {
    Counts counts;
    while (!cursor.is_tagged("done", 2)) {
      const Term page = ask(tuple(atom("export"), cursor));
      for (const Term& record : page[1].elements())
        if (record.is_tagged("state", 5))
          counts[to_text(record[1][1])] += decode_whole(record[2].bytes())->to_int64();
      cursor = page[2];
    }
    return counts;
  }

  const Term open = tuple(atom("snapshot"), atom("false"));
  std::optional<Term> answer;
};

TEST_F(BackupSnapshot, HasNoLaterWriteOrDeletion) {
  const std::string changed = child_of(kN1), deleted = child_of(kN2), added = child_of(kN3);
  for (const std::string& id : {changed, deleted}) ASSERT_EQ(cluster.increment(kN1, id), 1);
  const Term opened = ask(open);
  for (const std::string& id : {changed, changed, added}) ASSERT_TRUE(cluster.increment(kN1, id));
  for (const char* function : {"terminate_child", "delete_child"})
    ASSERT_EQ(cluster.rpc(kN2, function, {atom("counters"), atom(deleted)}), atom("ok"));
  EXPECT_EQ(read(opened[1]), (Counts{{changed, 1}, {deleted, 1}}));
}

// n3 gets each write of n2 long before the write of n1 that has preceded it.
TEST_F(BackupSnapshot, HasNoEffectWithoutItsCauseAlthoughItsMemberLags) {
  const std::string cause = child_of(kN1), effect = child_of(kN2);
  const auto write_both = [&] {
    return cluster.increment(kN1, cause) && cluster.increment(kN2, effect);
  };
  cluster.network().set_delay(kN1, kN3, milliseconds(300));
  ASSERT_TRUE(write_both());
  begin(open);
  while (!answer) ASSERT_TRUE(write_both());
  ASSERT_TRUE(answer->is_tagged("ok", 3)) << to_text(*answer);
  EXPECT_EQ((*answer)[2], atom("consistent"));
  const Counts counts = read((*answer)[1]);
  EXPECT_GE(counts.at(cause), counts.at(effect));
  EXPECT_LE(counts.at(cause), counts.at(effect) + 1);
}

TEST_F(BackupSnapshot, WritesGoOnIfItsMemberDiesDuringTheHold) {
  const std::string id = child_of(kN1);
  cluster.network().set_delay(kN1, kN3, milliseconds(300));
  begin(open);
  cluster.advance(milliseconds(450));
  ASSERT_FALSE(answer);
  cluster.crash(kN3);
  cluster.advance(seconds(3));
  EXPECT_EQ(cluster.increment(kN1, id), 1);
}

TEST_F(BackupSnapshot, OfALoneSurvivorIsMarkedAsStale) {
  const std::string id = child_of(kN1);
  ASSERT_EQ(cluster.increment(kN1, id), 1);
  cluster.advance(seconds(1));
  for (const char* member : {kN1, kN2}) cluster.crash(member);
  cluster.advance(seconds(10));
  const Term opened = ask(open);
  EXPECT_EQ(opened[2], atom("stale"));
  EXPECT_EQ(read(opened[1]), (Counts{{id, 1}}));
}

TEST_F(BackupSnapshot, EndsIfNobodyReadsIt) {
  const Term opened = ask(open);
  cluster.advance(seconds(62));
  EXPECT_TRUE(ask(tuple(atom("export"), opened[1])).is_tagged("error", 2));
}

}  // namespace
}  // namespace supervisorring::snapshot_test
