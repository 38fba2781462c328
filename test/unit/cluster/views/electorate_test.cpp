// The votes of C nodes. Their names, from "a" on, sort before those of the BEAMs, from "p" on.
#include "view_members.h"

namespace supervisorring::views_test {
namespace {

class MixedRing : public ViewMembers {
 public:
  MixedRing(const std::string& names, std::size_t cluster_size) {
    announce("abcdef", Electorate::Kind::c_node);
    announce("pqrst", Electorate::Kind::beam);
    ring = names;
    for (const char name : names) {
      boot(name);
      at(name).around.cluster_size = cluster_size;
    }
    form(names);
  }

  bool serves(const std::string& side) {
    form(side);
    return view_at(side[0]) == side && core(side[0]).phase() == Phase::active;
  }
  void stop(char name) {
    at(name).around.stop = Stopping::gracefully;
    observe(name);
    settle();
  }

  using ViewMembers::announce, ViewMembers::at, ViewMembers::identity, ViewMembers::core,
      ViewMembers::electorate, ViewMembers::voters_at;
};

TEST(VotesOfCNodes, AreNeverNeededByAMajorityOfTheBeams) {
  for (const std::string beams : {"p", "pq", "pqr", "pqrs", "pqrst"})
    for (const std::string c_nodes : {"a", "ab", "abc", "abcdef"})
      for (std::size_t size = 1; size <= beams.size(); ++size) {
        SCOPED_TRACE(testing::Message() << c_nodes << beams << ", cluster_size " << size);
        MixedRing ring(c_nodes + beams, size);
        for (const char name : c_nodes + beams) EXPECT_TRUE(ring.core(name).is_admitted()) << name;
        EXPECT_TRUE(ring.serves(beams.substr((beams.size() - 1) / 2)));
      }
}

TEST(VotesOfCNodes, FillUpToTheClusterSize) {
  EXPECT_EQ(MixedRing("abcdpqr", 3).voters_at('p'), "pqr");
  EXPECT_EQ(MixedRing("abcdpqr", 5).voters_at('p'), "abpqr");
  EXPECT_EQ(MixedRing("abcdpq", 3).voters_at('p'), "abpq");
  EXPECT_EQ(MixedRing("abcdp", 3).voters_at('p'), "abcdp");
}

TEST(VotesOfCNodes, BreakNoTieBesideABeam) {
  EXPECT_TRUE(MixedRing("abcpqr", 6).serves("pqr"));
  EXPECT_FALSE(MixedRing("abcpqr", 6).serves("abc"));
}

TEST(VotesOfCNodes, LetARingOfThreeSurviveAnyOneFailure) {
  for (const std::string names : {"abp", "apq", "abpq", "abcpq"})
    for (std::size_t i = 0; i < names.size(); ++i)
      EXPECT_TRUE(MixedRing(names, 3).serves(std::string(names).erase(i, 1))) << names << i;
}

TEST(VotesOfCNodes, ComeBackWhenTheBeamsStop) {
  MixedRing ring("abcpqr", 3);
  for (const char name : {'p', 'q', 'r'}) ring.stop(name);
  EXPECT_TRUE(ring.serves("abc"));
  EXPECT_EQ(ring.voters_at('a'), "abc");
}

TEST(VotesOfCNodes, AreNotNeededAtAnyStepWhileMembersDieInTurn) {
  MixedRing ring("abcdpqr", 3);
  ring.at('q').installed.clear();
  for (const char* const left : {"abcdqr", "bcdqr", "cdqr", "qr"}) EXPECT_TRUE(ring.serves(left));
  for (const View& view : ring.at('q').installed)
    EXPECT_TRUE(view.voters.has_quorum(set_of("qr"))) << to_text(to_term(view.voters));
}

TEST(VotesOfCNodes, StayWhileAMemberIsUnderKeepAll) {
  MixedRing ring("abpqr", 3);
  ring.announce("b", Electorate::Kind::under_keep_all);
  EXPECT_TRUE(ring.serves("apqr") && ring.serves("abpqr"));
  EXPECT_EQ(ring.voters_at('p'), "abpqr");
}

TEST(VotesOfCNodes, AreTheSameWhereNoVotersAreStored) {
  for (const char* const names : {"ap", "abp", "abcpq", "abcpqr", "abcd", "pqrs"}) {
    MixedRing ring(names, 0);
    const Voters derived = ring.electorate.voters_among(set_of(names));
    EXPECT_EQ(letters_of(derived.current), ring.voters_at(*names));
    EXPECT_EQ(derived.tie_breaker, ring.identity(*names).voters().tie_breaker) << names;
  }
}

TEST(WriteQuorums, HaveOnlyTheVotersThatArePresent) {
  const auto quorum = [](std::string_view members, const char* current, const char* previous) {
    View view{.voters = {1, {}, set_of(current), set_of(previous)}};
    for (const char name : members) view.members.push_back({name_of(name)});
    const auto [voters, size] = view.write_quorum();
    return std::to_string(size) + " of " + letters_of({voters.begin(), voters.end()});
  };
  EXPECT_EQ(quorum("abcpqr", "pqr", ""), "2 of pqr");
  EXPECT_EQ(quorum("abcpq", "pqr", ""), "2 of pq");
  EXPECT_EQ(quorum("pq", "abpq", ""), "2 of pq");
  EXPECT_EQ(quorum("abcpqr", "apqr", "abpqr"), "4 of abpqr");
}

}  // namespace
}  // namespace supervisorring::views_test
