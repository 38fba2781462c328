// The order, the batches and the errors of a member's requests. postgres_SUITE has a real server.
#include "storage/postgres/session.h"

#include <gtest/gtest.h>

#include <fstream>

#include "node_pair.h"
#include "storage/postgres/identity_file.h"
#include "storage/postgres/keys.h"
#include "storage/postgres/session_statements.h"
#include "test_paths.h"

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

  void submit(const char* text, const char* key = "key", Request request = {}) {
    request.statements = {{text, {sql::bytea(key), sql::bytea("part")}}};
    request.conclude = [](ProcessContext&, const Outcome& outcome) {
      const bool is_first = outcome.attempt == Attempt::first;
      return StoreResult(atom(outcome.row() ? "row" : is_first ? "none" : "repeated"));
    };
    request.answer = [this](ProcessContext&, const StoreResult& it) {
      answers += to_text(it.to_term()) + " ";
    };
    request.timeout = kWriteTimeout;
    request.by_arrays = text == kByArrays;
    net.run(kA, [&](ProcessContext& context) { session.submit(context, request); });
  }
  void handle(const sql::Event& event) {
    if (std::holds_alternative<sql::Committed>(event) &&
        std::string_view(sent.back().text) == kNextReceipt)
      ++receipt;
    net.run(kA, [&](ProcessContext& context) { session.handle(context, event); });
  }
  // Completes the opening, or else the transaction.
  void commit() {
    if (!std::exchange(is_opening, false)) return handle(sql::Committed{sql::Results(sent.size())});
    const std::string yes = sql::boolean(true).value;
    handle(sql::Opened{});
    commit_with({{yes, yes, yes}});
    commit_with({{"identity", sql::bigint(2).value, sql::bigint(receipt).value}});
    commit_with({{sql::bigint(receipt += 2).value}});
  }
  void commit_with(const sql::Row& last) {
    sql::Results results(sent.size());
    results.back() = {last};
    handle(sql::Committed{results});
  }
  // Executes all transactions, while the row with that key is locked or has another error.
  void serve(const std::string& locked, const char* code = "55P03") {
    const auto needs_it = [&](const sql::Statement& each) {
      return each.parameters.size() > 1 && each.parameters[1].value.find(locked) != locked.npos;
    };
    for (int seen = 0; std::exchange(seen, transactions) != transactions;) {
      const auto found = std::ranges::find_if(sent, needs_it);
      if (found == sent.end()) commit();
      else handle(sql::Aborted{static_cast<std::size_t>(found - sent.begin()), code, "no"});
    }
  }
  void wait(Duration time) {
    net.advance(time);
    net.run(kA, [&](ProcessContext& context) { session.tick(context); });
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

  Session session{*this, {"schema"}, *this}, newcomer{*this, {"schema"}, *this};
  sql::Transaction sent;
  std::string answers;
  int opens = 0, resumptions = 0, transactions = 0, rewinds = 0;
  std::int64_t receipt = 0;
  bool is_opening = false;
  std::string objection;

 private:
  void open() override {
    ++opens;
    is_opening = true;
  }
  void rewound(ProcessContext&, MemberId) override { ++rewinds; }
  std::string why_not_create(Instant) const override { return objection; }
  void execute(sql::Transaction transaction) override {
    ++transactions;
    sent = std::move(transaction);
  }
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
  submit(kOne);
  wait(std::chrono::milliseconds(500));
  EXPECT_EQ(statements(), "one;");
  commit();
  EXPECT_EQ(statements(), "two;one;");
  handle(sql::Aborted{1, "XX001", "damaged"});
  EXPECT_EQ(statements(), "two;");
  commit();
  EXPECT_EQ(answers, "none {error,<<\"PostgreSQL: damaged\">>} none ");
  EXPECT_EQ(opens, 1);
}

TEST_F(DatabaseSession, ALockedRowDelaysOnlyTheRequestsOfItsChildWhichKeepTheirOrder) {
  for (const char* key : {"a", "b", "c", "locked", "d", "e"}) submit(kByArrays, key);
  submit(kTwo, "locked");
  submit(kOne, "b");
  const auto flushed = [this](ProcessContext&, const StoreResult&) { answers += "flushed"; };
  net.run(kA, [&](ProcessContext& context) { session.submit(context, {.answer = flushed}); });
  serve("locked");
  EXPECT_EQ(std::exchange(answers, ""), "none none none none none none ");
  wait(std::chrono::milliseconds(500));
  EXPECT_EQ(statements(), "by arrays;");
  commit();
  EXPECT_EQ(statements(), "two;");
  commit();
  EXPECT_EQ(answers, "none none flushed");
  EXPECT_FALSE(session.outage());
}

TEST_F(DatabaseSession, AnErrorInASharedStatementFailsOnlyItsRequest) {
  for (const char* key : {"a", "b", "refused", "c"}) submit(kByArrays, key);
  serve("refused", "P0001");
  EXPECT_EQ(answers, "none none {error,<<\"PostgreSQL: no\">>} none ");
  EXPECT_EQ(opens, 1);
}

TEST_F(DatabaseSession, ARequestWhoseErrorMayPassIsRepeatedBesideTheOthers) {
  for (const char* code : {"42501", "55000", "57014"}) {
    for (const char* key : {"refused", "a"}) submit(kOne, key);
    serve("refused", code);
    EXPECT_EQ(answers, "none ");
    EXPECT_FALSE(session.outage());
    wait(std::chrono::milliseconds(500));
    serve("nothing");
    EXPECT_EQ(std::exchange(answers, ""), "none none ");
  }
}

TEST_F(DatabaseSession, ASequelKeepsItsPlaceUnlessItsCallerHasGivenUp) {
  const Request with_sequel{.sequel = [](const Outcome&) {
    return sql::Transaction{{kTwo, {sql::bytea("key")}}};
  }};
  submit(kOne);
  submit(kOne, "key", with_sequel);
  submit(kByArrays);
  commit();
  EXPECT_EQ(statements(), "one;");
  commit();
  EXPECT_EQ(statements(), "two;by arrays;");
  commit();
  submit(kOne, "key", with_sequel);
  wait(kWriteTimeout);
  commit();
  EXPECT_EQ(statements(), "");
  EXPECT_EQ(answers, "none none none {error,store_unavailable} ");
}

TEST_F(DatabaseSession, DoesNotRepeatWhatMustNotComeLate) {
  submit(kOne, "key", {.is_repeatable = false});
  handle(sql::Lost{"gone"});
  wait(std::chrono::seconds(1));
  commit();
  EXPECT_EQ(statements(), "");
  EXPECT_EQ(answers, "{error,not_replicated} ");
}

TEST_F(DatabaseSession, TakesANewIdIfTheServerHasLostEvenOneTransaction) {
  for (const int lost : {0, 1}) {
    submit(kOne);
    commit();
    receipt -= lost;
    handle(sql::Lost{"gone"});
    wait(std::chrono::seconds(1));
    commit();
    EXPECT_EQ(rewinds, lost);
    EXPECT_EQ(sent.back().parameters[0].value == sql::bigint(7).value, lost == 0);
  }
}

TEST_F(DatabaseSession, CreatesNoTablesWhileItsListenerObjects) {
  objection = "although others have some";
  net.run(kA, [&](ProcessContext& context) {
    newcomer.start(context, MemberId{8});
    for (int sweeps = 0; sweeps < 10; ++sweeps) {
      newcomer.handle(context, sql::Opened{});
      newcomer.handle(context, sql::Committed{sql::Results(sent.size())});
      EXPECT_TRUE(sent.empty());
      newcomer.tick(context);
    }
  });
  EXPECT_TRUE(newcomer.lacks_tables());
  EXPECT_TRUE(newcomer.outage());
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

TEST(IdentityFile, ReadsVersionOneAndNoPartOfIt) {
  std::ifstream file(test_paths::golden("database-1"), std::ios::binary);
  const Bytes content(std::istreambuf_iterator<char>(file), {});
  const KnownTables known = *read_identity_file(content);
  EXPECT_EQ(known.location, "127.0.0.1:5432/app/supervisorring");
  EXPECT_EQ(write_identity_file(known), content);
  for (std::size_t size = 0; size < content.size(); ++size)
    EXPECT_FALSE(read_identity_file(content.substr(0, size)));
}

TEST(RowKeys, DoNotDependOnTheOrderOfAMap) {
  const Term::Pair a{atom("a"), integer(1)}, b{atom("b"), integer(2)};
  const auto key = [](const Term& id) { return row_key(tuple(atom("sup"), list({id}))).digest; };
  EXPECT_EQ(key(Term::map_as_received({a, b})), key(Term::map_as_received({b, a})));
  EXPECT_NE(key(integer(1)), key(Term::real(1)));
}

}  // namespace
}  // namespace supervisorring::postgres
