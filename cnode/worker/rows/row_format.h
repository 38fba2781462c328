// The stored form of the rows that a server keeps beside its state. They are lazy side rows, whose
// names sort as their keys do. docs/internals/formats.md has the format.
//
// A row counts as at least 256 bytes. That bounds their number, since a backup file has all rows of
// a server in one record.
//
// rows_SUITE checks these invariants:
//   1. The size in a stored record is that of its stored rows.
//   2. No row has a later version than its record.
//   3. A record that is marked as deleted has no rows. What `init` has put waits for the first
//      state.
//   4. A record has format 2 exactly while it has rows. Release 0.6 refuses that with `bad_state`.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "supervisorring/result.h"
#include "supervisorring/term.h"

namespace supervisorring::row_format {

// All names begin with this, as store::kLazyRows says. A write that erases it deletes all rows.
inline constexpr const char* kAllRows = "k";

struct RowKey {
  Term collection;  // an atom
  Term key;         // an integer of 64 bits, or a binary
};

// Returns what the names of all rows of the collection begin with, or why it is no collection.
Result<std::string> prefix_of(const Term& collection);
Result<std::string> name_of(const RowKey&);
std::optional<RowKey> key_in(std::string_view name);

struct RowValue {
  Term version;  // of the server that has put it
  Term value;
};

std::string encode(const RowValue&);
Result<RowValue> decode(std::string_view bytes);

}  // namespace supervisorring::row_format
