// What a server asks its store for, and the changes that it lays over the answer. Rows are named as
// row_format.h says, and Committer::read_rows() takes the term of a query.
#pragma once

#include <cstddef>
#include <cstdint>
#include <limits>
#include <map>
#include <vector>

#include "supervisorring/term.h"

namespace supervisorring {

// The key is a row's name. The value is its bytes as a binary, or [] if the row is deleted.
using RowChanges = std::map<Bytes, Term>;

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

}  // namespace supervisorring
