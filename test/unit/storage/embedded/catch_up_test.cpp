// How a replica gets what it lacks.
#include "replicas.h"

namespace supervisorring::store::test {
namespace {

struct CatchingUp : ThreeReplicas {
  void copy_half_to(const Member& learner) {
    fill("a", 400);
    start(learner);
    connect(learner, "a");
    ASSERT_TRUE(run_until([&] { return nodes[learner].records_received >= 200; }));
  }
};

TEST_F(CatchingUp, IsANamedStateWithProgress) {
  copy_half_to("d");
  EXPECT_EQ(at("d").header().copy_state, CopyState::partial);
  EXPECT_FALSE(at("d").has_copied_from("a"));
  EXPECT_FALSE(at("d").write({{"k1", ""}}, now));
  const CopyProgress progress = at("d").catch_up().progress().value();
  EXPECT_EQ(std::tuple(progress.source, progress.copied, progress.total),
            std::tuple("a", 200u, 400u));
  ASSERT_TRUE(run_until([&] { return at("d").has_copied_from("a"); }));
  start("d");
  EXPECT_EQ(contents("d"), contents("a")) << "it was on the disk by then";
}

TEST_F(CatchingUp, TakesEightyPagesFromAFarSourceInTenRoundTrips) {
  fill("a", 80 * static_cast<int>(limits.page_records));
  const Duration round_trip = milliseconds(80);
  start("d");
  set_round_trip("d", round_trip);
  connect("d", "a");

  ASSERT_TRUE(run_until([&] { return at("d").has_copied_from("a"); }, 10 * round_trip));
  EXPECT_EQ(contents("d"), contents("a"));
}

TEST_F(CatchingUp, ResumesAfterAKillAndFromAnotherSource) {
  copy_half_to("d");
  start("d");
  kill("a");
  erase("b", "k0");
  put("b", "k1", "new");
  connect("d", "b");
  ASSERT_TRUE(run_until([&] { return at("d").has_copied_from("b"); }));
  EXPECT_EQ(contents("d"), contents("b"));
  EXPECT_LT(nodes["d"].records_received, 450u);
}

TEST_F(CatchingUp, NeverEndsWithAPartialOrUnrelatedSource) {
  copy_half_to("d");
  disconnect("d", "a");
  start("e");
  start("f");
  put("f", "other", "1");
  connect("d", "e");
  connect("d", "f");
  advance(seconds(5));
  EXPECT_EQ(at("d").header().copy_state, CopyState::partial);
  EXPECT_TRUE(contents("e").empty());
}

TEST_F(CatchingUp, FetchesOnlyWhatHasChangedEvenAfterAllHaveRestarted) {
  fill("a", 400);
  kill("c");
  erase("b", "k7");
  put("b", "k8", "new");
  put("a", "more", "1");
  advance(milliseconds(200));
  nodes["c"].records_received = 0;
  form({"a", "b", "c"});
  EXPECT_EQ(contents("c"), contents("a"));
  EXPECT_EQ(nodes["c"].records_received, 3u);
}

TEST_F(CatchingUp, EndsWhileOthersWriteMoreThanAPageAtATime) {
  copy_half_to("d");
  connect_all();
  int written = 0;
  EXPECT_TRUE(run_until([&] {
    for (int i = 0; i < 12; ++i) put("b", "k" + std::to_string(++written % 400), "new");
    return !at("d").catch_up().progress();
  }));
}

// The changes are small and the records large, and no inbox holds the changes of a whole copy.
TEST_F(CatchingUp, EndsWhileAllRecordsChangeFasterThanTheyAreRead) {
  limits.max_page_growth = 2;
  limits.inbox_bytes = 20'000;
  form({"a", "b", "c"});
  std::minstd_rand random(nodes.size());
  const auto change_some = [&] {
    for (int i = 0; i < 10; ++i) {
      const Member writer = i % 2 == 0 ? "a" : "b";
      const std::string name = std::to_string(random() % 60) + writer;
      const std::string text = std::to_string(random());
      if (random() % 100 == 0) erase(writer, name);
      else if (get(writer, name).empty())
        put(writer, name, text, {.put = {{"base", {}, std::string(3'000, 'x')}}});
      else put(writer, name, text, {.put = {{text.substr(0, 1), {}, text}}});
    }
  };
  for (const Member member : {"c", "d"}) {
    kill(member);
    for (int i = 0; i < 50; ++i) {
      change_some();
      advance(kTurn);
    }
    start(member);
    connect_all();
    ASSERT_TRUE(run_until(
        [&] {
          change_some();
          return at(member).has_copied_from("a") && !at(member).catch_up().progress();
        },
        seconds(10)))
        << member;
    advance(milliseconds(50));
    EXPECT_EQ(contents(member), contents("a"));
  }
}

TEST_F(CatchingUp, PausesBetweenPagesOnlyWhileOthersWrite) {
  fill("a", 2'000);
  start("d");
  connect_all();
  const auto records_in_half_a_second = [&](bool others_write) {
    nodes["d"].records_received = 0;
    for (const Instant until = now + milliseconds(500); now < until; advance(kTurn))
      if (others_write) put("b", "k0", "new");
    return nodes["d"].records_received;
  };
  const std::size_t busy = records_in_half_a_second(true), idle = records_in_half_a_second(false);
  EXPECT_LT(3 * busy, idle);
  EXPECT_GT(8 * busy, idle);
}

TEST_F(CatchingUp, BringsNothingBackThatWasDeletedBehindTheHorizon) {
  limits.ticks_per_age = 2;
  form({"a", "b", "c"});
  fill("a", 60);
  kill("c");
  for (int i = 1; i < 60; ++i) erase("a", "k" + std::to_string(i));
  advance(seconds(30));
  ASSERT_EQ(at("a").scan({}, 100)->size(), 1u) << "the tombstones are collected";
  start("c");
  put("c", "own", "1");
  connect_all();
  advance(seconds(2));
  const std::map<std::string, std::string> expected{{"k0", "0"}, {"own", "1"}};
  for (const auto& [name, node] : nodes) EXPECT_EQ(contents(name), expected) << name;
}

TEST_F(CatchingUp, WaitsForItsDisk) {
  limits.backlog_of_pages = 10'000;
  nodes["d"].disk.hangs = true;
  fill("a", 400);
  start("d");
  connect_all();
  advance(seconds(5));
  EXPECT_LT(nodes["d"].records_received, 50u);
}

}  // namespace
}  // namespace supervisorring::store::test
