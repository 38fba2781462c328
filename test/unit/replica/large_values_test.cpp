// Replicas that keep large values on their disks, and rings that meet for the first time.
#include <gtest/gtest.h>

#include "replica/replica.h"
#include "term_test_kit.h"

namespace supervisorring::large_values_test {
namespace {

using namespace replica;

// A binary is large, and its stub is its size.
struct Member : LargeValues {
  std::optional<Term> stub_of(const Term& value) const override {
    if (!value.is_binary()) return std::nullopt;
    return tuple(Term::unsigned_integer(value.bytes().size()));
  }
  std::size_t size_behind(const Term& stub) const override {
    return stub.is_tuple(1) ? static_cast<std::size_t>(stub[0].to_int64()) : 0;
  }
  Result<Term> read(const Term& key) const override {
    const auto row = disk.find(to_text(key));
    return row == disk.end() ? Result<Term>(Error{"no such row"}) : *row->second.value;
  }
  std::size_t large_rows() const {
    return static_cast<std::size_t>(
        std::ranges::count_if(disk, [](const auto& row) { return row.second.key.is_tuple(2); }));
  }

  std::unique_ptr<Replica> map;
  std::map<std::string, Row> disk;
  std::int64_t acknowledged = 0;
};

class LargeValueGroup : public testing::Test {
 protected:
  // The generator is seeded after the replica has been made, as in cluster/shared_map.cpp.
  void start(char name, const std::string& ring = "ab") {
    Member& member = members[name];
    const std::uint64_t seeded = std::exchange(random, 0);
    member.map = std::make_unique<Replica>(
        term(name), 2, [this] { return ++random << 8; },
        Limits{.part_bytes = 2'000, .recent_changes = 2});
    random = seeded;
    member.map->set_large_values(&member);
    std::vector<Row> rows;
    for (const auto& [key, row] : member.disk) rows.push_back(row);
    ASSERT_TRUE(member.map->start(rows).ok());
    set_ring(name, ring);
  }
  void set_ring(char name, const std::string& ring) {
    std::vector<Term> names;
    for (const char each : ring) names.push_back(term(each));
    at(name).members(names);
  }
  void connect(char a, char b) { at(a).connected(term(b)), at(b).connected(term(a)), run(); }
  void disconnect(char a, char b) { at(a).disconnected(term(b)), at(b).disconnected(term(a)); }
  std::int64_t put(char name, int key, std::optional<char> letter) {
    const auto value = letter ? std::optional(large(*letter)) : std::nullopt;
    const std::int64_t change = at(name).write(integer(key), value).value();
    run();
    return change;
  }
  Term get(char name, int key) {
    const Versions versions = at(name).find(integer(key));
    return versions.size() == 1 ? at(name).value_of(versions[0]).value() : Term();
  }
  void run() {
    for (bool busy = true; busy;) {
      busy = false;
      for (auto& [name, member] : members)
        for (const Effect& effect : member.map->take_effects()) busy = true, perform(name, effect);
    }
  }
  void perform(char name, const Effect& effect) {
    Member& member = members.at(name);
    if (const auto* store = std::get_if<Store>(&effect)) {
      for (const Row& row : store->rows)
        if (row.value) member.disk[to_text(row.key)] = row;
        else member.disk.erase(to_text(row.key));
      member.map->persisted(store->number);
    } else if (const auto* known = std::get_if<Acknowledged>(&effect); known && !known->on_disk) {
      member.acknowledged = known->up_to;
    } else if (const auto* send = std::get_if<Send>(&effect)) {
      bytes_sent += external_size(send->message);
      EXPECT_TRUE(at(send->member.atom_name()[0]).received(term(name), send->message).ok());
    }
  }
  Replica& at(char name) { return *members.at(name).map; }
  static Term term(char name) { return atom(std::string(1, name)); }
  static Term large(char letter) { return binary(std::string(1'000, letter)); }

  std::map<char, Member> members;
  std::uint64_t random = 100;
  std::size_t bytes_sent = 0;
};

TEST_F(LargeValueGroup, AValueIsOnlyOnTheDisksAndGoesWhenItIsReplaced) {
  start('a'), start('b'), connect('a', 'b');
  put('a', 1, 'x'), put('a', 2, 'y'), put('b', 1, 'z'), put('b', 2, std::nullopt);
  start('b');
  for (const char name : {'a', 'b'}) {
    EXPECT_EQ(get(name, 1), large('z'));
    EXPECT_EQ(members[name].large_rows(), 1u);
    EXPECT_EQ(at(name).large_bytes(), 1'000u);
    EXPECT_LT(at(name).map().bytes(), 100u);
  }
}

TEST_F(LargeValueGroup, AMemberThatWasAwayGetsOnlyTheValuesThatItLacks) {
  start('a'), start('b'), connect('a', 'b');
  for (int key = 0; key < 100; ++key) put('a', key, 'x');
  disconnect('a', 'b');
  for (int key = 0; key < 5; ++key) put('a', key, 'y');
  bytes_sent = 0;
  connect('a', 'b');
  EXPECT_LT(bytes_sent, 15'000u);
  for (int key = 0; key < 100; ++key) EXPECT_EQ(get('b', key), large(key < 5 ? 'y' : 'x'));
  EXPECT_EQ(members['b'].large_rows(), 100u);
}

TEST_F(LargeValueGroup, ACongestedDiskHoldsUpAFillAndConfirmations) {
  start('a'), start('b');
  for (int key = 0; key < 20; ++key) put('a', key, 'x');
  at('b').set_congested(true);
  connect('a', 'b');
  EXPECT_TRUE(at('b').is_filling());
  EXPECT_EQ(members['b'].large_rows(), 2u);
  at('b').set_congested(false), run();
  EXPECT_EQ(members['b'].large_rows(), 20u);

  at('b').set_congested(true);
  const std::int64_t change = put('a', 0, 'y');
  EXPECT_LT(members['a'].acknowledged, change);
  at('b').set_congested(false), run();
  EXPECT_EQ(members['a'].acknowledged, change);
}

TEST_F(LargeValueGroup, AFillThatEndsHalfwayLeavesNoRowBehind) {
  for (const bool restarts : {false, true}) {
    start('a'), start('b');
    for (int key = 0; key < 20; ++key) put('a', key, 'x');
    at('b').set_congested(true);
    connect('a', 'b');
    ASSERT_GT(members['b'].large_rows(), 0u);
    if (restarts) start('b'), at('a').disconnected(term('b'));
    else disconnect('a', 'b');
    run();
    EXPECT_EQ(members['b'].large_rows(), 0u);
  }
}

TEST_F(LargeValueGroup, RingsThatMeetUniteWhatTheyHaveThoughOneHasForgottenLives) {
  start('a'), start('b'), connect('a', 'b');
  put('b', 1, 'x'), put('b', 1, std::nullopt);
  disconnect('a', 'b'), start('b'), connect('a', 'b');
  for (int i = 0; i < 4; ++i) at('a').tick(), at('b').tick(), run();
  ASSERT_GT(at('a').map().rounds().forgotten, 0);
  start('c', "c");
  put('c', 2, 'y');
  start('c', "c");
  for (const char name : {'a', 'b', 'c'}) set_ring(name, "abc");
  connect('a', 'c'), connect('b', 'c');
  for (const char name : {'a', 'b', 'c'}) {
    EXPECT_EQ(get(name, 1), Term());
    EXPECT_EQ(get(name, 2), large('y'));
  }
}

}  // namespace
}  // namespace supervisorring::large_values_test
