// A TestWorker that runs as a server. server_oracle_SUITE compares it with a ring.
#include <gtest/gtest.h>

#include <chrono>
#include <stdexcept>

#include "supervisorring/durable_terms.h"
#include "supervisorring/testing.h"

namespace supervisorring {
namespace {

// Its state is the last cast or message, and it tells an auditor of each.
class Register : public GenServer {
  InitResult init(const Term&) override {
    durable::schedule(atom("tick"), durable::every(std::chrono::hours(1)), atom("tick"));
    return ok();
  }
  std::optional<Term> save_state() override { return value_; }
  void load_state(const Term& state) override { value_ = state; }
  Reaction handle_info(const Term& value) override { return handle_cast(value); }
  Reaction handle_cast(const Term& value) override {
    const Term before = std::exchange(value_, value);
    durable::tell(atom("audits"), integer(1), value);
    durable::after_save([this] { process().send(atom("screen"), atom("saved")); });
    if (before.is_atom("busy")) durable::postpone(std::chrono::minutes(5));
    if (value.is_atom("bad") || value.is_map() ||
        (value.is_atom("tick") && before.is_atom("stuck")))
      throw std::runtime_error("refused");
    return noreply();
  }

  Term value_;
};

std::string sent_by_register(TestWorkerBase& worker) {
  std::string text;
  for (const auto& each : worker.sent()) text += to_text(each.message) + " ";
  return text;
}

TEST(ATestServer, SurvivesABadRequestAndABrokenLink) {
  TestWorker<Register> server(AsServer(integer(17)));
  server.cast(atom("good"));
  server.cast(atom("bad"));
  server.info(tuple(atom("EXIT"), atom("someone"), atom("broken")));
  EXPECT_EQ(server.saved(), atom("good"));
  EXPECT_EQ(sent_by_register(server), "good saved ");
  EXPECT_EQ(server.logged().at(1), "server 17 of test has crashed: broken. Last message: []");
  EXPECT_FALSE(server.ended());
}

TEST(ATestServer, LogsTheTypeOfAnExceptionButNoFieldOfAStruct) {
  TestWorker<Register> server{AsServer()};
  server.cast(Term::map({{atom("__struct__"), atom("login")}, {atom("password"), atom("horse")}}));
  const std::string line = server.logged().at(0);
  EXPECT_NE(line.find("has thrown std::runtime_error"), std::string::npos) << line;
  EXPECT_NE(line.find("#{'__struct__' => login,...}"), std::string::npos) << line;
}

TEST(ATestServer, ShowsALargeStateThatChangesLittle) {
  TestWorker<Register> server{AsServer()};
  for (int number = 0; number < 4; ++number) {
    const Term state = tuple(integer(number), binary(Bytes(20'000, 'x')));
    server.cast(state);
    EXPECT_TRUE(server.saved() == state) << number;
  }
}

TEST(ATestServer, FiresTimersOnceItHasAStateAndAfterAMove) {
  TestWorker<Register> server{AsServer()};
  server.advance(std::chrono::hours(1));
  EXPECT_FALSE(server.saved());
  server.cast(atom("first"));
  server.move();
  server.advance(std::chrono::hours(1));
  EXPECT_EQ(sent_by_register(server), "first saved tick saved tick saved ");
}

TEST(ATestServer, KeepsATimerWhoseHandlerCrashes) {
  TestWorker<Register> server{AsServer()};
  server.cast(atom("stuck"));
  server.advance(std::chrono::hours(1));
  server.cast(atom("free"));
  server.advance(std::chrono::hours(0));
  EXPECT_EQ(sent_by_register(server), "stuck saved free saved tick saved ");
}

TEST(ATestServer, PostponesATimerLikeAPlainTestWorker) {
  TestWorker<Register> server{AsServer()}, plain;
  for (TestWorkerBase* const worker : {&server, &plain}) {
    worker->cast(atom("busy"));
    worker->advance(std::chrono::minutes(64));
    EXPECT_EQ(worker->sent().size(), 4U);
    worker->advance(std::chrono::minutes(1));
    EXPECT_EQ(worker->sent().size(), 2U);
  }
}

TEST(ATestServer, WarnsOnceOfAPidInItsState) {
  TestWorker<Register> server{AsServer()};
  for (const int number : {1, 2})
    server.cast(tuple(integer(number), Term::pid(atom("a@b"), 1, 0, 1)));
  EXPECT_EQ(server.logged().size(), 1U);
}

TEST(AnEffect, AlsoRunsInAPlainTestWorker) {
  TestWorker<Register> worker;
  worker.cast(atom("good"));
  worker.cast(atom("bad"));
  EXPECT_EQ(sent_by_register(worker), "saved good ");
}

}  // namespace
}  // namespace supervisorring
