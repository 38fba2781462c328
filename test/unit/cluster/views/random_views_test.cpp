// Views under faults in a random order.
#include "view_members.h"

namespace supervisorring::views_test {
namespace {

// Partitions, lost connections, late gossip, restarts and retirements in a random order. A write is
// acknowledged when all members of the writer's view are connected and still in that view.
class RandomViews : public ViewMembers {
 public:
  RandomViews(unsigned seed, bool with_quorum) : random_(seed) { quorum = with_quorum; }

  void run() {
    for (const char* const name : {"a", "b", "c", "d", "e"})
      announce(name, random_() % 2 == 0 ? Electorate::Kind::beam : Electorate::Kind::c_node);
    found(std::string("abcde").substr(0, 2 + random_() % 4));
    for (int i = 0; i < 400 && !testing::Test::HasFailure(); ++i) step();
    form(ring);
    ticks(12);
    expect_active(ring);
  }

 private:
  char anybody() { return ring[random_() % ring.size()]; }

  void step() {
    const char one = anybody(), other = anybody();
    const auto dice = random_() % 100;
    if (dice < 3) partition();
    else if (dice < 5) {
      disconnect(one, other);
      observe(one);
      observe(other);
    } else if (dice < 12) {
      connect(one, other);
      observe(one);
      observe(other);
    } else if (dice < 20) gossip(one);
    else if (dice < 21) {
      boot(one);
      isolate(std::string(1, one));
    } else if (dice < 23) {
      at(one).around.retires = !at(one).around.retires;
      observe(one);
    } else if (dice < 25) {
      at(one).around.stop =
          at(one).around.stop == Stopping::no ? Stopping::gracefully : Stopping::no;
      observe(one);
    } else if (dice < 33) tick(one);
    else if (dice < 45) write(one);
    else if (dice < 60) catch_up(one);
    else if (dice < 68) change_supervisor(one);
    else
      for (int i = 0; i < 12; ++i) deliver({anybody(), anybody()});
  }
  void change_supervisor(char name) {
    const auto count = static_cast<unsigned>(random_() % 4);
    run_supervisor(name, "s" + std::to_string(random_() % 4),
                   count < 3 ? std::optional(count) : std::nullopt);
  }
  void partition() {
    std::string sides[2];
    for (const char name : ring) sides[random_() % 4 == 0] += name;
    isolate(sides[0]);
    isolate(sides[1]);
  }
  void gossip(char name) {
    at(name).around.up = at(name).around.reachable;
    at(name).around.up.insert(name_of(name));
    observe(name);
  }
  void write(char name) {
    if (!quorum || core(name).phase() != Phase::active) return;
    const View& view = *core(name).view();
    for (const char other : view_at(name))
      if (other != name && !(links.contains({name, other}) && core(other).view() &&
                             core(other).view()->number == view.number))
        return;
    const bool suspended = std::ranges::any_of(
        ring, [&](char each) { return warned(each, "a quorum of the voters has restarted"); });
    EXPECT_GE(view.number, last_written_) << "a member outside the latest view has written";
    if (!suspended) {
      EXPECT_EQ(at(name).writes.size(), writes_) << "an acknowledged write is lost";
    }
    for (const char other : view_at(name)) at(other).writes.insert(static_cast<int>(writes_));
    ++writes_;
    last_written_ = view.number;
  }

  std::mt19937 random_;
  std::size_t writes_ = 0;
  ViewNumber last_written_ = ViewNumber::none;
};

TEST(ViewsUnderFaults, LoseNoAcknowledgedWriteAndAgreeInTheEnd) {
  for (unsigned seed = 1; seed <= 150 && !HasFailure(); ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    RandomViews(seed, seed % 4 != 0).run();
  }
}

}  // namespace
}  // namespace supervisorring::views_test
