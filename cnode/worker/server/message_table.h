// MessageTable: the timers, messages, receipts and dead letters of an active server, as its next
// write will leave them. It executes the operations of docs/internals/protocol.md, and the
// dispatcher (supervision/timers/dispatcher.h) decides on them.
// erl/server/supervisorring_message_table.erl is the same table on a BEAM.
//
// What an activation posts commits with the next step or request of the dispatcher, or with the
// first request if the server has no saved state. If the activation schedules a timer that exists
// with the same period, that timer keeps its id and time, because it may be what has woken the
// server.
//
// Changes are staged until commit() or roll_back(). A malformed row throws BadTerm.
#pragma once

#include <cstddef>
#include <cstdint>
#include <initializer_list>
#include <map>
#include <optional>
#include <set>
#include <unordered_map>
#include <utility>

#include "supervisorring/term.h"
#include "worker/server/table_request.h"

namespace supervisorring {

class MessageTable {
 public:
  // `origin` is a binary that no other instance of this server has had.
  MessageTable(Term origin, std::span<const store::SideRow>);
  static bool has_any(std::span<const store::SideRow>);

  // Returns the operations for a handler.
  static table::Append tell(const Term& target, const Term& message, WallMs now,
                            const RowNotes& = {});
  static table::Set schedule(const Term& name, const Term& message, WallMs at,
                             std::int64_t every_ms, const RowNotes& = {});
  static table::Clear cancel(const Term& name);
  // Returns false, and changes nothing, if the backlog is full.
  bool post(const TablePost&);
  // The same for an activation. A timer keeps its time unless its period has changed, since it may
  // be what has woken the server. There is no limit, since only an active server can work off its
  // backlog.
  void ensure(const TablePost&);
  // Leaves the job of the last request pending. Returns false if that has been committed.
  bool postpone();
  // The server has deleted itself, so its timers and dead letters go.
  void drop_own();

  struct Served {
    Term reply;
    bool writes = false;  // The reply has to wait for a write, even if no row has changed.
    std::optional<TableJob> job = {};  // It has to run before the commit.
  };
  // Serves a request of the dispatcher. What it stages without `writes` only erases delivered
  // messages. REQUIRES: nothing is staged.
  Served serve(const Term& request, WallMs now);
  Served serve(const TableChange&);
  TableListing due_queues(const TableQuery&, WallMs now) const;

  bool is_staged() const { return !undo_.empty(); }
  store::SideRowEdits commit();
  void roll_back();

  bool empty() const { return rows_.empty(); }
  bool has_dead_letters() const { return bytes_in(RowKind::dead) > 0; }
  server::Fullness fullness() const;
  std::vector<store::SideRow> side_rows() const;

 private:
  enum class Limit : std::uint8_t { never, for_new_rows, always };
  struct Entry {
    MessageRow row;
    std::size_t bytes = 0;
  };
  struct Queue {
    std::set<std::int64_t> numbers;
    std::size_t bytes = 0;
  };
  using Heads = std::set<std::pair<WallMs, std::int64_t>>;    // with their numbers
  using Undo = std::map<std::int64_t, std::optional<Entry>>;  // by number

  // These return nullopt if the change is to be made.
  static std::optional<Served> check(table::Always) { return std::nullopt; }
  static std::optional<Served> check(table::Delivered) { return std::nullopt; }
  std::optional<Served> check(const table::Has&) const;
  std::optional<Served> check(const table::HasAll&) const;
  std::optional<Served> check(const table::Next&);

  // These return false if there is no room.
  bool apply(const table::Append&, Limit);
  bool apply(const table::Set&, Limit);
  bool apply(const table::Clear&, Limit);
  bool apply(table::Purge, Limit);
  bool apply(const table::Erase&, Limit);
  bool apply(const table::Update&, Limit);
  template <class... Operations>
  bool apply(const std::variant<Operations...>& any, Limit limit) {
    return std::visit([this, limit](const auto& each) { return this->apply(each, limit); }, any);
  }

  void erase_kinds(std::initializer_list<RowKind>);
  std::size_t bytes_in(RowKind) const;
  std::size_t bytes_in(const Term& queue) const;
  bool has_room(const RowQueue&, std::size_t added, std::size_t removed) const;
  const MessageRow* find(const table::RowRef&) const;
  const MessageRow* head_of(const Term& queue) const;
  bool put(const MessageRow&, Limit);
  void stage(std::int64_t number, std::optional<Entry>);
  std::optional<Entry> replace(std::int64_t number, std::optional<Entry>);

  const Term origin_;
  std::int64_t next_ = 1;               // the next number, and the next counter
  std::map<std::int64_t, Entry> rows_;  // by number
  std::unordered_map<Term, Queue> queues_;
  // The first row of each queue. Timers are apart, so that a listing finds the others behind them.
  Heads timer_heads_, other_heads_;
  std::map<RowKind, std::size_t> bytes_;
  Term longest_outbox_;  // This queue was the longest when it last grew.
  Undo undo_;
  std::optional<Undo> before_job_;  // the rows that the request of the running job has changed
};

}  // namespace supervisorring
