// The requests to a server's message table (message_table.h), and its listing.
// docs/internals/protocol.md has their terms. Each from() throws BadTerm.
//
// They come as calls with a key, so no reply leaves before all that it shows is saved. The
// operations commit with the job's step or not at all, and `done` follows a write. If the handler
// postpones its job, the step commits without the operations and the receipt. The supervisor sends
// `delete` for a server that is removed while it has messages.
//
// The guards are these:
//   - `has` is `stale` unless that row exists.
//   - `next` is `early` while the receipt is below `Previous`. Otherwise it renews the receipt, and
//     skips the rest if that had reached `Counter`.
//   - `delivered` comes only from a server's own member, and gets `done` without a write. The
//     erasures go with the server's next write, which it makes after 500 ms at the latest, or
//     before it ends or moves. If a crash loses them, the messages are sent again, and the target
//     skips them by its receipts.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <utility>
#include <variant>
#include <vector>

#include "worker/server/message_rows.h"

namespace supervisorring {
namespace table {

// The id tells a row from a later one with the same number.
struct RowRef {
  std::int64_t number = 0;
  RowId id;
};

// ---- operations ----

struct Append {
  RowQueue queue;
  WallMs due{};
  Term body;
};
// It replaces the queue's first row, if there is one.
struct Set {
  RowQueue queue;
  WallMs due{};
  Term body;
  bool operator==(const Set&) const = default;
};
struct Clear {
  RowQueue queue;
};
// It erases all but the receipts.
struct Purge {};
struct Erase {
  RowRef row;
};
struct Update {
  RowRef row;
  WallMs due{};
  Term body;
};

// ---- guards ----

struct Always {};
// It always holds, and the reply waits for no write.
struct Delivered {};
struct Has {
  RowRef row;
};
struct HasAll {
  std::vector<RowRef> rows;
};
// The receipt has reached `previous`, but not `counter`. It is then kept until `due`.
struct Next {
  RowQueue receipt;
  std::int64_t previous = 0, counter = 0;
  WallMs due{};
};

// ---- jobs ----

struct RunHandler {
  Term callback, bytes;  // as in a TimerBody
  Term meta = {};        // It travels in the ServerCall, since a job is a pair on the wire.
};
struct DeleteServer {};

inline RowRef ref(const MessageRow& row) { return {row.number, row.id}; }
inline Has has(const MessageRow& row) { return {ref(row)}; }
inline Erase erase(const MessageRow& row) { return {ref(row)}; }
inline Update update(const MessageRow& row, WallMs due, Term body) {
  return {ref(row), due, std::move(body)};
}

}  // namespace table

using TableOperation = std::variant<table::Append, table::Set, table::Clear, table::Purge,
                                    table::Erase, table::Update>;
using TableGuard =
    std::variant<table::Always, table::Delivered, table::Has, table::HasAll, table::Next>;
using TableJob = std::variant<table::RunHandler, table::DeleteServer>;
// A handler's own operations: a message, a timer, and its cancellation.
using TablePost = std::variant<table::Append, table::Set, table::Clear>;

// Applies the operations if the guard holds, together with the job.
struct TableChange {
  TableGuard guard;
  std::vector<TableOperation> operations = {};
  std::optional<TableJob> job = {};

  // These two look only at the outside of the term. A delivery has the guard `Next`.
  static bool is_one(const Term&);
  static bool is_delivery(const Term&);
  static TableChange from(const Term&);
  Term term() const;
};

// Asks for the due queues, except for those that the dispatcher is busy with.
struct TableQuery {
  std::vector<Term> busy;

  static bool is_one(const Term&);
  static TableQuery from(const Term&);
  Term term() const;
};

struct DueQueue {
  std::vector<MessageRow> rows;  // the first ones, and at least one
  std::size_t length = 0;
};

// The answer to a TableQuery.
struct TableListing {
  std::vector<DueQueue> queues;
  std::optional<WallMs> next_due;

  static TableListing from(const Term&);
  Term term() const;
};

}  // namespace supervisorring
