// Side rows are written, replicated and dropped together with their version of the state.
#include "replicas.h"

namespace supervisorring::store::test {
namespace {

using SideRowsOfAState = ThreeReplicas;

TEST_F(SideRowsOfAState, CostAWriteOnlyWhatItChanges) {
  SideRowEdits many;
  for (int i = 0; i < 500; ++i) many.put.push_back({std::to_string(i), {}, "reply"});
  put("a", "k", "1", many);
  advance(milliseconds(200));
  nodes["b"].disk.hangs = nodes["c"].hangs = true;
  put("a", "k", "2", {{"7"}, {{"new", {}, "reply"}}});
  advance(milliseconds(50));
  EXPECT_LT((links[{"a", "c"}].at(0).size()), 100u);
  EXPECT_EQ(nodes["b"].disk.under_way.at(0).side_rows.size(), 2u);
  EXPECT_EQ(get("b", "k"), get("a", "k"));
}

// A save looks at the value that it replaces, and loading that would read all side rows.
TEST_F(SideRowsOfAState, LeaveItsSmallValueInTheCache) {
  put("a", "k", "1", {{}, {{"large", {}, std::string(2 * kSmallBody, 'x')}}});
  advance(milliseconds(200));
  EXPECT_NE(at("a").find({"k", ""})->versions.at(0).value->bytes, nullptr);
}

TEST_F(SideRowsOfAState, StayWithTheirSiblingAndGoWithIt) {
  put("a", "k", "1", {{}, {{"both", DueTime{5}, "x"}}});
  advance(milliseconds(100));
  put("a", "k", "left", {{}, {{"l", DueTime{6}, "x"}}});
  put("c", "k", "right", {{"both"}, {{"r", DueTime{7}, "x"}}});
  advance(seconds(2));
  for (const auto& [name, node] : nodes) EXPECT_EQ(get(name, "k"), "left[both=x][l=x]|right[r=x]");
  put("b", "k", "merged");
  advance(seconds(1));
  EXPECT_EQ(get("c", "k"), "merged[both=x][l=x]");
  EXPECT_EQ(at("c").due(DueTime{9}, {}, 9)->size(), 2u);
  erase("b", "k");
  advance(seconds(1));
  EXPECT_TRUE(at("c").due(DueTime{9}, {}, 9)->empty());
}

TEST_F(SideRowsOfAState, ArePagedByDueTime) {
  put("a", "x", "1",
      {{}, {{"late", DueTime{30}, ""}, {"first", DueTime{10}, ""}, {"never", {}, ""}}});
  put("b", "y", "1", {{}, {{"second", DueTime{20}, ""}}});
  advance(milliseconds(200));
  const DueRow first{DueTime{10}, {"x", ""}, "first"}, second{DueTime{20}, {"y", ""}, "second"};
  EXPECT_EQ(at("c").due(DueTime{20}, {}, 1).value(), std::vector{first});
  EXPECT_EQ(at("c").due(DueTime{20}, first, 5).value(), std::vector{second});
}

TEST_F(SideRowsOfAState, AreRepairedIfOneIsMissing) {
  put("a", "k", "1", {{}, {{"one", {}, "x"}, {"two", {}, "y"}}});
  advance(milliseconds(200));
  SlowDisk& disk = nodes["b"].disk;
  SideRowId id;
  disk.side_rows_from({}, [&](StoredSideRow&& row) {
    id = row.id;
    return false;
  });
  disk.MemoryDisk::write({{}, {{id}}, disk.header()});
  EXPECT_EQ(get("b", "k"), "damaged");
  advance(milliseconds(100));
  EXPECT_EQ(get("b", "k"), "1[one=x][two=y]");
}

TEST_F(SideRowsOfAState, AreLoadedWithoutTheLazyOnes) {
  put("a", "k", "1", {{}, {{"i", {}, "x"}, {"k1", {}, "lazy"}, {"l", {}, "y"}}});
  advance(milliseconds(200));
  put("a", "k", "2", {{}, {{"k2", {}, "unwritten"}}});

  const Record loaded = at("a").load(*at("a").find({"k", ""}), Loads::eager_rows);
  ASSERT_FALSE(loaded.is_damaged());
  EXPECT_EQ(*loaded.versions.at(0).side_rows.all,
            (std::vector<SideRow>{{"i", {}, "x"}, {"l", {}, "y"}}));
}

TEST_F(SideRowsOfAState, AreReadByRangesWhetherWrittenOrNot) {
  put("a", "other", "1", {{}, {{"k5", {}, "of another key"}}});
  put("a", "k", "1", {{}, {{"k1", {}, ""}, {"k3", {}, ""}, {"k5", {}, ""}, {"k7", {}, ""}}});
  advance(milliseconds(200));
  put("a", "k", "2", {{"k1", "k7"}, {{"k4", {}, ""}, {"k8", {}, ""}}});

  const auto names = [&](const RowQuery& query) {
    const RecordPtr record = at("a").find({"k", ""});
    const auto rows = at("a").side_rows(record->key, record->versions.at(0), query);
    std::string all;
    for (const SideRow& row : rows.value()) all += row.name;
    return all;
  };
  using Side = RowRange::Side;
  for (const char* const state : {"unwritten", "written"}) {
    EXPECT_EQ(names(RowRange{"k", "k9", Side::first, 2}), "k3k4") << state;
    EXPECT_EQ(names(RowRange{"k", "k9", Side::last, 2}), "k5k8") << state;
    EXPECT_EQ(names(RowRange{"k4", "k8", Side::last, 9}), "k4k5") << state;
    EXPECT_EQ(names(RowRange{"k8", "k4", Side::first, 9}), "") << state;
    EXPECT_EQ(names(std::vector<std::string>{"k8", "k7", "k3"}), "k3k8") << state;
    advance(milliseconds(200));
  }
}

TEST_F(SideRowsOfAState, AreNotReadPastADamagedOne) {
  put("a", "k", "1", {{}, {{"k1", {}, "x"}, {"k2", {}, "y"}}});
  advance(milliseconds(200));
  SlowDisk& disk = nodes["b"].disk;
  StoredSideRow first;
  disk.side_rows_from({}, [&](StoredSideRow&& row) {
    first = std::move(row);
    return false;
  });
  first.sealed.front() ^= 1;
  disk.MemoryDisk::write({{}, {first}, disk.header()});

  const auto read = [&] {
    const RecordPtr record = at("b").find({"k", ""});
    return at("b").side_rows(record->key, record->versions.at(0),
                             RowRange{"k", "k9", RowRange::Side::last, 2});
  };
  EXPECT_FALSE(read());
  EXPECT_EQ(get("b", "k"), "damaged");
  advance(milliseconds(100));
  EXPECT_EQ(read().value().size(), 2u);
}

}  // namespace
}  // namespace supervisorring::store::test
