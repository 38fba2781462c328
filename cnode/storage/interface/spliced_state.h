// The stored form of a large state that changes little. Its value is a small *head* with the latest
// changes, and its side rows have the base and the earlier deltas. docs/internals/formats.md has
// the format. These are pure functions, which both backends share.
//
// Each delta is composed with the latest changes, so a save that changes the same places again
// writes only the head. When they outgrow the head, they become a row. A new base is due after 256
// such rows, or when the rows are half as large again as the record.
//
// A backend refuses a splice, and with it the whole write, unless it is based on the head that it
// would replace. Any other write erases the old rows. A backend puts the record together when it
// reads it, so activations, commands and backups see only whole records.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "storage/interface/types.h"

namespace supervisorring::spliced {

// The embedded store keeps values of this size in its cache.
inline constexpr std::size_t kMaxHeadBytes = 1024;
// The names of the rows lie between these. storage/postgres/statements.h also has them.
inline constexpr const char *kRows = "splice", *kRowsEnd = "splicf";

// ---- writing ---------------------------------------------------------------------------------

struct Update {
  store::Value head;
  std::vector<store::SideRow> rows;  // to be put
  std::size_t state_size = 0;
};
// Returns nullopt if the state exceeds the store's limit.
std::optional<Update> with_base(std::string_view state);
// Returns nullopt if a new base is due, the state exceeds the limit, or the delta does not fit.
std::optional<Update> with_delta(std::string_view head, std::string_view change);

// These take any value, loaded or not.
bool is_head(const store::Value&);
// Tells whether it is a head whose record has no mark of deletion. Only releases up to 0.7 have
// spliced a record with that mark.
bool is_unmarked_head(const store::Value&);
// Returns the checksum of the only value that this one may replace, if it depends on one. Any other
// write has to erase the rows of the value that it replaces.
std::optional<store::Checksum> predecessor_of(const store::Value&);
std::vector<std::string> row_names_of(const store::Value&);

// ---- reading ---------------------------------------------------------------------------------

bool is_own_row(const store::SideRow&);
// Replaces a head by the state, and removes the rows of this format. False: the state is damaged.
[[nodiscard]] bool make_whole(store::Value&, std::vector<store::SideRow>&);

}  // namespace supervisorring::spliced
