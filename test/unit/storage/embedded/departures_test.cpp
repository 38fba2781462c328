// What members that have left leave behind, and what they bring when they return.
#include "replicas.h"

namespace supervisorring::store::test {
namespace {

struct Departures : Replicas, ::testing::Test {
  void activate(const std::vector<Member>& members, Epoch epoch) {
    install(members, {members});
    advance(milliseconds(50));
    for (const Member& name : members) at(name).activated(epoch);
  }
  void save(const Member& by, const std::string& name, Epoch epoch) {
    at(by).write({{name, ""}, {{epoch, 1, Value::of(by)}}}, now).value();
  }
  // The member c writes two keys while it is cut off. The others delete both, and forget that.
  void delete_behind_a_fenced_member() {
    for (const char* const name : {"a", "b", "c"}) {
      limits.ticks_per_age = *name == 'c' ? 1'000 : 2;
      start(name);
    }
    connect_all();
    activate({"a", "b", "c"}, Epoch{1});
    fill("c", 2);
    disconnect("c", "a");
    disconnect("c", "b");
    put("c", "k0", "fenced");
    put("c", "new", "fenced");
    activate({"a", "b"}, Epoch{10});
    save("a", "new", Epoch{11});
    for (const char* const name : {"k0", "new"})
      at("a").write({.key = {name, ""}, .floor = Epoch{11}}, now).value();
    advance(seconds(10));
    ASSERT_EQ(at("a").scan({}, 9)->size(), 1u) << "the tombstones are collected";
  }
  void expect_nothing_back() {
    const std::map<std::string, std::string> expected{{"k1", "1"}};
    for (int turn = 0; turn < 400; ++turn, advance(kTurn))
      for (const char* const name : {"a", "b"}) ASSERT_EQ(contents(name), expected) << name;
    EXPECT_EQ(contents("c"), expected);
    EXPECT_EQ(at("c").clock(), at("a").clock());
  }
};

TEST_F(Departures, AFencedWriteDoesNotOutliveTheTombstone) {
  delete_behind_a_fenced_member();
  connect_all();
  advance(2 * kTurn);
  put("c", "k0", "still fenced");
  expect_nothing_back();
}

TEST_F(Departures, AFencedWriteDoesNotReturnAfterAllHaveRestarted) {
  delete_behind_a_fenced_member();
  for (const char* const name : {"a", "b", "c"}) start(name);
  connect_all();
  expect_nothing_back();
}

TEST_F(Departures, AnotherRingWithLowerEpochsLosesNothing) {
  start("x");
  activate({"x"}, Epoch{1});
  fill("x", 20);
  limits.ticks_per_age = 2;
  start("a");
  activate({"a"}, Epoch{10});
  save("a", "own", Epoch{11});
  advance(seconds(5));
  connect_all();
  advance(seconds(1));
  for (const char* const name : {"a", "x"}) EXPECT_EQ(contents(name).size(), 21u);
}

TEST_F(Departures, BothSidesOfARingThatWasSplitByForceLoseNothing) {
  limits.ticks_per_age = 2;
  form({"a", "b"});
  activate({"a", "b"}, Epoch{1});
  disconnect("a", "b");
  activate({"a"}, Epoch{10});
  fill("b", 40);
  save("a", "own", Epoch{11});
  advance(seconds(5));
  connect_all();
  advance(seconds(1));
  for (const char* const name : {"a", "b"}) EXPECT_EQ(contents(name).size(), 41u);
}

TEST_F(Departures, AYearOfReplacementsGrowsNoRecordHistoryOrAnswer) {
  std::vector<Member> members{"a", "b", "c"};
  form(members);
  for (int day = 0; day < 365; ++day) {
    const Member name = std::to_string(day);
    start(name);
    connect_all();
    ASSERT_TRUE(run_until([&] { return at(name).has_copied_from(members[0]); }));
    kill(members[0]);
    nodes.erase(members[0]);
    members = {members[1], members[2], name};
    install(members, {members});
    put(name, "k", name);
    advance(kTick);
    const Member& oldest = members[0];
    ASSERT_EQ(get(oldest, "k"), name);
    ASSERT_LE(at(oldest).find({"k", ""})->seen.dots().size(), 10u) << day;
    ASSERT_LE(at(oldest).peers().heard(name)->last_ack.recent.dots().size(), 3u);
    const History& history = at(oldest).header().history;
    for (const auto& segment : history.segments) ASSERT_LE(segment.changes.dots().size(), 10u);
    ASSERT_LE(at(oldest).clock().dots().size(), history.horizon.dots().size() + 10);
  }
}

TEST(StoredHeader, KeepsAClockThatIsAheadOfItsHorizonOrBehindIt) {
  Header header{.fence = {Writer{7}, Epoch{9}}};
  for (std::int64_t i = 0; i < 4; ++i) {
    header.history.horizon.raise({Writer{i + 1}, 2});
    header.clock.raise({Writer{i + 1}, i});
  }
  const Header read = decode_header(encode_header(header)).value();
  EXPECT_EQ(read.clock, header.clock);
  EXPECT_EQ(read.history.horizon, header.history.horizon);
  EXPECT_EQ(read.fence.epoch, Epoch{9});
}

}  // namespace
}  // namespace supervisorring::store::test
