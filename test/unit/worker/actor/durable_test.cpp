// The typed timers and messages, as a user's unit test sees them.
#include "supervisorring/durable.h"

#include <gtest/gtest.h>

#include <string>

#include "supervisorring/testing.h"

namespace supervisorring::durable_test {

using std::chrono::hours;
using std::chrono::milliseconds;

struct Funds {
  std::int64_t cents = 0;
};
SR_STATE(Funds, 1, cents);

struct Saver : Actor<Saver, Funds> {
  std::int64_t debit(std::int64_t cents) { return state.cents -= cents; }
  std::int64_t credit(std::int64_t cents) { return state.cents += cents; }
  void pay(const std::string& payee, std::int64_t cents) {
    durable::tell<&Saver::credit>("savers", payee, cents);
    durable::tell("audits", 1, "paid", payee);
    if (debit(cents) < 0) throw Exit{atom("overdrawn")};
  }
  void earn(std::int64_t period) {
    durable::schedule<&Saver::credit>(atom("interest"), durable::every(hours(period)), 1);
  }
  void close() { durable::cancel(atom("interest")); }
};
SR_HANDLERS(Saver, debit, credit, pay, earn, close);

struct Subscriber : Actor<Subscriber, Funds>, Activated {
  void activate() override {
    durable::schedule<&Subscriber::charge>(atom("fee"), durable::every(hours(2)), 1);
  }
  std::int64_t charge(std::int64_t cents) { return state.cents += cents; }
};
SR_HANDLERS(Subscriber, charge);

namespace {

Term parsed(const char* text) { return parse_term(text).value(); }

TEST(ADurableMessage, IsSentUnlessTheHandlerFails) {
  TestWorker<Saver> saver;
  saver.call(parsed("{credit,7}"));
  saver.call(parsed("{pay,<<\"b\">>,5}"));
  const auto sent = saver.sent();
  ASSERT_EQ(sent.size(), 2U);
  EXPECT_EQ(tuple(sent[0].to, sent[0].message), parsed("{{savers,<<\"b\">>},{credit,5}}"));
  EXPECT_EQ(tuple(sent[1].to, sent[1].message), parsed("{{audits,1},{paid,<<\"b\">>}}"));
  saver.call(parsed("{pay,<<\"b\">>,5}"));
  EXPECT_TRUE(saver.sent().empty());
}

TEST(ADurableTimer, IsReplacedMovedAndCancelled) {
  TestWorker<Saver> saver;
  saver.call(parsed("{earn,1}"));
  saver.call(parsed("{earn,24}"));
  saver.move();
  saver.advance(hours(48) - milliseconds(1));
  EXPECT_EQ(saver.call(parsed("{credit,0}")), integer(1));
  saver.advance(milliseconds(1));
  saver.call(atom("close"));
  saver.advance(hours(48));
  EXPECT_EQ(saver.call(parsed("{credit,0}")), integer(2));
}

TEST(ADurableTimer, KeepsItsTimeInAnActivation) {
  TestWorker<Subscriber> subscriber;
  subscriber.advance(hours(1));
  subscriber.move();
  subscriber.advance(hours(1));
  EXPECT_EQ(subscriber.call(parsed("{charge,0}")), integer(1));
}

TEST(ADurableTimer, NeedsAHandlerAndAPeriod) {
  EXPECT_THROW(durable::cancel(atom("interest")), std::logic_error);
  TestWorker<Saver> saver;
  saver.call(parsed("{earn,0}"));
  EXPECT_NE(to_text(saver.ended().value()).find("`every` is out of range"), std::string::npos);
}

}  // namespace
}  // namespace supervisorring::durable_test
