// Typed handlers and coroutines, in the code that runs them in a node.
#include <gtest/gtest.h>

#include "supervisorring/actor.h"
#include "supervisorring/testing.h"
#include "term_test_kit.h"

namespace supervisorring {
namespace actor_test {

using std::chrono::seconds;
using test::T;

struct Balance {
  std::int64_t cents = 0;
};
SR_STATE(Balance, 2, cents);

struct Terms {
  int times = 1;
};
SR_KEYWORDS(Terms, times);

std::vector<std::string> events;

struct Noted {
  ~Noted() { events.emplace_back("handler"); }
};

struct Account : Actor<Account, Balance> {
  ~Account() override { events.emplace_back("destructor"); }
  void terminate(const Term&) override { events.emplace_back("terminate"); }

  void setup(std::optional<std::int64_t> cents) { state.cents = cents.value_or(0); }
  Balance upgrade(std::int64_t, const Term& old) { return {100 * old.at("euros").to_int64()}; }

  std::int64_t get() const noexcept { return state.cents; }
  void add(std::int64_t cents, Terms terms) { state.cents += cents * terms.times; }
  void load(const Term& saved) { load_state(saved); }
  void remind(int after) { process().send_after(seconds(after), tuple(atom("add"), integer(1))); }

  Task<std::int64_t> double_slowly() {
    const Noted noted;
    const std::int64_t before = state.cents;
    co_await delay(seconds(10));
    co_return state.cents = 2 * before;
  }
  Task<std::int64_t> convert(const std::string& currency) {
    co_return state.cents* co_await rate_of(currency);
  }
  Task<Term> convert_or_say_why() {
    try {
      co_return integer(co_await rate_of("USD"));
    } catch (const RequestFailed& failure) { co_return failure.reason(); }
  }
  Task<int> count(int limit) {
    int sum = 0;
    while (sum < limit) sum += co_await one();
    co_return sum;
  }
  Task<std::int64_t> add_and_save(std::int64_t cents) {
    state.cents += cents;
    co_await save_checkpoint();
    co_return state.cents;
  }

  static Task<int> rate_of(std::string currency) {
    co_return co_await call<int>(atom("bank"), "rate", currency).within(seconds(1));
  }
  static Task<int> one() { co_return 1; }
};
SR_HANDLERS(Account, get, add, load, remind, double_slowly, convert, convert_or_say_why, count,
            add_and_save);

class ActorTest : public ::testing::Test {
 protected:
  ActorTest() { events.clear(); }

  std::string error_of(std::string_view request) {
    const Term reply = account.call(T(request)).value_or(Term());
    EXPECT_TRUE(reply.is_tagged("error", 2) && reply[1].is_tagged("bad_request", 2));
    return std::string(reply[1][1].bytes());
  }
  Term late_replies() {
    std::vector<Term> replies;
    for (const auto& sent : account.sent()) replies.push_back(sent.message);
    return Term::list(std::move(replies));
  }

  TestWorker<Account> account{integer(5)};
};

TEST_F(ActorTest, AHandlerServesCallsCastsAndMessages) {
  EXPECT_EQ(account.call(T("{add, 1}")), atom("ok"));
  account.cast(T("{add, 10, [{times, 2}]}"));
  account.info(T("{add, 100}"));
  EXPECT_EQ(account.call(T("get")), integer(126));
}

TEST_F(ActorTest, ABadRequestIsAnErrorForItsCallerAlone) {
  EXPECT_EQ(error_of("{add, a}"), "add: argument 1: expected an integer, got a");
  EXPECT_EQ(error_of("{add, 1, [{times, a}]}"),
            "add: argument 2: times: expected an integer, got a");
  EXPECT_EQ(error_of("add"), "add: expected 2 arguments, got 0");
  EXPECT_EQ(error_of("{get, 1}"), "get: expected 0 arguments, got 1");
  for (const char* request : {"{}", "7", "{7}", "setup"})
    EXPECT_TRUE(error_of(request).starts_with("expected one of the requests get, add, "));
  account.cast(T("{add, a}"));
  account.info(T("stray"));
  EXPECT_EQ(account.call(T("get")), integer(5));
}

struct Jobs : Actor<Jobs> {
  static int twice(int n) noexcept { return 2 * n; }
  static Task<int> later(int n) { co_return n; }
  static int create() { return 1; }
  int remove(int n) const { return -n; }
};
SR_HANDLERS(Jobs, twice, later, create, remove);
SR_RENAME(&Jobs::create, "new");
SR_RENAME(&Jobs::remove, "delete");

// SR_HANDLERS ignored a static function, and SR_RENAME had no effect on a handler.
TEST(AHandler, MayBeStaticOrRenamed) {
  TestWorker<Jobs> jobs;
  EXPECT_EQ(jobs.call(T("{twice, 21}")), integer(42));
  EXPECT_EQ(jobs.call(T("{later, 3}")), integer(3));
  EXPECT_EQ(jobs.call(T("new")), integer(1));
  EXPECT_EQ(jobs.call(T("{delete, 5}")), integer(-5));
  EXPECT_EQ(jobs.call(T("{remove, 5}")), integer(-5));
  EXPECT_EQ(jobs.call(T("other")).value()[1][1].bytes(),
            "expected one of the requests delete, twice, later, new, got other");
}

struct Guests {
  std::set<Pid> present;
  std::unordered_map<Pid, int> visits;
};
SR_STATE(Guests, 1, present, visits);

struct Room : Actor<Room, Guests> {
  std::size_t enter(const Pid& pid) {
    state.present.insert(pid);
    process().monitor(pid);
    process().send(pid, integer(++state.visits[pid]));
    return state.present.size();
  }
};
SR_HANDLERS(Room, enter);

TEST(APid, IsAKeyAndAnAddress) {
  const Term ada = Term::pid(atom("a@b"), 1, 0, 7), bob = Term::pid(atom("a@b"), 1, 0, 8);
  TestWorker<Room> room;
  EXPECT_EQ(room.call(tuple(atom("enter"), ada)), integer(1));
  EXPECT_EQ(room.call(tuple(atom("enter"), bob)), integer(2));
  room.move();
  EXPECT_EQ(room.call(tuple(atom("enter"), ada)), integer(2));
  const auto last = room.sent().at(2);
  EXPECT_EQ(last.to, ada);
  EXPECT_EQ(last.message, integer(2));
}

TEST_F(ActorTest, ABadArgumentFailsTheStart) {
  EXPECT_EQ(TestWorker<Account>(atom("five")).ended(),
            T(R"({bad_argument, <<"argument 1: expected an integer, got five">>})"));
}

TEST_F(ActorTest, TheStateMovesAndAnOlderOneIsUpgraded) {
  account.call(T("{add, 1}"));
  account.move();
  EXPECT_EQ(account.call(T("get")), integer(6));
  account.call(T("{load, #{euros => 3}}"));
  EXPECT_EQ(account.call(T("get")), integer(300));
  account.call(T("{load, #{'__version__' => 3}}"));
  EXPECT_EQ(account.ended(), T(R"({bad_state, <<"expected a version up to 2, got 3">>})"));
}

TEST_F(ActorTest, MessagesAndTimersWaitForASuspendedHandlerInTheirOrder) {
  account.call(T("{remind, 1}"));
  EXPECT_EQ(account.call(T("double_slowly")), std::nullopt);
  account.cast(T("{add, 100}"));
  account.advance(seconds(2));
  account.call(T("double_slowly"));
  account.call(T("get"));
  EXPECT_EQ(late_replies(), T("[]"));
  account.advance(seconds(8));
  EXPECT_EQ(late_replies(), T("[10]"));
  account.advance(seconds(10));
  EXPECT_EQ(late_replies(), T("[222, 222]"));
}

TEST_F(ActorTest, ASuspendedHandlerKeepsTheWorkerFromMoving) {
  account.call(T("double_slowly"));
  EXPECT_THROW(account.move(), std::logic_error);
  account.advance(seconds(10));
  account.move();
  EXPECT_EQ(account.call(T("get")), integer(10));
}

TEST_F(ActorTest, AHandlerAwaitsATypedCall) {
  account.call(T(R"({convert, <<"a currency with a long name">>})"));
  const auto asked = account.asked();
  ASSERT_EQ(asked.size(), 1U);
  EXPECT_EQ(asked[0].request, T(R"({rate, <<"a currency with a long name">>})"));
  account.answer(asked[0], {true, integer(3)});
  EXPECT_EQ(late_replies(), T("[15]"));
}

TEST_F(ActorTest, AFailedCallIsAnExceptionInTheHandler) {
  for (const Answer& answer : {Answer{false, atom("timeout")}, Answer{true, atom("high")}}) {
    account.call(T("convert_or_say_why"));
    account.answer(account.asked().at(0), answer);
  }
  EXPECT_EQ(late_replies(), T(R"([timeout, {bad_reply, <<"expected an integer, got high">>}])"));
  account.call(T(R"({convert, <<"USD">>})"));
  account.answer(account.asked().at(0), {false, atom("noproc")});
  EXPECT_EQ(account.ended(), T(R"({cpp_exception, <<"a request failed: noproc">>})"));
}

TEST_F(ActorTest, TasksThatFinishAtOnceDoNotGrowTheStack) {
  EXPECT_EQ(account.call(T("{count, 500000}")), integer(500000));
}

TEST_F(ActorTest, AHandlerAwaitsACheckpoint) {
  EXPECT_EQ(account.call(T("{add_and_save, 2}")), integer(7));
}

TEST_F(ActorTest, TerminationCancelsTheHandlerFirst) {
  account.call(T("double_slowly"));
  account.stop();
  EXPECT_EQ(events, (std::vector<std::string>{"handler", "terminate", "destructor"}));
  account.advance(seconds(10));
  EXPECT_EQ(late_replies(), T("[]"));
}

TEST_F(ActorTest, AKillCancelsTheHandlerBeforeTheWorkerIsDestroyed) {
  TestWorker<Account>(integer(1)).call(T("double_slowly"));
  EXPECT_EQ(events, (std::vector<std::string>{"handler", "destructor"}));
}

}  // namespace actor_test
}  // namespace supervisorring
