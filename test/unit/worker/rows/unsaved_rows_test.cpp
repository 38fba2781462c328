// What a TestWorker cannot bring about: reads while writes are open, and a store that refuses.
#include <gtest/gtest.h>

#include <random>
#include <string>
#include <vector>

#include "storage/interface/types.h"
#include "supervisorring/external_format.h"
#include "supervisorring/gen_server.h"
#include "term_test_kit.h"
#include "worker/rows/row_format.h"
#include "worker/rows/staged_rows.h"
#include "worker/server/server_ledger.h"
#include "worker/server/test_server.h"

namespace supervisorring::unsaved_rows_test {

using test::T;

static_assert(std::string_view(row_format::kAllRows) == store::kLazyRows);

Bytes name_of(std::size_t key) {
  static std::vector<Bytes> names;
  while (names.size() <= key)
    names.push_back(row_format::name_of({atom("c"), Term::unsigned_integer(names.size())}).value());
  return names[key];
}
Snapshot snapshot() { return Snapshot::of(integer(1), atom("state")); }

// A ledger whose writes reach the store, and are answered, at random times.
class SlowStore {
 public:
  static constexpr std::size_t kKeys = 3 * RowRead::kPageRows;

  explicit SlowStore(unsigned seed) : random_(seed) {}

  std::size_t below(std::size_t end) { return random_() % end; }

  void change_rows() {
    if (below(30) == 0) {
      ledger_.activated(ServerLedger::Activation::deleted, snapshot());
      return model_.clear();
    }
    RowChanges changes;
    const bool deletes = below(3) == 0;
    const std::size_t first = below(kKeys), count = 1 + below(below(4) == 0 ? kKeys : 10);
    for (std::size_t key = first; key < std::min(first + count, kKeys); ++key) {
      const Term bytes = deletes ? Term() : binary(std::to_string(random_()));
      changes[name_of(key)] = bytes;
      if (deletes) model_.erase(name_of(key));
      else model_[name_of(key)] = bytes;
    }
    ledger_.step(Term(), snapshot(), {});
    ledger_.change_own_rows(changes, model_.size());
  }

  // The write of a candidate is answered first, and made at the latest before the next one.
  void advance() {
    EXPECT_EQ(ledger_.check_invariants(), std::nullopt);
    if (unmade_) {
      if (is_open_ && below(3) == 0) answer(UnsavedRows::Made::later);
      else store_.write(*std::exchange(unmade_, std::nullopt));
    } else if (is_open_) {
      answer(UnsavedRows::Made::yes);
    } else if (const auto write = ledger_.take_write({})) {
      unmade_ = write->edits;
      is_open_ = true;
    }
  }

  void check_read() {
    EXPECT_EQ(ledger_.check_invariants(), std::nullopt);
    const auto kind = below(2) == 0 ? RowsQuery::Kind::first : RowsQuery::Kind::last;
    RowsQuery query{kind,
                    {},
                    below(below(2) == 0 ? 20 : kKeys),
                    name_of(below(kKeys / 2)),
                    name_of(below(kKeys + 1))};
    if (below(3) == 0) query = {.names = {name_of(below(kKeys)), name_of(below(kKeys))}};

    RowRead read(query);
    ledger_.show_unsaved(read);
    while (const auto asked = read.next_query()) {
      ASSERT_TRUE(!asked->is_range() || (asked->count > 0 && asked->count <= RowRead::kPageRows));
      while (below(2) == 0) advance();
      read.take(*asked, store_.read(*asked));
    }

    std::vector<Term> expected;
    const Term side_rows = MemoryRows(model_).read(query);
    for (const Term& row : side_rows.elements()) expected.push_back(tuple(row[0], row[2]));
    ASSERT_TRUE(read.result() == Term::list(std::move(expected)));
  }

 private:
  void answer(UnsavedRows::Made made) {
    EXPECT_FALSE(ledger_.written(StoreResult::ok(), made));
    is_open_ = false;
  }

  std::mt19937 random_;
  ServerLedger ledger_;
  MemoryRows store_;
  RowChanges model_;
  std::optional<store::SideRowEdits> unmade_;
  bool is_open_ = false;
};

TEST(ARowRead, SeesAllStepsWhateverTheStoreHas) {
  for (unsigned seed = 1; seed <= 3; ++seed) {
    SlowStore store(seed);
    for (int step = 0; step < 100 && !HasFailure(); ++step) {
      SCOPED_TRACE("seed " + std::to_string(seed) + ", step " + std::to_string(step));
      store.change_rows();
      while (store.below(3) > 0) store.advance();
      store.check_read();
    }
  }
}

TEST(ARecord, HasTheSecondFormatOnlyWhileItHasRows) {
  ServerLedger ledger;
  const auto record_with = [&](const Term& bytes, std::size_t total) {
    ledger.step(Term(), snapshot(), {});
    ledger.change_own_rows({{name_of(1), bytes}}, total);
    const Term record = decode_whole(ledger.take_write({})->record_term().bytes()).value();
    ledger.written(StoreResult::ok());
    return record;
  };
  EXPECT_EQ(record_with(binary("x"), 77),
            T("{'$server', 2, 1, state, 0, #{'$rows' => {0, {ok, 77}}}}"));
  EXPECT_EQ(record_with(Term(), 0), T("{'$server', 1, 1, state, 0, #{}}"));
}

TEST(AStagedRow, FailsItsStepIfTheRowThatItReplacesCannotBeRead) {
  StagedRows staged;
  staged.stage(name_of(1), Term());
  const RowsQuery first = staged.missing_read().value();
  EXPECT_EQ(first.kind, RowsQuery::Kind::names);
  staged.take_replaced(first, Term());

  staged.stage(name_of(1), binary("x"));
  EXPECT_FALSE(staged.missing_read());
  staged.stage(name_of(2), binary("x"));
  EXPECT_EQ(staged.missing_read().value().names, std::vector<Bytes>{name_of(2)});

  staged.refuse(binary("damaged"));
  try {
    ADD_FAILURE() << staged.total_after(0);
  } catch (const GenServer::Exit& exit) {
    EXPECT_EQ(exit.reason, tuple(atom("not_saved"), binary("damaged")));
  }
}

}  // namespace supervisorring::unsaved_rows_test
