// TestServer: stands in for the front, the store and the dispatcher of a server on demand in a
// TestWorker. It has the real ledger, and each write succeeds at once.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "supervisorring/testing.h"
#include "worker/child/child_strand.h"
#include "worker/rows/row_read.h"
#include "worker/server/message_rows.h"
#include "worker/server/server_ledger.h"

namespace supervisorring {

// Stands in for a store's rows of one server.
class MemoryRows {
 public:
  MemoryRows() = default;
  // REQUIRES: none of them is deleted.
  explicit MemoryRows(RowChanges rows) : rows_(std::move(rows)) {}

  // Ignores the edits of other side rows.
  void write(const store::SideRowEdits&);
  // Returns side rows, as Store::read_rows() does.
  Term read(const RowsQuery&) const;
  const RowChanges& all() const { return rows_; }

 private:
  RowChanges rows_;
};

class TestServer {
 public:
  // Returns what the first instance is released with.
  std::optional<Term> restore(const AsServer&);
  // Returns the same for a successor, from the state of a frozen instance.
  Term hand_off(const server_report::Contents&) const;
  void deliver(ChildStrand&, const Term& message);
  // Takes any action of the strand. Returns false if the TestWorker has to perform it.
  bool perform(ChildStrand&, const ChildAction&);

  // Returns the time of the next saved timer.
  std::optional<WallMs> next_timer() const;
  // A timer whose handler crashes is left alone until retry_timers().
  void fire_next_timer(ChildStrand&, WallMs now);
  void retry_timers() { timers_.merge(std::exchange(fired_, {})); }

  const std::optional<Term>& saved() const { return saved_; }
  std::vector<SavedRow> saved_rows() const;
  std::vector<ServerLedger::Reply> take_replies();
  std::vector<TestWorkerBase::Message> take_told() { return std::exchange(told_, {}); }

 private:
  using Rows = std::map<Bytes, MessageRow>;  // by name

  void apply_report(ChildStrand&, const child_action::ServerReport&);
  void store(ChildStrand&, const ServerLedger::Write&);
  void read_rows(ChildStrand&, const child_action::ReadRows&) const;
  void postpone(ChildStrand&, const Term& row_id, std::int64_t delay_ms);
  Rows::const_iterator first_timer() const;

  ServerLedger ledger_;
  std::optional<Term> saved_;
  MemoryRows own_rows_;
  Rows timers_, fired_;
  std::vector<TestWorkerBase::Message> told_;
  bool traps_exits_ = false;
};

}  // namespace supervisorring
