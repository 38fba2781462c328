// What every backend of the store keeps. The store knows neither supervisors nor Erlang terms: keys
// and values are bytes, which their owner has encoded.
#pragma once

#include <compare>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "cluster/member/side_rows.h"
#include "cluster/views/epoch.h"

namespace supervisorring {

namespace store {

// A value travels in one message, and 1 MiB delays a heartbeat by 8 ms on a link of 1 Gbit/s.
inline constexpr std::size_t kMaxValueBytes = 1 << 20;
// An activation loads all side rows of a state that are not lazy.
inline constexpr std::size_t kMaxSideRowBytes = 64 << 20;
// A state with lazy rows may have this much more, which is the limit on a server's rows.
inline constexpr std::size_t kMaxLazyRowBytes = 48 << 20;

// The records of one `name` belong to one holder, and are read together.
struct Key {
  std::string name, part;
  auto operator<=>(const Key&) const = default;
};

// XXH3 with 64 bits. It is part of the stored formats.
enum class Checksum : std::uint64_t {};
Checksum checksum_of(std::string_view bytes, Checksum seed = {});
Checksum checksum_of(const Key&);
// This digest can stand for a name that users choose.
inline constexpr std::size_t kSha256Bytes = 32;
std::string sha256_of(std::string_view bytes);

// A state, with the checksum that its owner has computed.
struct Value {
  std::size_t size = 0;
  Checksum checksum{};
  std::shared_ptr<const std::string> bytes;  // null: they have not been loaded, or are damaged

  static Value of(std::string bytes);
  bool matches(std::string_view found) const {
    return found.size() == size && checksum_of(found) == checksum;
  }
  bool operator==(const Value& other) const {
    return size == other.size && checksum == other.checksum;
  }
};

// Returns why the value is too large, if it is.
std::optional<std::string> check_size(const Value&);

Checksum checksum_of(const SideRow&);

// A lazy row is not loaded with its state, but read on demand. The names of such rows are those
// from kLazyRows up to kLazyRowsEnd.
inline constexpr const char *kLazyRows = "k", *kLazyRowsEnd = "l";
inline bool is_lazy_row(std::string_view name) { return name.starts_with(kLazyRows); }
enum class WithLazyRows : bool { no, yes };

// The first or last `count` rows whose names are at least `from`, and less than `end`.
struct RowRange {
  enum class Side : bool { first, last };
  std::string from, end;
  Side side = Side::first;
  std::size_t count = 0;
};
// Selects lazy rows by their names, or by a range.
using RowQuery = std::variant<std::vector<std::string>, RowRange>;

// Some of many side rows, in the order of their names.
struct RowsPage {
  std::vector<SideRow> rows;
  std::optional<std::string> next = {};  // More may follow from this name.
};

// An entry of the index by due time. It is only a hint, so claim the key and read the row.
struct DueRow {
  DueTime due = DueTime::never;
  Key key;
  std::string name;
  auto operator<=>(const DueRow&) const = default;
};

}  // namespace store
}  // namespace supervisorring
