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

}  // namespace
}  // namespace supervisorring::store::test
