// Seeded runs of replicas under cuts, stalls, restarts and lost disks, against a model: in the end
// each has exactly the versions that were written and that no write has replaced.
//
// STORE_SEEDS=10000 is the long form.
#include "replicas.h"

namespace supervisorring::store::test {
namespace {

class RandomRun : public Replicas {
 public:
  enum class RowCount : bool { few, many };
  explicit RandomRun(std::uint64_t seed, RowCount rows = RowCount::few)
      : random_(seed), rows_(rows) {
    if (rows == RowCount::many) {
      limits.page_rows = 1 + below(6);
      limits.few_row_bytes = below(40);
      limits.edit_log_bytes = below(40'000);
    }
    limits.page_records = 2 + below(6);
    limits.ticks_per_age = below(2) == 0 ? 1 : 1'000;
    limits.window_bytes = limits.outbox_bytes = limits.inbox_bytes = 1'000 + below(9'000);
    form(names_);
  }

  void act() {
    const Member one = names_[below(names_.size())], other = names_[below(names_.size())];
    const std::size_t what = below(100);
    if (what < 55) write(one);
    else if (what < 62) disconnect(one, other);
    else if (what < 70) connect(one, other);
    else if (what < 74) stalled.insert({one, other});
    else if (what < 76) stalled.clear();
    else if (what < 79) restart(one, other);
    else advance(what < 97 ? kTurn * (1 + below(3)) : seconds(1));
  }

  void check() {
    stalled.clear();
    connect_all();
    std::map<std::string, std::string> expected;
    for (const auto& [dot, written] : alive_) {
      std::string& text = expected[written.first];
      text += (text.empty() ? "" : "|") + written.second;
    }
    ASSERT_TRUE(run_until([&] {
      return std::ranges::all_of(names_,
                                 [&](const Member& each) { return at(each).clock() == all_; });
    }));
    for (const Member& name : names_) {
      ASSERT_EQ(contents(name), expected) << name;
      ASSERT_EQ(at(name).header().records, expected.size());
    }
  }

  void check_garbage() {
    std::size_t rows = 0;
    for (const auto& [dot, written] : alive_) rows += std::ranges::count(written.second, '[');
    const auto is_clean = [&](const Member& name) {
      return nodes[name].disk.side_rows().size() == rows;
    };
    for (int left = 150; left > 0 && !std::ranges::all_of(names_, is_clean); --left)
      advance(seconds(1));
    for (const Member& name : names_) ASSERT_EQ(nodes[name].disk.side_rows().size(), rows) << name;
  }

 private:
  std::size_t below(std::size_t bound) { return random_() % bound; }

  void write(const Member& by) {
    if (at(by).header().copy_state == CopyState::partial) return;
    const std::string key = std::to_string(below(rows_ == RowCount::many ? 5 : 25));
    const HeldRowsPtr draft = rows_ == RowCount::many && below(20) == 0 ? offer(by, key) : nullptr;
    if (at(by).header().copy_state == CopyState::partial) return;
    const RecordPtr old = at(by).find({key, ""});
    for (const Version& version : old->versions) alive_.erase(version.dot);
    const Dot dot = at(by).next_dot();
    all_.raise(dot);
    if (below(rows_ == RowCount::many ? 20 : 4) == 0) return erase(by, key);
    const SideRowEdits edits = some_edits(by);
    const auto value = below(8) == 0 ? std::string(1'100, 'x') : std::to_string(below(9'999));
    if (draft) put_draft(by, draft, value);
    else put(by, key, value, edits);
    alive_[dot] = {key, get(by, key)};
  }

  SideRowEdits some_edits(const Member& by) {
    SideRowEdits edits;
    if (below(3) == 0) edits = {{std::to_string(below(3))}, {{std::to_string(below(3)), {}, by}}};
    if (rows_ == RowCount::few) return edits;
    if (below(3) == 0) edits.erase.push_back(std::to_string(below(30)));
    for (std::size_t left = below(4); left > 0; --left)
      edits.put.push_back({std::to_string(below(30)), {}, std::to_string(below(3))});
    return edits;
  }

  HeldRowsPtr offer(const Member& by, const std::string& key) {
    HeldRowsPtr draft = at(by).begin_draft({key, ""});
    for (std::size_t name = 10; name < 30; name += 1 + below(3))
      EXPECT_FALSE(at(by).append(*draft, {{std::to_string(name), {}, "1"}}));
    at(by).offer(draft, now);
    advance(kTurn * below(40));
    return draft;
  }

  // No write is lost: the member's own are on its disk, or all that it has is on another one.
  void restart(const Member& name, const Member& other) {
    const Dot last{at(name).next_dot().writer, at(name).outbox().last()};
    run_until([&] { return at(name).disk().synced().covers(last); });
    const bool loses_disk = name != other && at(other).disk().synced().covers(at(name).clock());
    kill(name);
    if (loses_disk) nodes[name].disk = {};
    start(name);
  }

  const std::vector<Member> names_{"a", "b", "c", "d"};
  std::mt19937_64 random_;
  const RowCount rows_;
  std::map<Dot, std::pair<std::string, std::string>> alive_;
  Clock all_;
};

TEST(RandomReplicas, EndWithExactlyTheVersionsThatNobodyReplaced) {
  const char* const seeds = std::getenv("STORE_SEEDS");
  for (std::uint64_t seed = 1; seed <= (seeds ? std::stoul(seeds) : 150); ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    RandomRun run(seed);
    for (int step = 0; step < 500; ++step) run.act();
    run.check();
  }
}

TEST(RandomReplicas, DoSoWithPagesOfAFewRowsAndKeepNoOtherRow) {
  const char* const seeds = std::getenv("STORE_SEEDS");
  for (std::uint64_t seed = 1; seed <= (seeds ? std::stoul(seeds) : 60); ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    RandomRun run(seed, RandomRun::RowCount::many);
    for (int step = 0; step < 500; ++step) run.act();
    run.check();
    run.check_garbage();
  }
}

// Replaced versions stayed if the source of a delta completed its own snapshot meanwhile.
TEST(RandomReplicas, LearnWhatASourceBehindItsHorizonHasReplaced) {
  for (const std::uint64_t seed : {679, 729, 1'111, 1'193}) {
    RandomRun run(seed);
    for (int step = 0; step < 500; ++step) run.act();
    run.check();
  }
}

}  // namespace
}  // namespace supervisorring::store::test
