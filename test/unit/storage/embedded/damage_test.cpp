// Damaged records are found, repaired, and neither served nor spread.
#include "replicas.h"

namespace supervisorring::store::test {
namespace {

void flip_body(Row& row) {
  std::string body = *row.body;
  body[0] ^= 8;
  row.body = std::make_shared<const std::string>(body);
}
void flip_head(Row& row) { row.head[1] ^= 1; }

struct Damage : ThreeReplicas, ::testing::WithParamInterface<std::tuple<int, void (*)(Row&)>> {
  const std::string value = std::string(static_cast<std::size_t>(std::get<0>(GetParam())), '1');

  void damage_on(const std::vector<Member>& members) {
    put("a", "k", value);
    fill("a", 20);
    for (const Member& name : members) {
      nodes[name].disk.damage({"k", ""}, std::get<1>(GetParam()));
      start(name);
    }
  }
};
INSTANTIATE_TEST_SUITE_P(OfRows, Damage,
                         ::testing::Combine(::testing::Values(4, 5'000),
                                            ::testing::Values(flip_body, flip_head)));

TEST_P(Damage, IsRepairedOnTheDiskWithoutARead) {
  damage_on({"a", "b"});
  connect_all();
  advance(seconds(2));
  EXPECT_EQ(at("a").repairs().repaired(), 1u);
  start("a");
  start("b");
  for (const auto& [name, node] : nodes) EXPECT_EQ(get(name, "k"), value) << name;
}

TEST_P(Damage, StaysAnErrorOnALearnerUntilAGoodCopyIsUp) {
  damage_on({"a"});
  start("d");
  connect("a", "d");
  advance(seconds(5));
  for (const char* name : {"a", "d"}) {
    EXPECT_EQ(get(name, "k"), "damaged") << name;
    EXPECT_EQ(get(name, "k3"), "3");
    EXPECT_EQ(at(name).repairs().damaged(), 1u);
  }
  connect_all();
  advance(seconds(5));
  for (const auto& [name, node] : nodes) {
    EXPECT_EQ(get(name, "k"), value) << name;
    EXPECT_EQ(at(name).repairs().damaged(), 0u);
  }
}

TEST_P(Damage, OfAllCopiesEndsWithAnOverwrite) {
  damage_on({"a", "b", "c"});
  connect_all();
  advance(seconds(5));
  put("b", "k", "new");
  advance(seconds(5));
  for (const auto& [name, node] : nodes) EXPECT_EQ(get(name, "k"), "new") << name;
}

TEST_P(Damage, IsNotRepairedFromAnOlderCopy) {
  put("a", "k", "old");
  advance(milliseconds(100));
  kill("c");
  damage_on({"a"});
  start("c");
  connect("a", "c");
  advance(seconds(5));
  EXPECT_EQ(get("a", "k"), "damaged");
  EXPECT_EQ(get("c", "k"), "damaged");
  connect_all();
  advance(seconds(5));
  for (const auto& [name, node] : nodes) EXPECT_EQ(get(name, "k"), value) << name;
}

TEST(StoredRow, ShowsEveryFlippedBit) {
  Record record{{"name", "part"}, {{{Writer{7}, 3}, Epoch{2048}, 5, Value::of("balance=1000")}}};
  record.seen.raise(record.versions[0].dot);
  const Row good = to_row(record);
  ASSERT_FALSE(from_row(good).is_damaged());
  for (std::size_t bit = 0; bit < 8 * (4 + good.head.size() + good.body->size()); ++bit) {
    std::string all = good.key.name + good.head + *good.body;
    all[bit / 8] = static_cast<char>(all[bit / 8] ^ (1 << bit % 8));
    const auto body = std::make_shared<const std::string>(all.substr(4 + good.head.size()));
    const Row bad{{all.substr(0, 4), "part"}, {}, all.substr(4, good.head.size()), body};
    EXPECT_TRUE(from_row(bad).is_damaged()) << bit;
  }
}

TEST(StoreMessage, ThatIsCutOrChangedIsRefused) {
  Change change{{Writer{7}, 1}, {"name", ""}};
  change.version = Version{change.dot, Epoch{1}, 1, Value::of("state")};
  const std::string good = encode(Changes{Writer{7}, 1, false, {change}});
  ASSERT_TRUE(decode_message(good));
  for (std::size_t at = 0; at < good.size(); ++at) {
    std::string bad = good;
    bad[at] ^= 1;
    EXPECT_FALSE(decode_message(bad)) << at;
    EXPECT_FALSE(decode_message(good.substr(0, at))) << at;
  }
  change.version->value->bytes = std::make_shared<const std::string>("stale");
  EXPECT_FALSE(decode_message(encode(Changes{Writer{7}, 1, false, {change}})));
}

}  // namespace
}  // namespace supervisorring::store::test
