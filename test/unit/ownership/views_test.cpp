// Members that agree on views, over connections that keep the order of messages.
#include "ownership/views.h"

#include <algorithm>
#include <deque>

#include "term_test_kit.h"

namespace supervisorring::views_test {
namespace {

using test::T;
using Phase = Views::Phase;

// A member's name is one letter, and a set of members is a string.
Term name_of(char letter) { return atom(std::string(1, letter)); }
NodeSet set_of(std::string_view letters) {
  NodeSet set;
  for (const char letter : letters) set.insert(name_of(letter));
  return set;
}
std::string letters_of(const NodeSet& set) {
  std::string letters;
  for (const Term& node : set) letters += node.atom_name();
  return letters;
}

// Checks the invariants of views.h on every effect.
class ViewMembers {
 protected:
  struct Member {
    std::optional<Views> core;
    views::Surroundings around;
    Bytes file;
    ViewRecord stored;
    std::vector<View> installed;
    std::vector<std::string> warnings;
    std::set<int> writes;  // its replica, which a restart loses
    int times_fenced = 0, times_stored = 0;
    bool catches_up = true;
  };
  using Link = std::pair<char, char>;

  Member& at(char name) { return members[name]; }
  Views& core(char name) { return *at(name).core; }
  std::string view_at(char name) {
    return core(name).view() ? letters_of(core(name).view()->nodes()) : "none";
  }
  std::string voters_at(char name) { return letters_of(core(name).voters().current); }
  bool warned(char name, const char* text) {
    return std::ranges::any_of(at(name).warnings,
                               [&](const auto& each) { return each.find(text) != each.npos; });
  }

  void boot(char name) {
    Member& m = at(name);
    for (auto& [other, each] : members) disconnect(name, other);
    m.stored = m.file.empty() ? ViewRecord{} : read_view_file(m.file).value();
    m.core.emplace(name_of(name), quorum, ++last_ring, m.stored, std::nullopt);
    m.around = {.takes_part = true, .up = {name_of(name)}, .nodes = set_of(ring)};
    m.writes.clear();
  }
  void wipe(char name) { at(name).file.clear(), at(name).installed.clear(), boot(name); }
  void observe(char name) { core(name).observe(at(name).around), perform(name); }
  void disconnect(char one, char other) {
    for (const auto& [from, to] : {Link{one, other}, Link{other, one}})
      links.erase({from, to}), at(from).around.reachable.erase(name_of(to));
  }
  void connect(char one, char other) {
    if (one == other || !links.try_emplace({one, other}).second) return;
    links.try_emplace({other, one});
    for (const auto& [from, to] : {Link{one, other}, Link{other, one}}) {
      at(from).around.reachable.insert(name_of(to));
      core(from).reconnected(name_of(to));
      perform(from);
    }
  }
  // These members reach each other, and nobody else. Gossip tells only them.
  void isolate(std::string_view side) {
    for (const char one : side)
      for (auto& [other, m] : members)
        if (side.find(other) == side.npos) disconnect(one, other);
        else connect(one, other);
    for (const char one : side)
      at(one).around.up = set_of(side), at(one).around.nodes = set_of(ring);
    for (const char one : side) observe(one);
  }
  void form(std::string_view side) { isolate(side), settle(); }
  void found(std::string_view names) {
    ring = names;
    for (const char name : names) boot(name);
    form(names);
  }

  void perform(char name) {
    Member& m = at(name);
    for (const views::Effect& effect : m.core->take_effects())
      std::visit([&](const auto& each) { perform(name, m, each); }, effect);
  }
  void perform(char name, Member& m, const views::Send& send) {
    if (send.message.is_tagged("promise", 3)) {
      EXPECT_LE(read_view_number(send.message[1]), m.stored.reserved) << name;
    }
    if (send.message.is_tagged("installed", 2)) {
      EXPECT_LE(read_view_number(send.message[1]), m.stored.reserved) << name;
      if (quorum) { EXPECT_EQ(read_view_number(send.message[1]), m.stored.installed) << name; }
    }
    const auto link = links.find({name, send.node.atom_name()[0]});
    if (link != links.end()) link->second.push_back(send.message);
  }
  void perform(char, Member& m, const views::Persist& persist) {
    m.file = write_view_file(m.stored = persist.record);
    ++m.times_stored;
  }
  void perform(char name, Member& m, const views::Installed& installed) {
    const View& view = *m.core->view();
    if (!m.installed.empty()) { EXPECT_LT(m.installed.back().number, view.number) << name; }
    EXPECT_EQ(view.number, m.core->promised());
    if (quorum) { EXPECT_TRUE(view.voters.has_quorum(view.nodes())) << to_text(to_term(view)); }
    m.installed.push_back(view);
    m.times_fenced += installed.fenced;
  }
  void perform(char, Member& m, const views::Warn& warn) { m.warnings.push_back(warn.text); }

  bool deliver(Link link) {
    const auto queue = links.find(link);
    if (queue == links.end() || queue->second.empty() || stalled.contains(link.second))
      return false;
    const Term message = queue->second.front();
    queue->second.pop_front();
    tell(link.first, link.second, message);
    return true;
  }
  void tell(char from, char to, const Term& message) {
    const auto taken = core(to).received(name_of(from), message);
    EXPECT_TRUE(taken) << taken.error();
    perform(to);
  }
  // The replicas can catch up only with members that are connected.
  bool catch_up(char name) {
    if (core(name).phase() != Phase::catching_up || !at(name).catches_up) return false;
    const std::string others = view_at(name);
    for (const char other : others)
      if (other != name && (!links.contains({other, name}) || !core(other).view())) return false;
    for (const char other : others) at(name).writes.merge(std::set(at(other).writes));
    core(name).caught_up();
    perform(name);
    return true;
  }
  void settle() {
    for (int rounds = 0; rounds < 1000; ++rounds) {
      bool busy = false;
      for (auto& [link, queue] : links) busy = deliver(link) || busy;
      for (auto& [name, m] : members) busy = catch_up(name) || busy;
      if (!busy) return;
    }
    ADD_FAILURE() << "never idle";
  }
  void tick(char name) {
    if (core(name).needs_tick() && !stalled.contains(name)) core(name).tick(), perform(name);
  }
  void ticks(int count) {
    for (int i = 0; i < count; ++i) {
      for (auto& [name, m] : members) tick(name);
      settle();
    }
  }
  void expect_active(const std::string& side) {
    for (const char name : side) {
      ASSERT_EQ(core(name).phase(), Phase::active) << name;
      EXPECT_EQ(view_at(name), side) << name;
      EXPECT_EQ(to_term(*core(name).view()), to_term(*core(side[0]).view())) << name;
      EXPECT_FALSE(core(name).needs_tick()) << name;
    }
  }

  bool quorum = true;
  std::string ring;  // all members, by gossip
  std::int64_t last_ring = 0;
  std::map<char, Member> members;
  std::map<Link, std::deque<Term>> links;
  std::set<char> stalled;
};

class AgreedViews : public testing::Test, public ViewMembers {};

TEST_F(AgreedViews, ThreeMembersFoundARingAndAllVote) {
  found("abc");
  expect_active("abc");
  EXPECT_EQ(voters_at('c'), "abc");
}

TEST_F(AgreedViews, AMinorityFoundsNoRingAndSaysWhyOnce) {
  ring = "abc";
  boot('a');
  form("a");
  ticks(20);
  EXPECT_EQ(view_at('a'), "none");
  EXPECT_EQ(at('a').warnings, std::vector<std::string>{"no child starts or is handed off: a quorum "
                                                       "of [a,b,c] has to found the ring"});
}

TEST_F(AgreedViews, OnlyTheSideWithAQuorumInstallsAView) {
  found("abc");
  const std::size_t before = at('a').installed.size();
  form("a"), form("bc");
  ticks(20);
  expect_active("bc");
  EXPECT_EQ(at('a').installed.size(), before);
  EXPECT_FALSE(core('a').has_quorum());
  EXPECT_TRUE(warned('a', "[a] are no quorum of the voters [a,b,c]"));
  EXPECT_EQ(voters_at('b'), "abc") << "a member that is down still votes";
}

TEST_F(AgreedViews, GossipAloneDoesNotMakeAMinorityAQuorum) {
  found("abc");
  ring = "a";
  form("a");
  ticks(20);
  EXPECT_EQ(voters_at('a'), "abc");
  EXPECT_EQ(view_at('a'), "abc");
}

TEST_F(AgreedViews, UnderKeepAllBothSidesGoOnAndNobodyIsFenced) {
  quorum = false;
  found("abc");
  form("a"), form("bc");
  expect_active("a"), expect_active("bc");
  const ViewNumber highest = std::max(core('a').promised(), core('b').promised());
  form("abc");
  expect_active("abc");
  EXPECT_GT(core('a').view()->number, highest);
  for (auto& [name, m] : members) EXPECT_EQ(m.times_fenced, 0) << name;
}

TEST_F(AgreedViews, AMemberThatMissedAViewIsExcludedAndThenFencedOnce) {
  found("abc");
  form("ab");
  connect('a', 'c');
  settle();
  EXPECT_EQ(core('c').phase(), Phase::excluded);
  form("abc");
  expect_active("abc");
  EXPECT_EQ(at('c').times_fenced, 1);
  EXPECT_EQ(at('a').times_fenced + at('b').times_fenced, 0);
}

TEST_F(AgreedViews, AConnectionThatWasLostBringsANewViewAndFencesNobody) {
  found("abc");
  const ViewNumber before = core('a').view()->number;
  disconnect('b', 'c');
  form("abc");
  ticks(8);
  expect_active("abc");
  EXPECT_GT(core('a').view()->number, before);
  for (auto& [name, m] : members) EXPECT_EQ(m.times_fenced, 0) << name;
}

TEST_F(AgreedViews, AStaleLeaderGetsNoPromiseAndNoInstall) {
  found("abc");
  View stale = *core('b').view();
  core('a').renew(), perform('a'), settle();
  const View current = *core('b').view();
  tell('a', 'b', tuple(atom("prepare"), to_term(current.number), integer(0), T("[a,b,c]")));
  ASSERT_EQ(links.at({'b', 'a'}).size(), 1u);
  EXPECT_EQ(links.at({'b', 'a'})[0], tuple(atom("renew"), to_term(current.number)));
  for (const ViewNumber number : {stale.number, current.number, current.number + 1}) {
    stale.number = number;
    tell('a', 'b', tuple(atom("install"), to_term(stale)));
    EXPECT_EQ(at('b').installed.back().number, current.number);
  }
}

TEST_F(AgreedViews, NoMemberIsDroppedWhileAnotherCountsItAsAlive) {
  found("abc");
  disconnect('a', 'c');
  at('a').around.up = set_of("ab");
  observe('a');
  ticks(20);
  EXPECT_EQ(view_at('b'), "abc");
  form("ab");
  expect_active("ab");
}

TEST_F(AgreedViews, AMemberThatLeavesStaysWhileItAnswersProbesAndGoesWithItsGoodbye) {
  found("abc");
  at('c').around.departing = true;
  for (const char name : ring) at(name).around.up = set_of("ab"), observe(name);
  ticks(40);
  EXPECT_EQ(view_at('a'), "abc");
  core('c').say_goodbye(), perform('c'), settle();
  EXPECT_EQ(view_at('a') + view_at('b'), "abab");
}

TEST_F(AgreedViews, ASilentMemberIsDroppedAfterItsProbes) {
  found("abc");
  stalled = {'c'};
  for (const char name : {'a', 'b'}) at(name).around.up = set_of("ab"), observe(name);
  ticks(ViewCandidates::kMaxUnansweredProbes - 1);
  EXPECT_EQ(view_at('a'), "abc");
  ticks(1);
  EXPECT_EQ(view_at('a') + view_at('b'), "abab");
}

TEST_F(AgreedViews, VotersChangeOneAtATimeThroughAViewWithBothSets) {
  found("a");
  ring = "abcd";
  for (const char name : {'b', 'c', 'd'}) boot(name);
  form("abcd");
  expect_active("abcd");
  std::string history;
  for (const View& view : at('a').installed) {
    const std::string now =
        " " + letters_of(view.voters.previous) + ">" + letters_of(view.voters.current);
    if (!history.ends_with(now)) history += now;
  }
  EXPECT_EQ(history, " >a a>ab >ab ab>abc >abc abc>abcd >abcd");
}

TEST_F(AgreedViews, AChangeOfTheVotersDoesNotEndBeforeItsQuorumHasCaughtUp) {
  found("b");
  ring = "ab";
  boot('a');
  at('a').catches_up = false;
  form("ab");
  for (int i = 0; i < 3; ++i) core('b').renew(), perform('b'), settle();
  EXPECT_EQ(letters_of(core('b').voters().previous), "b");
  at('a').catches_up = true;
  settle();
  EXPECT_FALSE(core('b').voters().changing());
  EXPECT_EQ(voters_at('b'), "ab");
}

TEST_F(AgreedViews, AMemberThatRetiresIsNoVoterAnyMoreAndTheLastOneStays) {
  found("abc");
  at('a').around.retires = true;
  observe('a'), settle();
  EXPECT_EQ(voters_at('b'), "bc");
  for (const char name : ring) at(name).around.retires = true, observe(name);
  settle();
  EXPECT_EQ(voters_at('b').size(), 1u);
  expect_active("abc");
}

TEST_F(AgreedViews, AQuorumRemovesAVoterThatTheRingHasForgotten) {
  found("abc");
  ring = "bc";
  form("bc");
  EXPECT_EQ(voters_at('b'), "bc");
  EXPECT_FALSE(core('b').voters().changing());
}

TEST_F(AgreedViews, TheFileIsWrittenOnceForManyViewsAndARestartSkipsWhatItReserves) {
  quorum = false;
  found("a");
  for (int i = 0; i < 10; ++i) core('a').renew(), perform('a'), settle();
  EXPECT_EQ(at('a').installed.size(), 11u);
  EXPECT_EQ(at('a').times_stored, 1);
  const ViewNumber reserved = at('a').stored.reserved;
  boot('a');
  form("a");
  EXPECT_GT(core('a').view()->number, reserved);
}

TEST_F(AgreedViews, AViewIsAboveEveryEpochThatAMemberHasStored) {
  found("ab");
  at('b').around.highest_epoch = next(first_epoch(ViewNumber{500}));
  observe('b');
  core('a').renew(), perform('a'), settle();
  expect_active("ab");
  EXPECT_GT(core('a').view()->number, ViewNumber{500});
}

TEST_F(AgreedViews, AWipedMemberAndAStaleOneWaitForTheMemberWithTheWrites) {
  found("abc");
  form("bc");
  wipe('b');
  form("ab");
  ticks(20);
  EXPECT_EQ(view_at('b'), "none");
  EXPECT_TRUE(warned('a', "the latest checkpoints may be only on [c]"));
  form("abc");
  expect_active("abc");
}

TEST_F(AgreedViews, AWipedMemberCountsOnceItHasCaughtUp) {
  found("abc");
  wipe('a');
  form("abc");
  form("ab");
  expect_active("ab");
  EXPECT_EQ(at('a').warnings, std::vector<std::string>());
}

TEST_F(AgreedViews, ARestartedMemberGoesOnWithOneThatWasInItsLastView) {
  found("abc");
  boot('b');
  form("ab");
  expect_active("ab");
  EXPECT_EQ(at('a').warnings, std::vector<std::string>());
}

TEST_F(AgreedViews, AQuorumThatHasRestartedGoesOnWithAWarning) {
  found("abc");
  boot('a'), boot('b');
  form("ab");
  expect_active("ab");
  EXPECT_TRUE(warned('a', "a quorum of the voters has restarted ([a,b])"));
}

TEST_F(AgreedViews, TwoRingsMergeIntoTheLargerOneWithAWarning) {
  found("a");
  found("bc");
  const std::int64_t larger = core('b').voters().ring;
  ring = "abc";
  form("abc");
  expect_active("abc");
  EXPECT_EQ(core('a').voters().ring, larger);
  EXPECT_EQ(voters_at('a'), "abc");
  EXPECT_TRUE(warned('a', "[a] come from another ring"));
}

TEST_F(AgreedViews, ThereAreNoneBesideOlderMembersAndNumbersGoOnAfterwards) {
  found("ab");
  const ViewNumber before = core('a').view()->number;
  for (const char name : ring) at(name).around.older_members = true, observe(name);
  ticks(10);
  EXPECT_EQ(view_at('a') + view_at('b'), "nonenone");
  EXPECT_FALSE(at('a').stored.voters.exist());
  for (const char name : ring) at(name).around.older_members = false, observe(name);
  settle();
  expect_active("ab");
  EXPECT_GT(core('a').view()->number, before);
}

TEST_F(AgreedViews, AMalformedMessageIsAnErrorAndChangesNothing) {
  found("ab");
  for (const char* text : {"hello", "{prepare, 9, 0, []}", "{prepare, 9, 0, [b]}", "{renew, -1}",
                           "{prepare, x, 0, [a,b]}", "{promise, 1, none}", "{install, {1}}"}) {
    const auto taken = core('b').received(name_of('a'), T(text));
    ASSERT_FALSE(taken) << text;
    EXPECT_TRUE(taken.error().starts_with("views, from a: ")) << taken.error();
    EXPECT_TRUE(core('b').take_effects().empty()) << text;
  }
  expect_active("ab");
}

// Partitions, lost connections, late gossip, restarts and retirements in a random order. A write is
// acknowledged when all members of the writer's view are connected and still in that view.
class RandomViews : public ViewMembers {
 public:
  RandomViews(unsigned seed, bool with_quorum) : random_(seed) { quorum = with_quorum; }

  void run() {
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
    else if (dice < 5) disconnect(one, other), observe(one), observe(other);
    else if (dice < 12) connect(one, other), observe(one), observe(other);
    else if (dice < 20) gossip(one);
    else if (dice < 21) boot(one), isolate(std::string(1, one));
    else if (dice < 23) at(one).around.retires = !at(one).around.retires, observe(one);
    else if (dice < 33) tick(one);
    else if (dice < 45) write(one);
    else if (dice < 60) catch_up(one);
    else
      for (int i = 0; i < 12; ++i) deliver({anybody(), anybody()});
  }
  void partition() {
    std::string sides[2];
    for (const char name : ring) sides[random_() % 4 == 0] += name;
    isolate(sides[0]), isolate(sides[1]);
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
