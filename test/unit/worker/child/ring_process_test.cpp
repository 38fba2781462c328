// A GenServerring as its user sees it, and the messages of the original's functions.
#include <gtest/gtest.h>

#include "supervisorring/testing.h"
#include "term_test_kit.h"

namespace supervisorring {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;
using test::T;

class Fruit : public GenServerring {
  Term new_payload() override { return crdt::set(); }
  CallReaction handle_call(const Term& request, const From&) override {
    if (request.is_atom("get")) return reply(value());
    if (request.is_atom("changes")) return reply(integer(changes_));
    update(request);
    return reply(atom("ok"));
  }
  Reaction handle_info(const Term& message) override {
    update(tuple(atom("add"), message));
    return noreply();
  }
  void handle_state_change() override { ++changes_; }
  int changes_ = 0;
};

// What another member says that has `element` in its payload.
Term state_of_other(const Term& element) {
  const auto with = [](const Term& each) {
    return crdt::update(crdt::set(), tuple(atom("add"), each), {atom("other")}).value();
  };
  return tuple(atom("reconcile"), Term::map({{atom("from_node"), T("['other@h']")},
                                             {atom("forced_down"), crdt::set()},
                                             {atom("node_set"), with(atom("other@h"))},
                                             {atom("payload"), with(element)}}));
}

TEST(GenServerring, KeepsAPayloadAndHearsOfOthers) {
  TestWorker<Fruit> fruit;
  EXPECT_EQ(fruit.call(T("{add, apple}")), atom("ok"));
  fruit.info(atom("plum"));
  fruit.cast(state_of_other(atom("pear")));
  EXPECT_EQ(fruit.call(atom("get")), T("[apple, pear, plum]"));
  EXPECT_EQ(fruit.call(atom("changes")), integer(1));
  EXPECT_EQ(fruit.call(atom("get_all")), T("['other@h', 'test@localhost']"));
  EXPECT_EQ(fruit.call(atom("get_up")), T("['test@localhost']"));
}

TEST(GenServerring, SpeaksToWhoAnswers) {
  TestWorker<Fruit> fruit;
  fruit.cast(T("{add_node, 'other@h'}"));
  const auto asked = fruit.asked();
  ASSERT_EQ(asked.size(), 1u);
  EXPECT_EQ(asked[0].to, T("{test, 'other@h'}"));
  EXPECT_TRUE(fruit.sent().empty());
  fruit.answer(asked[0], {true, T("['other@h']")});
  const auto sent = fruit.sent();
  ASSERT_EQ(sent.size(), 1u);
  EXPECT_EQ(sent[0].to, T("{test, 'other@h'}"));
  EXPECT_TRUE(sent[0].message.is_tagged("reconcile", 2));
  EXPECT_EQ(fruit.call(atom("get_up")), T("['other@h', 'test@localhost']"));
  fruit.advance(seconds(1));
  EXPECT_EQ(fruit.sent().size(), 1u);
}

TEST(GenServerring, AnswersWhatTheOriginalIsAsked) {
  TestWorker<Fruit> fruit;
  EXPECT_EQ(fruit.call(T("{forced_down, x}")), T("[x]"));
  EXPECT_EQ(fruit.call(T("{unforced_down, x}")), T("[]"));
  EXPECT_EQ(fruit.call(T("{unforced_down, x}")), T("[]"));
  const Term ring = fruit.call(atom("get_ring")).value();
  EXPECT_TRUE(ring[1].at("__struct__").is_atom("Elixir.GenServerring"));
  EXPECT_EQ(ring[1].at("up_set").at("map"), T("#{'test@localhost' => []}"));
}

TEST(GenServerring, EndsWhenItWasRemoved) {
  TestWorker<Fruit> fruit;
  fruit.cast(T("{del_node, 'test@localhost'}"));
  fruit.advance(seconds(4));
  EXPECT_EQ(fruit.ended(), std::nullopt);
  fruit.advance(seconds(2));
  EXPECT_EQ(fruit.ended(), T("{shutdown, removed_from_ring}"));
}

TEST(GenServerring, AnOperationThatThePayloadDoesNotHaveEndsIt) {
  TestWorker<Fruit> fruit;
  EXPECT_EQ(fruit.call(atom("increment")), std::nullopt);
  EXPECT_TRUE(fruit.ended()->is_tagged("cpp_exception", 2)) << to_text(*fruit.ended());
}

}  // namespace
}  // namespace supervisorring
