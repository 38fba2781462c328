// Typed {ok, Value} | {error, Reason} results, from a handler to its caller.
#include "supervisorring/expected.h"

#include <gtest/gtest.h>

#include <string>

#include "supervisorring/actor.h"
#include "supervisorring/child_ref.h"
#include "supervisorring/testing.h"
#include "term_test_kit.h"

namespace supervisorring::expected_test {

using test::T;

enum class Refusal { overdrawn };
SR_ENUM(Refusal, overdrawn);

struct Purse {
  std::int64_t cents = 10;
  int attempts = 0;
};
SR_STATE(Purse, 1, cents);
SR_NOT_SAVED(Purse, attempts);

struct Bank : Actor<Bank, Purse> {
  Expected<std::int64_t, Refusal> take(int cents) {
    ++state.attempts;
    if (cents > state.cents) return Unexpected(Refusal::overdrawn);
    return state.cents -= cents;
  }
  Task<Expected<void, std::string>> close() {
    co_await save_checkpoint();
    if (state.cents > 0) co_return Unexpected("not empty");
    co_return {};
  }
  Result<int> parse(const Term& term) const { return from_term<int>(term); }
  std::expected<std::int64_t, Refusal> peek(int least) const {
    if (state.cents < least) return std::unexpected(Refusal::overdrawn);
    return state.cents;
  }
  Task<std::expected<void, Refusal>> cover(int least) {
    co_return peek(least).transform([](std::int64_t) {});
  }
  Result<void> audit(bool passes) const {
    if (!passes) return Error{"failed"};
    return {};
  }
  int attempts() const { return state.attempts; }
};
SR_HANDLERS(Bank, take, close, parse, peek, cover, audit, attempts);

struct Customer : Actor<Customer> {
  Task<Term> shop() {
    const ChildRef<Bank> bank("banks", 1);
    try {
      const Expected<std::int64_t, Refusal> left = co_await bank.call<&Bank::take>(1);
      co_return left ? integer(*left) : as_term(left.error());
    } catch (const RequestFailed& failure) { co_return failure.reason()[0]; }
  }
};
SR_HANDLERS(Customer, shop);

TEST(AnExpected, IsTheReplyOfAHandlerOrACoroutine) {
  TestWorker<Bank> bank;
  EXPECT_EQ(bank.call(T("{take,11}")), T("{error,overdrawn}"));
  EXPECT_EQ(bank.call(T("close")), T("{error,<<\"not empty\">>}"));
  EXPECT_EQ(bank.call(T("{take,10}")), T("{ok,0}"));
  EXPECT_EQ(bank.call(T("close")), T("ok"));
  EXPECT_EQ(bank.call(T("{parse,1}")), T("{ok,1}"));
  EXPECT_EQ(bank.call(T("{parse,a}")), T("{error,<<\"expected an integer, got a\">>}"));
}

TEST(AStandardExpectedOrAResultOfVoid, IsAReplyToo) {
  TestWorker<Bank> bank;
  EXPECT_EQ(bank.call(T("{peek,1}")), T("{ok,10}"));
  EXPECT_EQ(bank.call(T("{peek,11}")), T("{error,overdrawn}"));
  EXPECT_EQ(bank.call(T("{cover,1}")), T("ok"));
  EXPECT_EQ(bank.call(T("{cover,11}")), T("{error,overdrawn}"));
  EXPECT_EQ(bank.call(T("{audit,true}")), T("ok"));
  EXPECT_EQ(bank.call(T("{audit,false}")), T("{error,<<\"failed\">>}"));

  using Standard = std::expected<int, Refusal>;
  EXPECT_EQ(from_term<Standard>(T("{ok,1}"))->value(), 1);
  EXPECT_EQ(from_term<Standard>(T("{error,overdrawn}"))->error(), Refusal::overdrawn);
  EXPECT_TRUE(from_term<Result<void>>(T("ok"))->ok());
}

TEST(AnExpected, IsAStandardOneWithCheckedAccess) {
  Expected<std::string> failed = Unexpected(Atom("gone"));
  EXPECT_THROW((void)*failed, std::runtime_error);
  EXPECT_THROW((void)failed->size(), std::runtime_error);
  EXPECT_THROW((void)Expected<std::string>(failed).value(), std::runtime_error);
  EXPECT_THROW(Expected<void>(Unexpected(Atom("gone"))).value(), std::runtime_error);

  const Expected<int> two = 2;
  const Expected<int> four = two.transform([](int n) { return 2 * n; });
  EXPECT_THROW((void)four.error(), std::bad_variant_access);
  EXPECT_TRUE(four == 4 && four != two && four == Expected<int>(4));
  EXPECT_EQ(failed.value_or("none"), "none");

  // A copy must not take the truth of the original for its value.
  Expected<bool> no = false;
  Expected<bool> copy = no;
  EXPECT_FALSE(*Expected<bool>(no) || *copy || *(copy = no));
}

TEST(AnExpected, ReachesATypedCallerWhileAFailedRequestThrows) {
  const auto seen = [](const char* reply) {
    TestWorker<Customer> customer;
    customer.call(atom("shop"));
    customer.answer(customer.asked().at(0), {true, T(reply)});
    return to_text(customer.sent().at(0).message);
  };
  EXPECT_EQ(seen("{ok,9}"), "9");
  EXPECT_EQ(seen("{error,overdrawn}"), "overdrawn");
  EXPECT_EQ(seen("{error,{bad_request,<<>>}}"), "bad_request");
  for (const char* reply : {"9", "ok", "{ok,a}", "{error,other}"})
    EXPECT_EQ(seen(reply), "bad_reply") << reply;
}

TEST(AnExpected, KeepsAValueAndAReasonOfOneTypeApart) {
  for (const char* text : {"{ok,<<>>}", "{error,<<>>}"}) {
    EXPECT_EQ(as_term(*from_term<Expected<Term, Term>>(T(text))), T(text));
    EXPECT_EQ(as_term(*from_term<Result<std::string>>(T(text))), T(text));
  }
  const Term nested = T("[{ok,false},{error,false},nil]");
  EXPECT_EQ(as_term(*from_term<std::vector<std::optional<Expected<bool>>>>(nested)), nested);
  EXPECT_EQ(*from_term<Expected<void>>(T("ok")), Expected<void>());
  EXPECT_EQ(from_term<Expected<void>>(T("{ok,1}")).error(),
            "expected ok or {error, _}, got {ok,1}");
  EXPECT_THROW(Expected<Pid>(Unexpected(Atom("noproc"))).value(), std::runtime_error);
}

TEST(AFieldThatIsNotSaved, HasItsDefaultAfterAHandoff) {
  TestWorker<Bank> bank;
  bank.call(T("{take,1}"));
  EXPECT_EQ(bank.call(T("attempts")), integer(1));
  bank.move();
  EXPECT_EQ(bank.call(T("attempts")), integer(0));
  EXPECT_EQ(bank.call(T("{take,1}")), T("{ok,8}"));
}

}  // namespace supervisorring::expected_test
