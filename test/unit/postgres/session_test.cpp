// The order, the batches and the errors of a member's requests. postgres_SUITE has a real server.
#include "postgres/session.h"

#include <gtest/gtest.h>

#include "node_pair.h"
#include "postgres/keys.h"

namespace supervisorring::postgres {
namespace {

constexpr const char *kOne = "one", *kTwo = "two", *kByArrays = "by arrays";

class DatabaseSession : public NodePair, private sql::Connection, private Session::Listener {
 protected:
  void SetUp() override {
    NodePair::SetUp();
    net.run(kA, [&](ProcessContext& context) { session.start(context, MemberId{7}); });
    commit();
  }

  void submit(const char* text, const char* key = "key") {
    Request request{{{text, {sql::bytea(key), sql::bytea("part")}}}};
    request.conclude = [](ProcessContext&, const Outcome& outcome) {
      const bool is_first = outcome.attempt == Attempt::first;
      return atom(outcome.row() ? "row" : is_first ? "none" : "repeated");
    };
    request.answer = [this](ProcessContext&, const Term& it) { answers += to_text(it) + " "; };
    request.timeout = kWriteTimeout;
    request.by_arrays = text == kByArrays;
    net.run(kA, [&](ProcessContext& context) { session.submit(context, request); });
  }
  void handle(const sql::Event& event) {
    net.run(kA, [&](ProcessContext& context) { session.handle(context, event); });
  }
  void commit() { handle(sql::Committed{sql::Results(sent.size())}); }
  void wait(Duration time) {
    net.advance(time);
    net.run(kA, [&](ProcessContext& context) { session.sweep(context); });
  }
  bool may_take_over() {
    bool may = false;
    net.run(kA, [&](ProcessContext& context) { may = session.may_take_over(context.time().now); });
    return may;
  }
  // Returns the test's own statements in the last transaction.
  std::string statements() const {
    std::string texts;
    for (const sql::Statement& each : sent)
      if (each.text == kOne || each.text == kTwo || each.text == kByArrays)
        texts += std::string(each.text) + ";";
    return texts;
  }

  Session session{*this, "schema", *this};
  sql::Transaction sent;
  std::string answers;
  int opens = 0, resumptions = 0;

 private:
  void open(sql::Transaction first) override { ++opens, sent = std::move(first); }
  void execute(sql::Transaction transaction) override { sent = std::move(transaction); }
  void close() override { sent.clear(); }
  void resumed(ProcessContext&) override { ++resumptions; }
  void notified(ProcessContext&, const std::vector<std::string>&) override {}
};

TEST_F(DatabaseSession, WritesThatWaitShareAStatementUnlessTheyAreForTheSameRow) {
  submit(kOne);
  for (const char* key : {"a", "b", "a"}) submit(kByArrays, key);
  submit(kTwo);
  commit();
  EXPECT_EQ(statements(), "by arrays;by arrays;two;");
  const sql::Row second{{sql::bigint(2).value}}, first{{sql::bigint(1).value}};
  handle(sql::Committed{{{second}, {first}, {}}});
  EXPECT_EQ(answers, "none none row row none ");
}

TEST_F(DatabaseSession, RepeatsWhatWasLostBeforeWhatFollows) {
  submit(kOne);
  handle(sql::Lost{"gone"});
  submit(kTwo);
  wait(std::chrono::seconds(1));
  EXPECT_EQ(opens, 2);
  EXPECT_EQ(statements(), "");
  commit();
  EXPECT_EQ(statements(), "one;two;");
  commit();
  EXPECT_EQ(answers, "repeated none ");
  EXPECT_EQ(resumptions, 2);
  EXPECT_FALSE(session.outage());
}

TEST_F(DatabaseSession, TellsNotWrittenFromUnknown) {
  submit(kOne);
  submit(kTwo);
  handle(sql::Lost{"gone"});
  wait(kWriteTimeout);
  EXPECT_EQ(answers, "{error,not_replicated} {error,store_unavailable} ");
  commit();
  EXPECT_EQ(statements(), "one;");
}

TEST_F(DatabaseSession, RetriesADeadlockAndFailsOnlyTheRequestWithBadData) {
  submit(kOne);
  submit(kTwo);
  handle(sql::Aborted{0, "40P01", "deadlock detected"});
  EXPECT_EQ(statements(), "one;two;");
  handle(sql::Aborted{1, "XX001", "damaged"});
  EXPECT_EQ(statements(), "one;");
  commit();
  EXPECT_EQ(answers, "{error,<<\"PostgreSQL: damaged\">>} none ");
  EXPECT_EQ(opens, 1);
}

TEST_F(DatabaseSession, TakesAFullDiskForAnOutageInWhichNothingWasWritten) {
  submit(kOne);
  handle(sql::Aborted{0, "53100", "No space left on device"});
  ASSERT_TRUE(session.outage());
  wait(kWriteTimeout);
  EXPECT_EQ(answers, "{error,store_unavailable} ");
}

TEST_F(DatabaseSession, IsPatientWithOthersAfterAnOutageOrItsOwnPause) {
  for (const bool is_outage : {true, false}) {
    EXPECT_TRUE(may_take_over());
    if (is_outage) handle(sql::Lost{"gone"});
    wait(is_outage ? std::chrono::seconds(1) : Duration(kLease));
    EXPECT_FALSE(may_take_over());
    commit();
    for (auto left = kLease; left > Duration::zero(); left -= std::chrono::seconds(1)) {
      EXPECT_FALSE(may_take_over());
      wait(std::chrono::seconds(1));
      commit();
    }
  }
  EXPECT_TRUE(may_take_over());
}

TEST(RowKeys, DoNotDependOnTheOrderOfAMap) {
  const Term::Pair a{atom("a"), integer(1)}, b{atom("b"), integer(2)};
  const auto key = [](const Term& id) { return row_key(tuple(atom("sup"), list({id}))).digest; };
  EXPECT_EQ(key(Term::map_as_received({a, b})), key(Term::map_as_received({b, a})));
  EXPECT_NE(key(integer(1)), key(Term::real(1)));
}

}  // namespace
}  // namespace supervisorring::postgres
