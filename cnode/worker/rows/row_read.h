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
#include <cstdint>
#include <limits>
#include <map>
#include <optional>
#include <vector>

#include "supervisorring/term.h"

namespace supervisorring {

// The key is a row's name. The value is its bytes as a binary, or [] if the row is deleted.
using RowChanges = std::map<Bytes, Term>;

// What a server asks its store for. Rows are named as row_format.h says, and Committer::read_rows()
// takes the term of a query.
struct RowsQuery {
  enum class Kind : std::uint8_t { names, first, last };
  static constexpr std::size_t kAll = std::numeric_limits<std::size_t>::max();

  Kind kind = Kind::names;
  std::vector<Bytes> names = {};
  // A range has at most `count` rows, with from <= name < end.
  std::size_t count = kAll;
  Bytes from = {}, end = {};

  bool is_range() const { return kind == Kind::first || kind == Kind::last; }
  // Returns the changes of the rows that it asks for.
  RowChanges select(const RowChanges&) const;
  // REQUIRES: a range has a count.
  Term term() const;
};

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
