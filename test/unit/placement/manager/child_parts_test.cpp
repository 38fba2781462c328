// The parts of a child manager, each alone.
#include <algorithm>
#include <random>
#include <unordered_set>

#include "otp/supervisor/start_answer.h"
#include "placement/manager/named_children.h"
#include "placement/manager/retries.h"
#include "placement/manager/who_runs_it.h"
#include "term_test_kit.h"

namespace supervisorring {
namespace {

using test::T;

const Term kA = atom("a"), kB = atom("b"), kC = atom("c"), kChild = atom("child");

SharedSpec spec_of(const Term& id) {
  return std::get<ChildSpec>(check_child_spec(
      tuple(id, T("{m,f,[]}"), atom("permanent"), integer(5000), atom("worker"), T("[m]")),
      AutoShutdown::never));
}

// Member a, beside b and c. Its supervisor runs what it is told to.
class ChildParts : public testing::Test {
 protected:
  ChildParts() {
    up({kA, kB, kC});
    members.peer_is(kB, PeerKind::runs_it);
    members.peer_is(kC, PeerKind::runs_it);
  }
  std::vector<Term> up(const std::vector<Term>& nodes) {
    const auto ring = Ring::make(nodes);
    return members.ring_changed(ring, ring, now);
  }
  Term run(const Term& id) {
    local.start_child(1, spec_of(id), now);
    const Term pid = Term::pid(kA, ++last_pid, 0, 1);
    for (const SupEffect& effect : local.take_effects())
      if (const auto* start = std::get_if<SupStart>(&effect)) local.started(start->token, pid, now);
    local.take_effects();
    return pid;
  }
  // The effects since the last time, in short: questions with their ids, and lines of the log.
  std::string done() {
    std::string text;
    for (const MgrEffect& effect : effects.take())
      text +=
          (text.empty() ? "" : ", ") + std::visit([](const auto& e) { return shown(e); }, effect);
    return text;
  }
  static std::string shown(const MgrSend& send) {
    return "ask " + to_text(send.node) + " " +
           to_text(Term::list(std::get<PeerAsk>(send.body).ids));
  }
  static std::string shown(const MgrReport&) { return "line"; }
  static std::string shown(const auto&) { return "another"; }

  Instant now{std::chrono::seconds(100)};
  std::uint32_t last_pid = 0;
  Supervisor local{atom("s"), SupervisorFlags{100, 5}};
  ChildEffects effects{atom("s")};
  MembersView members{kA};
  Retries retries{effects};
  KnownChildren children{kA, effects};
};

TEST_F(ChildParts, AMemberThatLeavesOwnsNothingUntilItStays) {
  EXPECT_TRUE(members.leaves(kB, now));
  EXPECT_FALSE(members.leaves(kB, now)) << "no news";
  EXPECT_FALSE(members.ring()->has(kB));
  EXPECT_TRUE(members.stays(kB, now));
  EXPECT_TRUE(members.ring()->has(kB));
}

TEST_F(ChildParts, AMemberWhoseConnectionClosedIsLostWhenTheRingDoesWithoutIt) {
  EXPECT_TRUE(members.gone(kB));
  EXPECT_TRUE(members.gone(kC));
  EXPECT_TRUE(members.peer_is(kC, PeerKind::runs_it)) << "it is back";
  EXPECT_EQ(up({kA}), std::vector<Term>{kB});
  EXPECT_FALSE(members.gone(kC)) << "it does not count as up";
}

TEST_F(ChildParts, APauseDoublesAndANewReasonIsWorthALine) {
  for (const char* why : {"one", "one", "other"}) {
    if (const auto* const retry = retries.find(kChild)) now = retry->at;
    retries.later({kChild, why}, now);
  }
  EXPECT_EQ(done(), "line, line");
  EXPECT_TRUE(retries.due(now + 4 * kFirstRetry - Duration(1)).empty());
  EXPECT_EQ(retries.due(now + 4 * kFirstRetry), std::vector<Term>{kChild});
}

TEST_F(ChildParts, AChildIsFreeWhenAllThatWereAskedDoNotRunIt) {
  WhoRunsIt asks(members, effects);
  EXPECT_TRUE(asks.begin(kChild, std::nullopt, now));
  asks.send();
  EXPECT_NE(done().find("ask c [child]"), std::string::npos);
  EXPECT_TRUE(asks.answered(kB, {atom("s"), {}, {kChild}}, now).empty());
  EXPECT_EQ(asks.doing(kChild), "asking who runs it: c");
  EXPECT_EQ(asks.answered(kC, {atom("s"), {}, {kChild}}, now), std::vector<Term>{kChild});
  up({kA});
  EXPECT_FALSE(asks.begin(kChild, kA, now)) << "there is nobody to ask";
}

// The second round skipped BEAM members, so a child that one of them ran was started again.
TEST_F(ChildParts, TheSecondRoundAsksBeamMembersToo) {
  members.peer_is(kC, PeerKind::by_hand);
  WhoRunsIt asks(members, effects);
  asks.begin(kChild, kB, now);
  EXPECT_EQ(asks.doing(kChild), "asking who runs it: b");
  EXPECT_TRUE(asks.answered(kB, {atom("s"), {}, {kChild}}, now).empty());
  EXPECT_EQ(asks.doing(kChild), "asking who runs it: c");
}

TEST_F(ChildParts, AMemberThatSaysNothingIsAskedAgainAndThenGivenUp) {
  WhoRunsIt asks(members, effects);
  asks.begin(kChild, kB, now);
  asks.send();
  done();
  for (int i = 0; i < kMaxUnansweredAsks; ++i) {
    EXPECT_TRUE(asks.timeout(now += kWhoRunsItTimeout).empty());
    asks.send();
    EXPECT_EQ(done(), "ask b [child]");
  }
  EXPECT_EQ(asks.timeout(now + kWhoRunsItTimeout), std::vector<Term>{kChild});
}

// Two tables get the same rings. One looks at what each change concerns, the other at all children.
TEST_F(ChildParts, AChangeOfTheRingConcernsWhatALookAtAllChildrenFinds) {
  std::mt19937 random(1);
  KnownChildren some(kA, effects), all(kA, effects);
  for (int i = 0; i < 300; ++i) some.add(spec_of(integer(i))), all.add(spec_of(integer(i)));
  // What a manager does where nothing runs: notes the owner, and what came here or went.
  const auto place = [&](const std::vector<KnownChildren::Item*>& items) {
    std::vector<Term> moved;
    for (auto* const item : items) {
      KnownChild& child = item->second;
      const bool was_here = child.is_owned_by(kA);
      child.owner = some.name(owner_on(*members.ring(), child));
      child.in_table = false;
      if (was_here != child.is_owned_by(kA)) moved.push_back(item->first);
    }
    return moved;
  };
  std::size_t looked_at = 0;
  for (int round = 0; round < 50; ++round) {
    std::vector<Term> nodes{kA};
    for (int i = 0; i < 8; ++i)
      if (random() % 4 != 0) nodes.push_back(atom("n" + std::to_string(i)));
    up(nodes);
    const auto concerned = some.to_place(members.ring(), true, retries);
    looked_at += concerned.size();
    EXPECT_EQ(place(concerned), place(all.to_place(members.ring(), false, retries)));
    for (const Term& id : all.ids()) ASSERT_EQ(*some.find(id)->owner, *all.find(id)->owner);
  }
  EXPECT_LT(looked_at, 50u * 300 / 2);
}

TEST_F(ChildParts, ANewListIsComparedWithTheLastOne) {
  std::mt19937 random(2);
  KnownChildren known(kA, effects);
  NamedChildren names(known);
  names.take_all({}, now);
  SharedSpecs list;
  for (int round = 0; round < 100; ++round) {
    const Term id = integer(static_cast<std::int64_t>(random() % 30));
    const auto there =
        std::ranges::find_if(list, [&](const SharedSpec& spec) { return spec->id == id; });
    if (there == list.end()) list.push_back(spec_of(id));
    else list.erase(there);
    std::vector<Term> changed;
    ASSERT_TRUE(names.take_changes(list, changed, now));
    EXPECT_TRUE(std::ranges::find(changed, id) != changed.end());
    std::size_t wanted = 0;
    for (const Term& each : known.ids()) wanted += known.find(each)->wanted;
    EXPECT_EQ(wanted, list.size());
  }
  names.deleted(list.front()->id, now);
  std::vector<Term> changed;
  EXPECT_FALSE(names.take_changes(list, changed, now)) << "it counts for nothing for a moment";
}

TEST_F(ChildParts, WhatHasChangedInTheListIsEnough) {
  std::mt19937 random(3);
  KnownChildren known(kA, effects);
  NamedChildren names(known);
  names.take_all({}, now);
  std::unordered_set<Term> list;
  const auto wanted = [&] {
    std::unordered_set<Term> ids;
    for (const Term& id : known.ids())
      if (known.find(id)->wanted) ids.insert(id);
    return ids;
  };
  std::vector<Term> ids;
  for (int round = 0; round < 100; ++round) {
    NamedChanges changes;
    for (int i = 0; i < 3; ++i) {
      const Term id = integer(static_cast<std::int64_t>(random() % 30));
      const bool removed = list.erase(id) > 0;
      if (!removed) list.insert(id);
      changes.push_back({id, removed ? std::nullopt : std::optional(spec_of(id))});
    }
    ASSERT_TRUE(names.take(changes, ids, now));
    EXPECT_EQ(wanted(), list);
  }
}

TEST_F(ChildParts, ADeletedChildThatIsStillNamedComesBack) {
  KnownChildren known(kA, effects);
  NamedChildren names(known);
  SharedSpecs list;
  list.push_back(spec_of(kChild));
  names.take_all(list, now);
  names.deleted(kChild, now);
  std::vector<Term> ids;
  EXPECT_TRUE(names.take({{kChild, list[0]}}, ids, now));
  EXPECT_FALSE(known.find(kChild)->wanted);
  EXPECT_FALSE(names.take({}, ids, now + kDeletedGrace)) << "a look at all of them is due";
  names.take_all(list, now + kDeletedGrace);
  EXPECT_TRUE(known.find(kChild)->wanted);
  EXPECT_TRUE(names.take({}, ids, now + kDeletedGrace));
}

// The members write down no temporary child, and would have ended each after five seconds.
TEST_F(ChildParts, ATemporaryChildNeedsNobodyToNameIt) {
  NamedChildren names(children);
  run(atom("named_no_more"));
  ChildSpec temporary = *spec_of(kChild);
  temporary.restart = RestartType::temporary;
  local.start_child(2, temporary, now);
  for (const SupEffect& effect : local.take_effects())
    if (const auto* start = std::get_if<SupStart>(&effect))
      local.started(start->token, Term::pid(kA, ++last_pid, 0, 1), now);
  names.take_all({}, now);
  EXPECT_TRUE(names.unnamed(local, now, true).empty());
  const auto unnamed = names.unnamed(local, now + kUnnamedGrace, true);
  ASSERT_EQ(unnamed.size(), 1u);
  EXPECT_EQ(unnamed[0].spec.id, atom("named_no_more"));
}

TEST(StartAnswer, SaysWhetherTheChildRunsAndWhere) {
  const Term pid = Term::pid(kA, 1, 0, 1);
  EXPECT_EQ(read_start_answer(tuple(atom("ok"), pid)).pid, pid);
  EXPECT_EQ(read_start_answer(tuple(atom("ok"), pid, atom("info"))).pid, pid);
  const StartAnswer again =
      read_start_answer(tuple(atom("error"), tuple(atom("already_started"), pid)));
  EXPECT_EQ(again.pid, pid);
  EXPECT_TRUE(again.runs());
  EXPECT_TRUE(read_start_answer(T("{ok,undefined}")).pid.is_nil());
  const StartAnswer there = read_start_answer(T("{error,already_present}"));
  EXPECT_TRUE(there.pid.is_nil());
  EXPECT_FALSE(there.runs());
  EXPECT_EQ(there.kind, StartAnswer::Kind::is_there);
  EXPECT_EQ(read_start_answer(T("{error,{noproc,x}}")).kind, StartAnswer::Kind::failed);
}

}  // namespace
}  // namespace supervisorring
