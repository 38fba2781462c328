// Single rules of a GenServerring. What holds whatever happens: `ringsim --serverring`.
#include "cluster/serverring/ring_member.h"

#include <gtest/gtest.h>

#include <algorithm>

#include "cluster/serverring/limits.h"
#include "supervisorring/external_format.h"
#include "term_test_kit.h"

namespace supervisorring::serverring {
namespace {

using test::T;

// Members whose messages arrive at once, but between those that are cut_off().
class RingOfMembers : public testing::Test {
 protected:
  struct Member {
    std::unique_ptr<RingMember> ring;
    Kept kept;
    Bytes file;
    int payload_changes = 0;
    bool removed = false;
    std::vector<Term> up;
  };

  static Term node(char name) { return atom(std::string(1, name)); }
  RingMember& at(char name) { return *members_.at(name).ring; }
  void start(char name, const Term& payload = crdt::set()) {
    Member& member = members_[name];
    member.kept = kept_of_new(node(name), payload, ++random_);
    start_process(name);
  }
  void start_process(char name) {
    Member& member = members_[name];
    for (auto& [other, its] : members_)
      if (its.ring && other != name) its.ring->lost(node(name));
    const Term pid = Term::pid(node(name), static_cast<std::uint32_t>(++random_), 0, 1);
    member.ring =
        std::make_unique<RingMember>(node(name), pid, member.kept, [this] { return ++random_; });
    run();
  }
  // A ring of these, which know each other.
  void start_ring(const std::string& names, const Term& payload = crdt::set()) {
    for (const char name : names) start(name, payload);
    for (const char name : names) at(names[0]).add_node(node(name));
    run();
  }
  void update(char name, const char* operation) {
    ASSERT_TRUE(at(name).update(T(operation), {}).ok());
    run();
  }
  void cut_off(char a, char b) {
    cut_ = {a, b};
    at(a).lost(node(b));
    at(b).lost(node(a));
    run();
  }
  std::string value(char name) { return to_text(crdt::value(at(name).kept().payload)); }
  void tick(int times = 1) {
    for (; times > 0; --times) {
      for (auto& [name, member] : members_)
        if (member.ring) member.ring->tick();
      run();
    }
  }
  void run() {
    for (bool busy = true; busy;) {
      busy = false;
      for (auto& [name, member] : members_) {
        if (!member.ring) continue;
        for (const Effect& effect : member.ring->take_effects()) {
          busy = true;
          std::visit([&, from = name](const auto& what) { perform(from, what); }, effect);
        }
        member.kept = member.ring->kept();
      }
    }
  }

  std::map<char, Member> members_;
  std::vector<Term> sent_;  // since the test has looked
  std::vector<std::string> refused_;
  bool resting_ends_ = true;

 private:
  Member* find(char from, const Term& node) {
    const char name = node.atom_name()[0];
    const auto found = members_.find(name);
    const bool is_cut = cut_ == std::pair(from, name) || cut_ == std::pair(name, from);
    return is_cut || found == members_.end() || !found->second.ring ? nullptr : &found->second;
  }
  void perform(char from, const Send& to) {
    sent_.push_back(to.message);
    if (Member* member = find(from, to.node))
      if (const auto taken = member->ring->received(to.message); !taken)
        refused_.push_back(taken.error());
  }
  void perform(char from, const Ask& question) {
    if (find(from, question.node)) at(from).reached(question.node);
  }
  void perform(char from, const Keep& file) { members_[from].file = file.content; }
  void perform(char from, const Rest&) {
    if (resting_ends_) at(from).rested();
  }
  void perform(char from, const Merge&) {
    if (const auto merged = at(from).merge_heard(); !merged) refused_.push_back(merged.error());
  }
  void perform(char from, const PayloadChanged&) { ++members_[from].payload_changes; }
  void perform(char from, const UpChanged& up) { members_[from].up = up.after; }
  void perform(char from, const Removed&) { members_[from].removed = true; }

  std::uint64_t random_ = 0;
  std::pair<char, char> cut_;
};

TEST_F(RingOfMembers, AChangeIsWithAllAtOnceAndSaysNoMoreThanIsNew) {
  start_ring("abc");
  for (int i = 0; i < 500; ++i) at('a').update(tuple(atom("add"), integer(i)), {}).value();
  run();
  update('b', "{add, 1}");  // with this goes what b has from a
  sent_.clear();
  update('b', "{add, new}");
  EXPECT_EQ(crdt::value(at('c').kept().payload).size(), 501u);
  EXPECT_EQ(members_['c'].payload_changes, 2);
  ASSERT_EQ(sent_.size(), 3u);  // to a, which tells b and c
  for (const Term& message : sent_) EXPECT_LT(external_form(message).size(), 350u);
  // Once a second each says that nothing is new.
  sent_.clear();
  tick(2);
  sent_.clear();
  tick();
  ASSERT_EQ(sent_.size(), 3u);
  for (const Term& message : sent_) EXPECT_LT(external_form(message).size(), 150u);
}

// Each member told all others, with its own changes, what it had heard of theirs.
TEST_F(RingOfMembers, ManyWritersDoNotRepeatEachOther) {
  const auto bytes_a_change = [this](const std::string& names) {
    members_.clear();
    start_ring(names);
    sent_.clear();
    for (int round = 0; round < 20; ++round) {
      resting_ends_ = false;
      for (const char name : names)
        at(name).update(tuple(atom("add"), tuple(node(name), integer(round))), {}).value();
      run();
      resting_ends_ = true;
      for (const char name : names) at(name).rested();
      run();
      tick(round % 5 == 0);
    }
    std::size_t bytes = 0;
    for (const Term& message : sent_) bytes += external_form(message).size();
    for (const char name : names)
      EXPECT_EQ(crdt::value(at(name).kept().payload).size(), 20 * names.size()) << name;
    return bytes / (20 * names.size());
  };
  // To four times the members, four times the bytes.
  const std::size_t of_4 = bytes_a_change("abcd"), of_16 = bytes_a_change("abcdefghijklmnop");
  EXPECT_LT(of_16, 5 * of_4) << of_4;
}

TEST_F(RingOfMembers, AnotherOneIsTheRelayWhileTheFirstIsSilent) {
  start_ring("abcd");
  const auto a = std::move(members_['a'].ring);  // it is connected, and does nothing
  update('c', "{add, 1}");
  EXPECT_EQ(value('d'), "[]");
  tick(2 * kSilent);
  EXPECT_EQ(value('d'), "[1]");
  update('d', "{add, 2}");
  EXPECT_EQ(value('c'), "[1,2]");
}

TEST_F(RingOfMembers, WhoDoesNotHearTheRelayHearsTheOthers) {
  start_ring("abc");
  cut_off('a', 'b');
  update('a', "{add, 1}");
  update('b', "{add, 2}");
  EXPECT_EQ(value('a'), "[1,2]");  // by c
  tick(6);
  EXPECT_EQ(value('b'), "[1,2]");
}

TEST_F(RingOfMembers, ManyChangesGoTogether) {
  start_ring("ab");
  resting_ends_ = false;
  sent_.clear();
  for (const char* operation : {"{add, 1}", "{add, 2}", "{add, 3}"}) update('a', operation);
  EXPECT_EQ(sent_.size(), 1u);
  EXPECT_EQ(value('b'), "[1]");
  at('a').rested();
  run();
  EXPECT_EQ(sent_.size(), 2u);
  EXPECT_EQ(value('b'), "[1,2,3]");
}

TEST_F(RingOfMembers, TheOriginalGetsWhatItUnderstands) {
  start('a', crdt::counter());
  at('a').add_node(node('x'));
  at('a').reached(node('x'));
  update('a', "increment");
  sent_.clear();
  at('a').tick();
  run();
  ASSERT_EQ(sent_.size(), 1u);
  ASSERT_TRUE(sent_[0].is_tagged("reconcile", 2));
  const Term& state = sent_[0][1];
  EXPECT_EQ(state.at("from_node"), T("[a]"));
  EXPECT_EQ(crdt::value(state.at("node_set")), T("[a, x]"));
  EXPECT_EQ(crdt::value(state.at("payload")), integer(1));
  EXPECT_EQ(crdt::value(state.at("forced_down")), Term());
}

TEST_F(RingOfMembers, WhoDoesNotKnowTheBaseGetsEverything) {
  start_ring("ab");
  update('a', "{add, 1}");
  members_['b'].kept.payload = crdt::set();  // it starts again, and `a` does not hear of that
  const Term pid = Term::pid(node('b'), 9, 9, 1);
  members_['b'].ring =
      std::make_unique<RingMember>(node('b'), pid, members_['b'].kept, [] { return 7; });
  sent_.clear();
  update('a', "{add, 2}");
  EXPECT_TRUE(std::ranges::any_of(sent_, [](const Term& m) { return m.is_tagged("resend", 3); }));
  EXPECT_EQ(value('b'), "[1,2]");
}

TEST_F(RingOfMembers, ALargePayloadGoesInPartsAndIsTakenAsAWhole) {
  start_ring("ab");
  std::vector<Term> elements;
  for (int i = 0; i < 3'000; ++i)
    elements.push_back(binary(std::to_string(i) + std::string(300, 'x')));
  const Term add = tuple(atom("add_all"), Term::list(elements));
  resting_ends_ = false;
  sent_.clear();
  ASSERT_TRUE(at('a').update(add, {}).ok());
  run();
  EXPECT_EQ(value('b'), "[]");
  for (int i = 0; i < 10 && value('b') == "[]"; ++i) at('a').rested(), run();
  EXPECT_EQ(crdt::value(at('b').kept().payload).size(), 3'000u);
  EXPECT_GT(sent_.size(), 3u);
  for (const Term& message : sent_) EXPECT_LT(external_form(message).size(), 2 * kPartBytes);
}

TEST_F(RingOfMembers, WhatIsMalformedIsRefusedAndNothingOfItIsTaken) {
  start_ring("ab");
  update('a', "{add, 1}");
  const Term good = T("#{}");
  const Kept& kept = at('a').kept();
  const auto state = [&](const char* key, const Term& value) {
    std::vector<Term::Pair> pairs{{atom("forced_down"), crdt::set()},
                                  {atom("from_node"), T("[b]")},
                                  {atom("node_set"), kept.nodes},
                                  {atom("payload"), kept.payload}};
    pairs.emplace_back(atom(key), value);
    return tuple(atom("reconcile"), Term::map(std::move(pairs)));
  };
  const auto forged =
      crdt::update(kept.payload, T("{add, 2}"), {kept.actor}).value();  // nobody else can say that
  const Term before = kept.payload;
  for (const Term& message :
       {T("{reconcile, 1}"), T("{reconcile, #{}}"), state("payload", crdt::counter()),
        state("payload", T("#{}")), state("payload", forged), state("node_set", T("[a]")),
        state("node_set", crdt::update(crdt::set(), T("{add, 1}"), {T("x")}).value()),
        state("from_node", T("1")), state("supervisorring", T("{1, 2}")),
        T("{changes, 1, 2, 3, 4, 5}"),
        tuple(atom("changes"), Term::pid(node('b'), 1, 0, 1), integer(0), integer(3), atom("all"),
              T("{set, 1}"))})
    EXPECT_FALSE(at('a').received(message).ok() && at('a').merge_heard().ok())
        << to_text(message, 300);
  EXPECT_EQ(kept.payload, before);
  EXPECT_TRUE(at('a').received(state("payload", before)).ok());
  update('b', "{add, 3}");
  EXPECT_EQ(value('a'), "[1,3]");
}

TEST_F(RingOfMembers, WhoIsRemovedHearsOfItAndMayComeBackInTime) {
  start_ring("abc");
  at('a').del_node(node('c'));
  run();
  EXPECT_EQ(at('b').nodes(), (std::vector<Term>{node('a'), node('b')}));
  tick(kStaysRemoved - 1);
  EXPECT_FALSE(members_['c'].removed);
  at('b').add_node(node('c'));
  run();
  tick(2 * kStaysRemoved);
  EXPECT_FALSE(members_['c'].removed);
  EXPECT_EQ(at('c').up().size(), 3u);
  at('a').del_node(node('c'));
  run();
  tick(kStaysRemoved);
  EXPECT_TRUE(members_['c'].removed);
  EXPECT_EQ(members_['c'].file, "");
}

TEST_F(RingOfMembers, NobodySpeaksToWhoIsForcedDown) {
  start_ring("abc");
  at('a').force_down(node('c'));
  run();
  EXPECT_EQ(at('b').up(), (std::vector<Term>{node('a'), node('b')}));
  update('a', "{add, 1}");
  update('c', "{add, 2}");
  tick(3);
  EXPECT_EQ(value('b'), "[1]");
  EXPECT_EQ(value('c'), "[2]");
  at('a').unforce_down(node('c'));
  at('a').unforce_down(node('c'));  // the original fails at the second one
  run();
  tick(5);
  EXPECT_EQ(value('b'), "[1,2]");
  EXPECT_EQ(value('c'), "[1,2]");
  EXPECT_TRUE(refused_.empty()) << refused_[0];
}

// The original begins to count anew after a start, and its first changes are taken for old ones.
TEST_F(RingOfMembers, AfterAStartWithTheRingFileANodeCanBeAdded) {
  start_ring("ab");
  at('a').add_node(node('c'));
  run();
  const Bytes file = members_['a'].file;
  members_['a'].ring.reset();
  members_['a'].kept = kept_of_new(node('a'), crdt::set(), 77);
  ASSERT_TRUE(read_ring_file(file, members_['a'].kept).ok());
  start_process('a');
  EXPECT_EQ(at('a').nodes().size(), 3u);
  at('a').add_node(node('d'));
  tick(kAskAgain);
  EXPECT_EQ(at('b').nodes().size(), 4u);
}

TEST(RingFile, IsThatOfTheOriginal) {
  const Bytes original = test::from_hex(
      "83740000000464000A5F5F7374727563745F5F640011456C697869722E4372647465782E53657464000864656665"
      "727265647400000000640007656E747269657374000000026400046E3140686C0000000168026400046E31406861"
      "016A6400046E3240686C0000000168026400046E31406861026A64000676636C6F636B6C0000000168026400046E"
      "31406861026A");
  Kept kept = kept_of_new(atom("n2@h"), crdt::set(), 1);
  ASSERT_TRUE(read_ring_file(original, kept).ok());
  EXPECT_EQ(crdt::value(kept.nodes), T("['n1@h', 'n2@h']"));
  EXPECT_EQ(external_form(kept.nodes, AtomEncoding::minor_version_1), original);
  for (const char* damaged : {"", "nonsense", "\x83j"})
    EXPECT_FALSE(read_ring_file(damaged, kept).ok());
  // A file of another member: this one belongs to the ring all the same.
  Kept other = kept_of_new(atom("n3@h"), crdt::set(), 1);
  ASSERT_TRUE(read_ring_file(original, other).ok());
  EXPECT_EQ(crdt::value(other.nodes).size(), 3u);
}

TEST_F(RingOfMembers, SaysHowFarBehindTheOthersAre) {
  start_ring("ab", crdt::counter());
  const Term both = at('a').status();
  EXPECT_EQ(both.at("members").find("b")->at("behind"), integer(0));
  members_['b'].ring.reset();
  at('a').lost(node('b'));
  update('a', "increment");
  update('a', "increment");
  const Term alone = at('a').status();
  EXPECT_EQ(alone.at("up"), T("[a]"));
  EXPECT_EQ(alone.at("clock_entries"), integer(1));
  EXPECT_EQ(alone.at("members").find("b")->at("behind"), integer(2));
}

}  // namespace
}  // namespace supervisorring::serverring
