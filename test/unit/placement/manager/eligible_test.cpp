// Which members may own a supervisor's children (otp/supervisor/owner_set.h,
// placement/owners/eligible.h).
#include "placement/owners/eligible.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <random>

#include "cluster/member/peer_messages.h"
#include "otp/supervisor/child_spec.h"
#include "placement/manager/ring_plan.h"
#include "term_test_kit.h"

namespace supervisorring {
namespace {

using std::chrono::seconds;
using test::T;

OwnerSet set_of(std::string_view text) { return read_owner_set(T(text)).value(); }

// The rule itself: point by point from the key on.
Term first_in_set(const Ring& up, const Digest& key, const SharedFunction<bool(const Term&)>& in) {
  std::size_t at = 0;
  // point() computes a SHA-1, so it only decides between equal positions.
  const std::uint64_t position = position_of(key);
  while (at < up.point_count() && up.position(at) < position) ++at;
  while (at < up.point_count() && up.point(at).digest < key) ++at;
  for (std::size_t i = 0; i < up.point_count(); ++i)
    if (const Term& member = up.members()[up.member_at((at + i) % up.point_count())]; in(member))
      return member;
  return atom("nobody");
}

TEST(OwnerSets, AreAllNativeBeamOrNames) {
  for (const char* text : {"all", "native", "beam", "[a@h]", "[a@h,b@h]"})
    EXPECT_EQ(to_term(set_of(text)), T(text));
  EXPECT_EQ(to_term(set_of("[b@h,a@h,b@h]")), T("[a@h,b@h]"));
  for (const char* text : {"[]", "some", "\"ab\"", "[a@h|b@h]", "{a@h}", "[<<1>>]", "1", "#{}"})
    EXPECT_FALSE(read_owner_set(T(text))) << text;
  std::vector<Term> many;
  for (std::size_t i = 0; i <= kMaxListedOwners; ++i) many.push_back(atom("n" + std::to_string(i)));
  EXPECT_FALSE(read_owner_set(Term::list(many)));
}

TEST(OwnerSets, StandInTheFlagMapOfInit) {
  const auto flags = check_flags(T("#{members => native, intensity => 2}"));
  EXPECT_EQ(std::get<SupervisorFlags>(flags).members, set_of("native"));
  EXPECT_EQ(*to_term(std::get<SupervisorFlags>(flags)).find("members"), atom("native"));
  EXPECT_TRUE(std::get<SupervisorFlags>(check_flags(T("{one_for_one,1,5}"))).members.is_all());
  EXPECT_EQ(to_term(SupervisorFlags{}).find("members"), nullptr);
  EXPECT_EQ(std::get<Term>(check_flags(T("#{members => nativ}"))), T("{invalid_members,nativ}"));
  EXPECT_EQ(std::get<Term>(check_init(atom("m"), T("{ok,{#{members => []},[]}}"))),
            T("{supervisor_data,{invalid_members,[]}}"));
}

TEST(OwnerSets, AreAnnouncedWithTheStartOfTheirSupervisor) {
  PeerHello hello;
  hello.named.emplace();
  const auto hear = [&](const PeerRuns& news) {
    const Term message = encode_peer_message({Term::pid(atom("a@h"), 1, 0, 1), news});
    hello.apply(std::get<PeerRuns>(decode_peer_message(message).value().body));
  };
  hear({atom("s"), true, set_of("[b@h]"), true});
  hear({atom("t"), true, {}, false});
  EXPECT_EQ(hello.members.at(atom("s")), set_of("[b@h]"));
  EXPECT_TRUE(hello.is_to_run(atom("s")));
  EXPECT_TRUE(hello.runs(atom("t")) && !hello.is_to_run(atom("t")));
  hear({atom("s"), false, set_of("[b@h]"), true});
  EXPECT_TRUE(hello.members.empty());
}

TEST(OwnerSets, AreAnnouncedInHelloWhereTheyAreNotAll) {
  PeerHello hello;
  hello.kind = atom("cnode");
  const Term from = Term::pid(atom("a@h"), 1, 0, 1);
  EXPECT_EQ(encode_peer_message({from, hello})[2][2].find("members"), nullptr);
  hello.members = {{atom("s"), set_of("[b@h]")}, {atom("t"), set_of("beam")}};
  const auto back = decode_peer_message(encode_peer_message({from, hello}));
  ASSERT_TRUE(back) << back.error();
  EXPECT_EQ(std::get<PeerHello>(back->body).members, hello.members);
  for (const char* members : {"[]", "#{s => 1}", "#{1 => beam}", "#{s => []}"}) {
    const Term body = tuple(atom("hello"), integer(1),
                            Term::map({{atom("kind"), atom("cnode")},
                                       {atom("format"), integer(25)},
                                       {atom("members"), T(members)}}));
    EXPECT_FALSE(decode_peer_message(tuple(atom("supervisorring_peer"), from, body))) << members;
  }
}

std::vector<MemberFacts> members(std::initializer_list<MemberFacts> facts) { return facts; }

const Term kFirst = atom("a@h"), kSecond = atom("b@h"), kThird = atom("c@h");

TEST(Eligible, TheOwnerIsTheMemberOfTheFirstPointFromTheKeyThatIsEligible) {
  std::mt19937 random(20);
  for (int round = 0; round < 12; ++round) {
    std::vector<Term> up;
    std::vector<MemberFacts> facts;
    // n1 and n11, n2 and n21 ... share points: "n1" ++ "11" is "n11" ++ "1".
    for (const char* name : {"a@h", "b@h", "c@h", "n1", "n11", "n111", "n2", "n21"}) {
      if (random() % 4 == 0) continue;
      up.push_back(atom(name));
      facts.push_back({.node = atom(name),
                       .kind = random() % 2 == 0 ? MemberKind::native : MemberKind::beam,
                       .drained = random() % 4 == 0});
    }
    if (up.empty()) continue;
    const auto ring = Ring::make(up);
    for (const char* text : {"all", "native", "beam", "[n1,c@h]", "[n11,n21,a@h]", "[gone@h]"}) {
      for (MemberFacts& each : facts) each.says = set_of(text);
      const std::vector<Term> eligible_ones = eligible(facts).members;
      const auto owners = Ring::make(eligible_ones);
      std::vector<Digest> keys;
      for (int i = 0; i < 100; ++i)
        keys.push_back(*key_digest(integer(i), HashFormat::minor_version_1));
      // On the points themselves.
      for (std::size_t i = 0; i < ring->point_count(); i += 7)
        keys.push_back(ring->point(i).digest);
      for (const Digest& key : keys)
        EXPECT_EQ(owners->empty() ? atom("nobody") : owners->owner(key),
                  first_in_set(*ring, key,
                               [&](const Term& node) {
                                 return std::ranges::count(eligible_ones, node) > 0;
                               }))
            << text;
    }
  }
}

TEST(Eligible, ABeamWithoutTheCodeOwnsChildrenOnlyIfNoOtherMemberStays) {
  auto facts = members({{.node = kFirst, .lacks_code = true}, {.node = kSecond}});
  EXPECT_EQ(eligible(facts).members, std::vector{kSecond});
  facts[1].lacks_code = true;
  EXPECT_EQ(eligible(facts).members, (std::vector{kFirst, kSecond}));
  facts[1] = {.node = kSecond, .is_ours = false};
  EXPECT_EQ(eligible(facts).members, (std::vector{kFirst, kSecond}));
}

TEST(Eligible, AreThoseOfTheSetThatHaveSaidWhatTheyAre) {
  auto facts = members({{.node = kFirst, .kind = MemberKind::native, .says = set_of("native")},
                        {.node = kSecond, .kind = MemberKind::beam, .says = set_of("native")},
                        {.node = kThird, .says = set_of("native")}});
  EXPECT_EQ(eligible(facts).members, std::vector{kFirst});
  facts[2].kind = MemberKind::native;
  EXPECT_EQ(eligible(facts).members, (std::vector{kFirst, kThird}));
  for (MemberFacts& each : facts) each.says = set_of("[b@h,gone@h]");
  EXPECT_EQ(eligible(facts).members, std::vector{kSecond});
  for (MemberFacts& each : facts) each.says = set_of("[gone@h]");
  EXPECT_EQ(eligible(facts).members, std::vector<Term>{}) << "its children run nowhere";
}

TEST(Eligible, AreAllWhileSomebodyPlacesByAll) {
  auto facts = members(
      {{.node = kFirst, .says = set_of("[a@h]")}, {.node = kSecond, .places_by_all = true}});
  EXPECT_EQ(eligible(facts).members, (std::vector{kFirst, kSecond}));
  EXPECT_EQ(eligible(facts).by_all, std::vector{kSecond});
  facts[0].says = set_of("all");
  EXPECT_EQ(eligible(facts).by_all, std::vector<Term>{}) << "nothing is lost by it";
}

TEST(Eligible, OfDifferentSetsThatOfTheFirstNameCountsWhetherItIsUpOrNot) {
  const auto facts = members({{.node = kFirst, .up = false, .says = set_of("[a@h,b@h]")},
                              {.node = kSecond, .says = set_of("[c@h]")},
                              {.node = kThird}});
  const Eligible who = eligible(facts);
  EXPECT_EQ(who.set, set_of("[a@h,b@h]"));
  EXPECT_EQ(who.differ.size(), 2u);
  EXPECT_EQ(who.members, std::vector{kSecond});
}

TEST(Eligible, ADrainedMemberOwnsNothingWhileAnotherOneStays) {
  auto facts = members({{.node = kFirst, .drained = true}, {.node = kSecond}});
  EXPECT_EQ(eligible(facts).members, std::vector{kSecond});
  EXPECT_EQ(eligible(facts).drained, std::vector{kFirst});
  facts[1].leaving = true;
  EXPECT_EQ(eligible(facts).members, (std::vector{kFirst, kSecond})) << "the other one leaves";
  EXPECT_EQ(eligible(facts).drained, std::vector<Term>{});
  facts[1] = {.node = kSecond, .is_ours = false};
  EXPECT_EQ(eligible(facts).members, (std::vector{kFirst, kSecond}))
      << "the other one places by it";
}

TEST(Eligible, OfASetThatIsAllDrainedItsMembersOwnTheChildren) {
  const auto facts =
      members({{.node = kFirst, .drained = true, .says = set_of("[a@h]")}, {.node = kSecond}});
  EXPECT_EQ(eligible(facts).members, std::vector{kFirst});
}

TEST(Eligible, ADrainedMemberOwnsTheChildrenWhenTheOthersOfItsSetLeave) {
  const auto facts = members({{.node = kFirst, .drained = true, .says = set_of("[a@h,b@h]")},
                              {.node = kSecond, .leaving = true},
                              {.node = atom("c@h")}});
  EXPECT_EQ(std::ranges::count(eligible(facts).members, kFirst), 1);
}

TEST(Eligible, AMemberHasAsManySeatsAsItsWeightSaysWhileAllKnowOfWeights) {
  auto facts = members({{.node = kFirst}, {.node = kSecond, .weight = 2}});
  EXPECT_EQ(eligible(facts).members, (std::vector{kFirst, kSecond, kSecond}));
  facts[0].drained = true;
  EXPECT_EQ(eligible(facts).members, (std::vector{kSecond, kSecond}));
  facts[0] = {.node = kFirst, .is_ours = false};
  EXPECT_EQ(eligible(facts).members, (std::vector{kFirst, kSecond}));
}

TEST(RingPlan, WhatIsPlannedIsWhatTheNextRingDoes) {
  std::mt19937 random(7);
  std::vector<Term> nodes, ids;
  for (int i = 0; i < 10; ++i) nodes.push_back(atom("n" + std::to_string(i) + "@h"));
  for (int i = 0; i < 300; ++i) ids.push_back(integer(i));
  const auto place = [](const Term& id) {
    return child_digest(atom("s"), id, HashFormat::minor_version_1);
  };
  auto up = Ring::make(nodes);
  for (int round = 0; round < 20; ++round) {
    const Term& node = nodes[random() % nodes.size()];
    if (up->has(node) && up->size() == 1) continue;
    const auto next = *changed_ring(up, std::vector<MemberChange>{{!up->has(node), node}});
    MovesPlan planned(up, next, 1'000);
    std::size_t moved = 0;
    for (const Term& id : ids) {
      const Digest key = *place(id);
      planned.add(id, key);
      moved += up->owner(key) != next->owner(key);
    }
    EXPECT_EQ(planned.take().moves, moved);
    up = next;
  }
}

}  // namespace
}  // namespace supervisorring
