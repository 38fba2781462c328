// A version with many side rows is copied, checked, repaired and deleted in pages, and atomically.
#include "replicas.h"

namespace supervisorring::store::test {
namespace {

struct ManyRows : ThreeReplicas {
  static constexpr std::size_t kRows = 1'000, kPage = 10, kRowBytes = 100;

  void SetUp() override {
    limits.page_rows = kPage;
    ThreeReplicas::SetUp();
    put("a", "k", "1", {{}, rows(0, kRows, 'x')});
    advance(milliseconds(200));
  }

  static std::vector<SideRow> rows(std::size_t from, std::size_t end, char letter,
                                   std::size_t stride = 1) {
    std::vector<SideRow> made;
    for (std::size_t number = from; number < end; number += stride)
      made.push_back({"k" + std::to_string(10'000 + number), {}, std::string(kRowBytes, letter)});
    return made;
  }

  // A turn has a message from each peer, a step and perhaps a tick.
  void run_in_pages(const SharedFunction<bool()>& is_done) {
    for (const Instant until = now + seconds(200); !is_done() && !HasFailure();) {
      ASSERT_LT(now, until);
      for (auto& [name, node] : nodes) node.disk.side_rows_read = 0;
      advance(kTurn);
      for (const auto& [name, node] : nodes) {
        rows_read += node.disk.side_rows_read;
        EXPECT_LE(node.disk.side_rows_read, 6 * kPage) << name;
        for (const Transaction& each : node.disk.under_way)
          EXPECT_LE(each.side_rows.size(), 6 * kPage) << name;
      }
    }
  }
  void rejoin(const Member& name) {
    start(name);
    nodes[name].bytes_received = rows_read = 0;
    connect_all();
  }
  void catch_up(const Member& name) {
    rejoin(name);
    run_in_pages([&] { return at(name).clock() == at("a").clock(); });
    EXPECT_EQ(get(name, "k"), get("a", "k"));
  }
  void await_rows_on_disk(const Member& name, std::size_t count) {
    run_in_pages([&] { return nodes[name].disk.side_rows().size() == count; });
  }
  void lose_a_row(const Member& name) {
    SlowDisk& disk = nodes[name].disk;
    disk.MemoryDisk::write({{}, {{disk.side_rows().at(kRows / 2).id}}, disk.header()});
  }

  std::size_t rows_read = 0;
};

TEST_F(ManyRows, AreNeitherSentNorReadForAMemberThatHasMissedOne) {
  kill("c");
  put("a", "k", "2", {{"k10003"}, rows(kRows, kRows + 1, 'y')});
  put("a", "k", "3");
  advance(milliseconds(200));
  catch_up("c");
  EXPECT_LT(nodes["c"].bytes_received, 10 * kRowBytes);
  EXPECT_LT(rows_read, 3 * kPage);
}

TEST_F(ManyRows, AreComparedIfNoSourceRemembersWhatHasChanged) {
  kill("c");
  put("a", "k", "2", {{"k10003"}, rows(5, kRows, 'y', 300)});
  advance(milliseconds(200));
  start("a");
  start("b");
  const std::string branch = nodes["c"].disk.side_rows().at(kRows / 2).id.branch;

  catch_up("c");
  advance(milliseconds(200));
  EXPECT_LT(nodes["c"].bytes_received, kRows * kRowBytes / 20);
  EXPECT_EQ(nodes["c"].disk.side_rows().at(kRows / 2).id.branch, branch);
}

TEST_F(ManyRows, AreFetchedOnlyWhereTheyDifferEvenIfThatIsOnEveryPage) {
  kill("c");
  put("a", "k", "2", {{}, rows(0, kRows, 'y', kPage)});
  advance(milliseconds(200));
  catch_up("c");
  EXPECT_LT(nodes["c"].bytes_received, kRows * kRowBytes / 5);
  await_rows_on_disk("c", kRows);
}

TEST_F(ManyRows, ReachANewMemberWhileTheyKeepChanging) {
  rejoin("d");
  std::size_t turns = 0;
  run_in_pages([&] {
    const std::size_t row = ++turns * 37 % kRows;
    if (turns % 5 == 0) put("a", "k", std::to_string(turns), {{}, rows(row, row + 1, 'y')});
    return at("d").clock().changes() + 5 > at("a").clock().changes() && !at("d").clock().empty();
  });
  advance(milliseconds(100));
  EXPECT_EQ(get("d", "k"), get("a", "k"));
  EXPECT_LT(nodes["d"].bytes_received, 2 * kRows * kRowBytes);
}

TEST_F(ManyRows, StayAsTheyWereIfTheirMemberIsKilledWhileItFetchesOthers) {
  const std::string before = get("c", "k");
  kill("c");
  put("a", "k", "2", {{}, rows(0, kRows, 'y')});
  advance(milliseconds(200));
  rejoin("c");
  run_in_pages([&] { return nodes["c"].disk.side_rows().size() > kRows * 3 / 2; });

  start("c");
  EXPECT_EQ(get("c", "k"), before);
  await_rows_on_disk("c", kRows);
  catch_up("c");
}

TEST_F(ManyRows, AreFetchedFromAnotherMemberIfTheirSourceHangs) {
  start("d");
  connect("d", "b");
  run_in_pages([&] { return nodes["d"].disk.side_rows().size() > kRows / 2; });
  nodes["b"].hangs = true;
  connect("d", "a");
  EXPECT_TRUE(run_until([&] { return at("d").clock() == at("a").clock(); }, seconds(3)));
  EXPECT_EQ(get("d", "k"), get("a", "k"));
}

TEST_F(ManyRows, ComeInSmallPagesFromASourceThatWasBusyAtFirst) {
  start("d");
  set_round_trip("d", milliseconds(80));
  connect("d", "a");
  run_in_pages([&] { return nodes["d"].disk.side_rows().size() >= 2 * kPage; });

  set_round_trip("d", Duration::zero());
  run_in_pages([&] { return at("d").clock() == at("a").clock(); });
  EXPECT_EQ(get("d", "k"), get("a", "k"));
}

TEST_F(ManyRows, ComeInLargePagesFromAFarSource) {
  const Duration round_trip = milliseconds(80);
  start("d");
  set_round_trip("d", round_trip);
  connect("d", "a");

  // Small pages would take a hundred round trips.
  ASSERT_TRUE(run_until([&] { return at("d").has_copied_from("a"); }, 25 * round_trip));
  EXPECT_EQ(get("d", "k"), get("a", "k"));
}

TEST_F(ManyRows, AreGoneAtOnceAndErasedInPagesAlsoAfterAKill) {
  erase("a", "k");
  EXPECT_EQ(get("a", "k"), "");
  put("a", "k", "new", {{}, rows(0, 1, 'y')});
  run_in_pages([&] { return nodes["b"].disk.side_rows().size() < kRows / 2; });
  start("b");
  for (const auto& [name, node] : nodes) await_rows_on_disk(name, 1);
  EXPECT_EQ(get("b", "k"), get("a", "k"));
}

TEST_F(ManyRows, AreHeldAsTheyWereAtTheCostOfThoseThatChange) {
  const HeldRowsPtr held = at("a").hold({"k", ""}, at("a").find({"k", ""})->versions.at(0));
  put("a", "k", "2", {{"k10000"}, rows(kRows - 20, kRows + 20, 'y')});
  put("a", "k", "3", {{}, rows(0, 1, 'z')});
  advance(milliseconds(200));
  EXPECT_LT(nodes["a"].disk.side_rows().size(), kRows + 70);
  erase("a", "k");
  advance(seconds(2));

  std::vector<SideRow> found;
  for (std::optional<std::string> next = ""; next;) {
    const RowsPage page = at("a").read(*held, {*next}).value();
    found.insert(found.end(), page.rows.begin(), page.rows.end());
    next = page.next;
  }
  EXPECT_TRUE(found == rows(0, kRows, 'x'));
}

TEST_F(ManyRows, AreScrubbedAndRepairedWhileTheyKeepChanging) {
  lose_a_row("b");
  std::size_t turns = 0;
  run_in_pages([&] {
    if (++turns % 10 == 0) put("a", "k", "2", {{}, {{"k0", {}, std::to_string(turns)}}});
    return at("b").repairs().repaired() == 1;
  });
  advance(milliseconds(100));
  EXPECT_EQ(get("b", "k"), get("a", "k"));
}

TEST_F(ManyRows, AreNotTakenForGoodFromASourceThatLacksOne) {
  lose_a_row("b");
  start("d");
  connect("d", "b");
  run_in_pages([&] { return at("d").clock() == at("a").clock(); });
  EXPECT_EQ(get("d", "k"), "damaged");
  run_in_pages([&] { return !at("d").find({"k", ""})->is_damaged(); });
  EXPECT_EQ(get("d", "k"), get("a", "k"));
}

TEST_F(ManyRows, InADraftHoldUpNoOtherWrite) {
  const HeldRowsPtr draft = at("a").begin_draft({"k", ""});
  EXPECT_FALSE(at("a").append(*draft, rows(0, kRows, 'y')));
  advance(milliseconds(100));
  at("a").offer(draft, now);
  EXPECT_TRUE(commits("a", put("a", "other", "1"), milliseconds(50)));
  run_in_pages([&] { return !at("a").is_being_fetched(draft, now); });

  EXPECT_TRUE(commits("a", put_draft("a", draft, "2"), milliseconds(50)));
  EXPECT_EQ(nodes["c"].records_received, 0u);
  EXPECT_EQ(get("c", "k"), get("a", "k"));
}

TEST_F(ManyRows, DoNotRepeatALongKey) {
  const Key key{std::string(100'000, 'i'), ""};
  erase("a", "k");
  put("a", key.name, "1", {{}, {{"timer", DueTime{5}, ""}, {"k1", {}, "x"}}});
  await_rows_on_disk("b", 3);
  for (const StoredSideRow& row : nodes["b"].disk.side_rows())
    EXPECT_FALSE(needs_alias(row.id.key));
  EXPECT_EQ(get("b", key.name), "1[k1=x][timer=]");
  EXPECT_TRUE(at("b").owner_of(at("b").due(DueTime{9}, {}, 9)->at(0).key) == key);

  erase("a", key.name);
  await_rows_on_disk("b", 0);
}

}  // namespace
}  // namespace supervisorring::store::test
