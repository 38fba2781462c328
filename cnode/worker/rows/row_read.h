// RowRead: one read of a server's rows. It asks the store page by page, and lays the changes that
// the store may lack over the answers.
//
// It copies those changes before its first query, since a write may end while it waits. The caller
// does the asking.
//
// A callback thus sees three layers: its own edits (staged_rows.h), those that the front has not
// saved yet (unsaved_rows.h), and the store. An edit that is saved meanwhile is seen twice, and
// never missed. A C++ handler does not block for a read, so its server holds all other messages
// until the answer.
//
// The store answers from the version that the instance's next write continues. If that has been
// replaced, or the store is unavailable, the server ends as after a failed write. A damaged row is
// repaired from another member, or fails the request.
#pragma once

#include <cstddef>
#include <optional>

#include "worker/rows/row_query.h"

namespace supervisorring {

class RowRead {
 public:
  // A page is one message of the store, and holds up the node's thread.
  static constexpr std::size_t kPageRows = 2'000;

  explicit RowRead(RowsQuery query) : query_(std::move(query)) {}

  // ---- before the first query. The newest changes come first ----
  void lay_under(const RowChanges&);
  // There are no older rows, or they are being deleted.
  void ignore_older() { ignores_older_ = true; }

  // Returns what to ask the store next, or nullopt if the result is complete.
  std::optional<RowsQuery> next_query() const;
  // Takes the side rows with which the store has answered that query.
  void take(const RowsQuery& asked, const Term& side_rows);
  // Returns [{Name, Bytes}] in ascending order.
  Term result() const;

 private:
  std::optional<RowsQuery> next_page() const;

  RowsQuery query_;  // A range shrinks to what has not been read yet.
  RowChanges rows_;
  std::size_t changes_ = 0;  // how many of `rows_` are not from the store
  std::size_t stored_ = 0;   // and how many are
  std::size_t names_read_ = 0;
  bool ignores_older_ = false, is_complete_ = false;
};

}  // namespace supervisorring
