// Single rules of the replicated map. What holds whatever happens: lives_test.cpp.
#include "storage/spec_map/replica.h"

#include <gtest/gtest.h>

#include <deque>
#include <memory>

#include "term_test_kit.h"

namespace supervisorring::replica {
namespace {

using test::T;

// Members that are connected, each with its disk. run() delivers until nobody has anything to say.
class ReplicaGroup : public testing::Test {
 protected:
  struct Member {
    std::unique_ptr<Replica> map;
    std::map<std::string, Row> disk;
    bool disk_works = true;
    std::vector<Acknowledged> acknowledged;
    std::vector<Term> changed;
    std::int64_t to_persist = 0;
  };

  void start(const std::string& names, Limits limits = {}) {
    for (const char name : names) {
      Member& member = members_[name];
      member.map = std::make_unique<Replica>(
          term(name), 2, [this] { return ++lives_ << 8; }, limits);
      std::vector<Row> rows;
      for (const auto& [key, row] : member.disk) rows.push_back(row);
      ASSERT_TRUE(member.map->start(rows).ok());
      member.map->members({T("a"), T("b"), T("c")});
    }
  }
  void connect(char a, char b) {
    at(a).connected(term(b));
    at(b).connected(term(a));
    run();
  }
  void disconnect(char a, char b) {
    at(a).disconnected(term(b));
    at(b).disconnected(term(a));
    run();
  }
  void run() {
    for (bool busy = true; busy;) {
      busy = false;
      for (auto& [name, member] : members_) busy = perform(name, member) || busy;
    }
  }
  void tick() {
    for (auto& [name, member] : members_) member.map->tick();
    run();
  }
  std::int64_t put(char name, const char* key, const char* value) {
    const auto number = at(name).write(T(key), T(value));
    EXPECT_TRUE(number.ok());
    return number.ok() ? *number : 0;
  }
  std::string get(char name, const char* key) {
    std::string values;
    for (const Version& version : at(name).find(T(key))) values += to_text(version.value) + " ";
    return values;
  }
  Replica& at(char name) { return *members_.at(name).map; }
  static Term term(char name) { return atom(std::string(1, name)); }

  std::map<char, Member> members_;
  std::map<std::string, int> sent_;  // by tag
  std::size_t largest_ = 0;          // message
  std::uint64_t lives_ = 0;

 private:
  bool perform(char name, Member& member) {
    const Effects effects = member.map->take_effects();
    for (const Effect& effect : effects) {
      if (const auto* store = std::get_if<Store>(&effect); store && member.disk_works) {
        for (const Row& row : store->rows) {
          member.disk.erase(to_text(row.key));
          if (row.value) member.disk[to_text(row.key)] = row;
        }
        member.map->persisted(store->number);
      } else if (const auto* changed = std::get_if<Changed>(&effect)) {
        member.changed.insert(member.changed.end(), changed->keys.begin(), changed->keys.end());
      } else if (const auto* acknowledged = std::get_if<Acknowledged>(&effect)) {
        member.acknowledged.push_back(*acknowledged);
      } else if (const auto* send = std::get_if<Send>(&effect)) {
        ++sent_[std::string(send->message[0].atom_name())];
        largest_ = std::max(largest_, external_size(send->message));
        EXPECT_TRUE(at(send->member.atom_name()[0]).received(term(name), send->message).ok());
      }
    }
    return !effects.empty();
  }
};

// A member that the other one said hello to before it had that one in its ring never heard it.
TEST_F(ReplicaGroup, AMemberThatKnowsTheRingLaterIsToldAgain) {
  start("ab");
  at('a').members({T("a")});
  connect('a', 'b');
  at('a').members({T("a"), T("b"), T("c")});
  run();
  EXPECT_TRUE(at('a').up_to_date());
  EXPECT_TRUE(at('b').up_to_date());
}

// The program beside a BEAM was killed, and no connection closed. What its successor wrote first
// was refused.
TEST_F(ReplicaGroup, ASuccessorIsHeardFromItsFirstWriteOn) {
  start("ab");
  connect('a', 'b');
  start("b");
  put('a', "other", "1");
  run();
  at('b').connected(term('a'));
  put('b', "room", "1");
  run();
  EXPECT_EQ(get('a', "room"), "1 ");
  EXPECT_EQ(get('b', "other"), "1 ");
}

TEST_F(ReplicaGroup, AWriteReachesAllWhoAreConnected) {
  start("abc");
  connect('a', 'b');
  connect('a', 'c');
  put('a', "room", "1");
  run();
  EXPECT_EQ(get('b', "room"), "1 ");
  EXPECT_EQ(get('c', "room"), "1 ");
  EXPECT_EQ(members_['b'].changed, std::vector{T("room")});
}

TEST_F(ReplicaGroup, AWriteIsAcknowledgedWhenTwoHaveItAndAgainWhenItIsOnTheirDisks) {
  start("ab");
  connect('a', 'b');
  members_['b'].disk_works = false;
  const std::int64_t number = put('a', "room", "1");
  run();
  ASSERT_EQ(members_['a'].acknowledged.size(), 1u);
  EXPECT_EQ(members_['a'].acknowledged[0].up_to, number);
  EXPECT_EQ(members_['a'].acknowledged[0].members, 2u);
  EXPECT_FALSE(members_['a'].acknowledged[0].on_disk);
  at('b').persisted(100);
  run();
  ASSERT_EQ(members_['a'].acknowledged.size(), 2u);
  EXPECT_TRUE(members_['a'].acknowledged[1].on_disk);
}

TEST_F(ReplicaGroup, MembersWithoutAVoteAreNoQuorum) {
  start("abc");
  at('a').set_quorum({{T("c")}, 1, 1});
  connect('a', 'b');
  put('a', "room", "1");
  run();
  EXPECT_TRUE(members_['a'].acknowledged.empty());
  connect('a', 'c');
  EXPECT_FALSE(members_['a'].acknowledged.empty());
}

TEST_F(ReplicaGroup, OneThatIsAloneAcknowledgesByItself) {
  start("a");
  put('a', "room", "1");
  run();
  ASSERT_EQ(members_['a'].acknowledged.size(), 2u);
  EXPECT_EQ(members_['a'].acknowledged[0].members, 1u);
}

TEST_F(ReplicaGroup, WritesOnBothSidesOfAPartitionStandSideBySideUntilTheNextOne) {
  start("ab");
  put('a', "room", "1");
  put('b', "room", "2");
  connect('a', 'b');
  EXPECT_EQ(get('a', "room"), get('b', "room"));
  EXPECT_EQ(at('a').find(T("room")).size(), 2u);
  put('b', "room", "3");
  run();
  EXPECT_EQ(get('a', "room"), "3 ");
}

TEST_F(ReplicaGroup, AnAddWinsOverARemovalThatHasNotSeenIt) {
  start("ab");
  connect('a', 'b');
  put('a', "room", "1");
  run();
  disconnect('a', 'b');
  put('a', "room", "2");
  ASSERT_TRUE(at('b').write(T("room"), std::nullopt).ok());
  connect('a', 'b');
  EXPECT_EQ(get('a', "room"), "2 ");
  EXPECT_EQ(get('b', "room"), "2 ");
}

TEST_F(ReplicaGroup, WhoWasAwayForAMomentGetsTheChangesItLacksAndNotTheMap) {
  start("ab");
  connect('a', 'b');
  for (int i = 0; i < 100; ++i) put('a', std::to_string(i).c_str(), "x");
  run();
  disconnect('a', 'b');
  put('a', "room", "1");
  ASSERT_TRUE(at('a').write(T("5"), std::nullopt).ok());
  sent_.clear();
  connect('a', 'b');
  EXPECT_EQ(get('b', "room"), "1 ");
  EXPECT_EQ(get('b', "5"), "");
  EXPECT_EQ(sent_["missed"], 1);
  EXPECT_EQ(sent_["last"], 0);
}

TEST_F(ReplicaGroup, ANewcomerGetsTheMapInPartsOfBoundedSize) {
  start("ab", {.part_bytes = 1'000, .recent_changes = 10});
  for (int i = 0; i < 1'000; ++i) put('a', std::to_string(i).c_str(), "some_value");
  run();
  connect('a', 'b');
  EXPECT_EQ(at('b').entries().size(), 1'000u);
  EXPECT_TRUE(at('b').up_to_date());
  EXPECT_GT(sent_["part"], 20);
  EXPECT_LT(largest_, 1'300u);
}

TEST_F(ReplicaGroup, WhereNothingIsNewADigestIsAllThatIsSaid) {
  start("ab");
  connect('a', 'b');
  put('a', "room", "1");
  run();
  sent_.clear();
  tick();
  EXPECT_EQ(sent_, (std::map<std::string, int>{{"digest", 2}}));
}

TEST_F(ReplicaGroup, AMemberThatComesBackKnowsWhatItsDiskHeldAndLearnsTheRest) {
  start("ab");
  connect('a', 'b');
  put('a', "room", "1");
  run();
  disconnect('a', 'b');
  put('b', "hall", "2");
  start("a");
  EXPECT_EQ(get('a', "room"), "1 ");
  connect('a', 'b');
  EXPECT_EQ(get('a', "hall"), "2 ");
}

TEST_F(ReplicaGroup, LivesThatNoEntryNamesAreForgotten) {
  start("abc");
  for (int i = 0; i < 20; ++i) {
    start("a");
    connect('a', 'b');
    connect('a', 'c');
    connect('b', 'c');
    put('a', "room", "1");
    run();
    disconnect('a', 'b');
    disconnect('a', 'c');
  }
  connect('a', 'b');
  connect('a', 'c');
  EXPECT_EQ(at('b').map().lives().size(), 20u);
  for (int i = 0; i < 5; ++i) tick();
  for (const char name : {'a', 'b', 'c'}) EXPECT_EQ(at(name).map().lives().size(), 1u) << name;
  EXPECT_EQ(get('c', "room"), "1 ");
}

TEST_F(ReplicaGroup, WhatWasRemovedDoesNotComeBackWithADiskOfYesterday) {
  start("abc");
  for (const auto& [x, y] : {std::pair{'a', 'b'}, {'a', 'c'}, {'b', 'c'}}) connect(x, y);
  put('c', "room", "1");
  run();
  const auto yesterday = members_['c'].disk;
  ASSERT_TRUE(at('a').write(T("room"), std::nullopt).ok());
  for (int restart = 0; restart < 2; ++restart) {
    for (const char other : {'a', 'b'}) disconnect('c', other);
    start("c");
    for (const char other : {'a', 'b'}) connect('c', other);
    for (int i = 0; i < 5; ++i) tick();
  }
  for (const char other : {'a', 'b'}) disconnect('c', other);
  members_['c'].disk = yesterday;
  start("c");
  EXPECT_EQ(get('c', "room"), "1 ");
  put('c', "hall", "2");
  for (const char other : {'a', 'b'}) connect('c', other);
  for (const char name : {'a', 'b', 'c'}) EXPECT_EQ(get(name, "room") + get(name, "hall"), "2 ");
}

// It wrote its entries again, because the others had forgotten that they ever knew them.
TEST_F(ReplicaGroup, WhatWasRemovedDoesNotComeBackWithAMemberThatKeptRunning) {
  for (const bool is_fenced : {false, true}) {
    members_.clear();
    start("abc");
    at('c').set_fenced(is_fenced);
    for (const auto& [x, y] : {std::pair{'a', 'b'}, {'a', 'c'}, {'b', 'c'}}) connect(x, y);
    put('c', "room", "1");
    tick();
    for (const char other : {'a', 'b'}) disconnect('c', other), at(other).members({T("a"), T("b")});
    put('c', "hall", "2");
    ASSERT_TRUE(at('a').write(T("room"), std::nullopt).ok());
    for (int i = 0; i < 5; ++i) tick();
    for (const char other : {'a', 'b'})
      at(other).members({T("a"), T("b"), T("c")}), connect('c', other);
    for (const char name : {'a', 'b', 'c'})
      EXPECT_EQ(get(name, "room") + get(name, "hall"), is_fenced ? "" : "2 ");
  }
}

TEST_F(ReplicaGroup, AYearOfReplacementsLeavesFewLives) {
  start("abc");
  for (int day = 0; day < 365; ++day) {
    const std::string order = std::string("abcab").substr(static_cast<std::size_t>(day % 3), 3);
    for (const char other : order.substr(1)) disconnect(order[0], other);
    members_[order[0]].disk.clear();
    start(order.substr(0, 1));
    for (const char other : order.substr(1)) connect(order[0], other);
    put(order[0], "room", "1");
    for (int i = 0; i < 4; ++i) tick();
    ASSERT_LE(at('a').map().lives().size(), 6u) << day;
  }
}

TEST_F(ReplicaGroup, WhoIsNoMemberIsNotSpokenTo) {
  start("ab");
  at('a').members({T("a"), T("c")});
  connect('a', 'b');
  put('a', "room", "1");
  run();
  EXPECT_EQ(get('b', "room"), "");
  at('a').members({T("a"), T("b"), T("c")});
  run();
  EXPECT_EQ(get('b', "room"), "1 ");
}

TEST_F(ReplicaGroup, ABrokenMessageIsRefusedWithOneLine) {
  start("ab");
  connect('a', 'b');
  for (const char* text : {"hello", "{}", "{got}", "{got, 1, 2, x}", "{digest, -1, 1}",
                           "{clock, {1, {0, 0, 0}, #{x => 1}}}", "{clock, {1, {0, 3, 4}, #{}}}",
                           "{changes, [{1, 1, k, [], [a, b]}]}", "{changes, [a | b]}",
                           "{clock, {1, {0, 0, 0}, #{1 => 9999999999999999999999}}}",
                           "{changes, [{77, 1, k, [], [v]}]}"}) {
    const auto taken = at('a').received(T("b"), T(text));
    ASSERT_FALSE(taken.ok()) << text;
    EXPECT_EQ(taken.error().find('\n'), std::string::npos);
    EXPECT_TRUE(taken.error().starts_with("replicated map, from b: expected ")) << taken.error();
  }
}

TEST_F(ReplicaGroup, ASourceThatFallsSilentIsGivenUpForAnother) {
  start("abc");
  put('c', "room", "1");
  run();
  at('a').connected(T("b"));
  at('a').take_effects();
  ASSERT_TRUE(at('a').received(T("b"), T("{clock, {9, {9, 0, 0}, #{9 => 5}}}")).ok());
  const Effects asked = at('a').take_effects();
  ASSERT_EQ(asked.size(), 2u);
  EXPECT_TRUE(std::get<Send>(asked[0]).message.is_tagged("want", 3));
  EXPECT_TRUE(std::get<Send>(asked[1]).message.is_tagged("digest", 3));
  connect('a', 'c');
  EXPECT_EQ(get('a', "room"), "");
  for (int i = 0; i < 2; ++i) at('a').tick();
  at('a').disconnected(T("b"));
  run();
  EXPECT_EQ(get('a', "room"), "1 ");
}

TEST_F(ReplicaGroup, AFillThatBringsNothingIsRefused) {
  start("a");
  at('a').connected(T("b"));
  ASSERT_TRUE(at('a').received(T("b"), T("{clock, {9, {9, 0, 0}, #{9 => 5}}}")).ok());
  ASSERT_TRUE(at('a').received(T("b"), T("{part, 1, [{room, [{9, 1, x}]}]}")).ok());
  EXPECT_EQ(at('a').received(T("b"), T("{part, 1, []}")).error(),
            "replicated map, from b: expected parts of a map of at most 2147483648 bytes, got an "
            "empty one");
  EXPECT_EQ(get('a', "room"), "");
}

TEST_F(ReplicaGroup, AnEntryThatIsTooLargeIsRefused) {
  start("a");
  const auto number = at('a').write(T("room"), binary(Bytes(kMaxEntryBytes, 'x')));
  ASSERT_FALSE(number.ok());
  EXPECT_EQ(number.error(), "expected an entry of at most 1048576 bytes, got 1048587 for room");
}

TEST_F(ReplicaGroup, RowsOfSomethingElseAreRefused) {
  Replica map(T("a"), 2, [] { return 1; });
  const auto started = map.start({{T("version"), T("7")}});
  ASSERT_FALSE(started.ok());
  EXPECT_EQ(started.error(), "expected a row of a replicated map, got {version,7}");
}

}  // namespace
}  // namespace supervisorring::replica
