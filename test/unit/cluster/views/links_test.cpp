// Which members go on when links are broken. `ringsim --class lasting` runs whole members.
#include "cluster/views/links.h"

#include <gtest/gtest.h>

namespace supervisorring::links_test {
namespace {

NodeSet named(std::string_view letters) {
  NodeSet nodes;
  for (const char letter : letters) nodes.insert(atom(std::string(1, letter)));
  return nodes;
}

class BrokenLinks : public ::testing::Test {
 protected:
  void form(std::string_view names) {
    const NodeSet all = named(names);
    for (const Term& node : all) {
      members.emplace(node, Links(node));
      fitness[node] = {true, true, true, ViewNumber{1}, all, {.current = all}};
    }
    pass(10);
  }
  void pass(int ticks) {
    for (; ticks > 0; --ticks) {
      for (auto& [node, links] : members) {
        if (hung.contains(node)) continue;
        for (const auto& other : members) links.is_up(other.first);
        for (const auto& [to, message] : links.tick(fitness.at(node))) deliver(node, to, message);
      }
    }
  }
  void deliver(const Term& from, const Term& to, const Term& message) {
    if (hung.contains(to) || cuts.contains(to_text(from) + to_text(to))) return;
    members.at(to).heard(from);
    if (const auto answer = members.at(to).received(from, message)) deliver(to, from, *answer);
  }
  // Also checks that the others agree.
  std::string left_out() const {
    std::string names;
    for (const auto& [node, links] : members)
      if (links.exclusion().hides_all) names += to_text(node);
    for (const auto& [node, links] : members) {
      const Exclusion& seen = links.exclusion();
      EXPECT_TRUE(seen.hides_all || std::ranges::equal(seen.hidden, named(names))) << to_text(node);
    }
    return names;
  }

  std::map<Term, Links, Precedes> members;
  std::map<Term, Fitness, Precedes> fitness;
  std::set<std::string> cuts;  // "ab": what a sends to b is lost.
  NodeSet hung;
};

TEST_F(BrokenLinks, LeaveOutOneEndUntilTheRepair) {
  form("abc");
  for (const char* way : {"bc", "cb"}) {
    cuts = {way};
    pass(20);
    EXPECT_EQ(left_out(), "c");
    EXPECT_EQ(members.at(atom("a")).broken(), (std::vector{BrokenLink{atom("b"), atom("c")}}));
    cuts.clear();
    pass(6);
    EXPECT_EQ(left_out(), "");
  }
}

TEST_F(BrokenLinks, AreNotBlamedForAMemberThatHangs) {
  form("abc");
  hung = named("a");
  for (int tick = 0; tick < 40; ++tick) {
    if (tick == 30) hung.clear();
    pass(1);
    ASSERT_EQ(left_out(), "");
  }
}

TEST_F(BrokenLinks, KeepTheMembersOfTheViewUnlessTheyLackDisks) {
  form("abc");
  fitness[atom("a")].view = ViewNumber{2};
  fitness[atom("a")].members = named("ac");
  cuts = {"bc"};
  pass(20);
  EXPECT_EQ(left_out(), "b");
  fitness[atom("c")].is_sound = false;
  pass(10);
  EXPECT_EQ(left_out(), "c");
}

TEST_F(BrokenLinks, LeaveTheOnlyQuorumAtTheEndOfAChain) {
  form("abcde");
  cuts = {"ac", "ca", "ad", "da", "ae", "ea", "bd", "db", "be", "eb"};
  pass(20);
  EXPECT_EQ(left_out(), "ab");
}

TEST_F(BrokenLinks, LeaveVotersRatherThanMoreMembers) {
  form("abcde");
  for (auto& [node, each] : fitness) each.voters.current = named("de");
  cuts = {"ad", "bd", "cd"};
  pass(20);
  EXPECT_EQ(left_out(), "abc");
}

TEST_F(BrokenLinks, AreNotReadFromAMalformedMessage) {
  Links links(atom("a"));
  for (const char* text : {"loud", "[b]", "[{b, old, {}}]", "[{b, 0, {}}]"})
    EXPECT_THROW(links.received(atom("b"), *parse_term(text)), BadTerm) << text;
}

}  // namespace
}  // namespace supervisorring::links_test
