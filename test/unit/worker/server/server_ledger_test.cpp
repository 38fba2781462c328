// What the conformance suite cannot bring about: refused writes, full tables and other clocks.
#include "worker/server/server_ledger.h"

#include <gtest/gtest.h>

#include "otp/term/answer.h"
#include "supervisorring/external_format.h"
#include "worker/server/message_table.h"

namespace supervisorring {
namespace {

class LedgerOfAServer : public ::testing::Test {
 protected:
  static ServerCall request(const Term& key) {
    return {Term(), ServerCall::Id{key, WallMs{60'000}, WallMs{60'000}}};
  }
  void check() const { EXPECT_EQ(ledger.check_invariants(), std::nullopt); }
  void TearDown() override { check(); }
  Admission serve(const Term& key) {
    const Term from = integer(++calls);
    const Admission admission = ledger.admit(from, request(key), now);
    check();
    if (admission != Admission::fresh) return admission;
    ledger.step(from, Snapshot::of(integer(1), from), {});
    check();
    ledger.answer(from, ok_answer(from));
    check();
    return admission;
  }
  void serve_keys(int count) {
    for (int key = 0; key < count; ++key) serve(integer(key));
  }
  ServerLedger::Write write() {
    const ServerLedger::Write taken = *ledger.take_write(now);
    check();
    EXPECT_FALSE(ledger.written(StoreResult::ok()));
    check();
    return taken;
  }
  static Term record_of(const ServerLedger::Write& write) {
    return decode_whole(write.record_term().bytes()).value();
  }
  static void load(ServerLedger& into, const Term& term) {
    const ServerRecord record = ServerRecord::from(term).value();
    const auto rows = record.side_rows();
    into.load({record.requests(), rows}, MessageTable::has_any(rows));
  }

  ServerLedger ledger;
  WallMs now{1'000};
  std::int64_t calls = 0;
};

TEST_F(LedgerOfAServer, WhatRunsDuringAWriteSharesTheNext) {
  serve(atom("first"));
  ASSERT_TRUE(ledger.take_write(now));
  serve_keys(5);
  EXPECT_FALSE(ledger.take_write(now));
  EXPECT_TRUE(ledger.take_replies().empty());
  ledger.written(StoreResult::ok());
  EXPECT_EQ(ledger.take_replies().size(), 1U);
  write();
  EXPECT_EQ(ledger.take_replies().size(), 5U);
}

TEST_F(LedgerOfAServer, AnEncodedReplyGoesOnlyToItsOwnAttempt) {
  const Term key = atom("key"), plain = ok_answer(atom("value"));
  const Term encoded = ok_answer(tuple(atom("$encoded_reply"), binary(external_form(plain[1]))));
  ledger.admit(atom("first"), request(key), now);
  ledger.admit(atom("during"), request(key), now);
  ledger.step(atom("first"), Snapshot::of(integer(1), Term()), {});
  ledger.answer(atom("first"), encoded);
  ledger.admit(atom("after"), request(key), now);

  EXPECT_EQ(ServerRecord::from(record_of(write()))->requests().entries.at(0).second.result, plain);
  std::vector<Term> results;
  for (const ServerLedger::Reply& reply : ledger.take_replies()) results.push_back(reply.result);
  EXPECT_EQ(results, (std::vector{encoded, plain, plain}));
}

TEST_F(LedgerOfAServer, AnErasureCausesAWriteOnlyIfNoOtherHasTakenIt) {
  ledger.erase_later({.erase = {"m1"}}, true);
  const std::int64_t first = ledger.erasure_batch();
  EXPECT_FALSE(ledger.take_write(now));
  serve(atom("key"));
  EXPECT_EQ(write().edits.erase, std::vector<std::string>{"m1"});
  ledger.erase_later({.erase = {"m2"}}, false);
  ledger.save_erasures(first);
  EXPECT_FALSE(ledger.take_write(now));
  ledger.save_erasures(ledger.erasure_batch());
  EXPECT_EQ(write().edits.erase, std::vector<std::string>{"m2"});
}

TEST_F(LedgerOfAServer, NoReplyLeavesAfterAFailedWrite) {
  serve(atom("key"));
  ASSERT_TRUE(ledger.take_write(now));
  EXPECT_TRUE(ledger.written(StoreError::superseded));
  EXPECT_EQ(serve(atom("key")), Admission::retry);
  EXPECT_TRUE(ledger.take_replies().empty());
}

TEST_F(LedgerOfAServer, ASlowClockDoesNotRunAPrunedRequestAgain) {
  serve_keys(20);
  write();
  now = WallMs{60'000};
  ledger.step(Term(), Snapshot::of(integer(1), Term()), {});
  const ServerLedger::Write pruned = write();
  EXPECT_EQ(pruned.edits.erase.size(), 20U);
  ServerLedger successor;
  load(successor, record_of(pruned));
  EXPECT_EQ(successor.admit(atom("from"), request(integer(7)), WallMs{1'000}), Admission::refusal);
}

// The repeat was refused as expired, came again with a later expiry, and counted twice.
TEST_F(LedgerOfAServer, AnEntryAnswersItsRepeatAfterAStepAhead) {
  const std::vector keys{integer(1), tuple(atom("key"), integer(1))};
  for (const Term& key : keys) serve(key);
  now = WallMs{7'200'000};
  for (const Term& key : keys) EXPECT_EQ(serve(key), Admission::retry);
}

TEST_F(LedgerOfAServer, AHorizonFarAheadLocksNobodyOut) {
  load(ledger,
       tuple(atom("$server"), integer(1), integer(1), Term(), integer(7'200'000), Term::map({})));
  EXPECT_EQ(serve(atom("key")), Admission::fresh);
  EXPECT_EQ(record_of(write())[4], to_term(now));
}

TEST_F(LedgerOfAServer, AHandoffCarriesTheSideRows) {
  serve_keys(20);
  write();
  ServerLedger successor;
  load(successor, ledger.record(integer(1), Term()));
  EXPECT_EQ(successor.admit(atom("from"), request(integer(7)), now), Admission::retry);
  EXPECT_EQ(successor.take_replies().at(0).result, ok_answer(integer(8)));
}

}  // namespace
}  // namespace supervisorring
