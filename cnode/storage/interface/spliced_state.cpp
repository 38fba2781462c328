// If the checksum of the rows or the seal of the head is wrong, the record is damaged. Damage on
// one member's disk also fails the store's own checksums, and is repaired from another member.
#include "storage/interface/spliced_state.h"

#include <algorithm>
#include <cstdint>
#include <span>
#include <utility>

#include "cluster/crdt/mutation.h"
#include "otp/term/big_endian.h"
#include "otp/util/delta.h"

namespace supervisorring::spliced {
namespace {

// A head is {'$spliced', 1, Binary} in the external format, so release 0.4 refuses it as a record
// of an unknown format. No encoder uses LARGE_TUPLE_EXT for it, so no state begins like this.
constexpr std::string_view kMark{"\x83i\0\0\0\3w\x08$spliced", 16};
constexpr std::string_view kFormatAndBinaryTag = "a\1m";
constexpr std::size_t kFieldsAt = kMark.size() + kFormatAndBinaryTag.size() + 4;
constexpr std::size_t kFieldBytes = 25, kSealBytes = 8;
constexpr std::size_t kMaxLatestBytes = kMaxHeadBytes - kFieldsAt - kFieldBytes - kSealBytes;

constexpr std::string_view kRowPrefix = kRows;
// Looking for another row may read one of these.
constexpr std::size_t kBaseRowBytes = 32U << 10;
// An activation reads all rows.
constexpr std::size_t kMaxDeltaRows = 256;

// Release 0.7 writes 1 and 0, and reads these alike. storage/postgres/database_scan.cpp has them.
constexpr char kUnmarkedSplice = 2;
constexpr store::Checksum kUnmarkedBase{1};

struct Head {
  std::optional<store::Checksum> predecessor;
  std::size_t base_rows = 0, rows = 0, row_bytes = 0;
  store::Checksum of_rows{};
  std::string latest;  // the delta that follows those in the rows
};

store::Value encode_head(const Head& head) {
  std::string bytes = std::string(kMark).append(kFormatAndBinaryTag);
  const auto put = [&](auto number, std::size_t size) {
    detail::put_big_endian(bytes, static_cast<std::uint64_t>(number), size);
  };
  put(kFieldBytes + head.latest.size() + kSealBytes, 4);
  put(head.predecessor ? kUnmarkedSplice : 0, 1);
  put(head.predecessor.value_or(kUnmarkedBase), 8);
  put(head.base_rows, 2);
  put(head.rows, 2);
  put(head.row_bytes, 4);
  put(head.of_rows, 8);
  bytes += head.latest;
  put(store::checksum_of(bytes), kSealBytes);
  return store::Value::of(std::move(bytes));
}

std::optional<Head> decode_head(std::string_view bytes) {
  if (!bytes.starts_with(kMark) || !bytes.substr(kMark.size()).starts_with(kFormatAndBinaryTag) ||
      bytes.size() < kFieldsAt + kFieldBytes + kSealBytes)
    return std::nullopt;
  const std::string_view sealed = bytes.substr(0, bytes.size() - kSealBytes);
  if (store::checksum_of(sealed) != store::Checksum{detail::get64(bytes, sealed.size())})
    return std::nullopt;
  const std::string_view fields = sealed.substr(kFieldsAt);
  Head head{.base_rows = detail::get16(fields, 9),
            .rows = detail::get16(fields, 11),
            .row_bytes = detail::get32(fields, 13),
            .of_rows = store::Checksum{detail::get64(fields, 17)},
            .latest = std::string(fields.substr(kFieldBytes))};
  if (fields[0] != 0) head.predecessor = store::Checksum{detail::get64(fields, 1)};
  return head;
}

std::optional<Head> head_in(const store::Value& value) {
  return is_head(value) ? decode_head(*value.bytes) : std::nullopt;
}

std::string row_name(std::size_t number) {
  std::string name(kRowPrefix);
  detail::put_big_endian(name, number, 2);
  return name;
}

store::SideRow next_row(Head& head, std::string_view bytes) {
  head.row_bytes += bytes.size();
  head.of_rows = store::checksum_of(bytes, head.of_rows);
  return {row_name(head.rows++), store::DueTime::never, std::string(bytes)};
}

// Composing them in halves handles each piece only a few times. REQUIRES: there is at least one.
std::optional<std::string> as_one_delta(std::span<const std::string_view> deltas) {
  if (deltas.size() == 1) return std::string(deltas.front());
  const auto first = as_one_delta(deltas.first(deltas.size() / 2));
  const auto second = as_one_delta(deltas.subspan(deltas.size() / 2));
  return first && second ? delta::composed(*first, *second) : std::nullopt;
}

std::optional<std::string> assemble(const Head& head, const std::vector<store::SideRow>& all) {
  std::vector<std::string_view> rows(head.rows);
  for (const store::SideRow& row : all) {
    if (!is_own_row(row)) continue;
    const std::size_t number = detail::get16(row.name, kRowPrefix.size());
    if (number < rows.size()) rows[number] = row.bytes;
  }
  store::Checksum checksum{};
  for (const std::string_view row : rows) checksum = store::checksum_of(row, checksum);
  if (checksum != head.of_rows || head.base_rows > rows.size()) return std::nullopt;
  std::string base;
  base.reserve(std::min(head.row_bytes, store::kMaxValueBytes));
  for (const std::string_view row : std::span(rows).first(head.base_rows)) base += row;
  if (mutated(Mutation::stale_base)) return base;
  rows.emplace_back(head.latest);
  const auto change = as_one_delta(std::span(rows).subspan(head.base_rows));
  return change ? delta::applied(base, *change) : std::nullopt;
}

}  // namespace

std::optional<Update> with_base(std::string_view state) {
  if (state.size() > store::kMaxValueBytes) return std::nullopt;
  Head head{.latest = delta::identity(state.size())};
  std::vector<store::SideRow> rows;
  for (std::size_t at = 0; at < state.size(); at += kBaseRowBytes)
    rows.push_back(next_row(head, state.substr(at, kBaseRowBytes)));
  head.base_rows = head.rows;
  return Update{encode_head(head), std::move(rows), state.size()};
}

std::optional<Update> with_delta(std::string_view head, std::string_view change) {
  auto next = decode_head(head);
  const auto size = delta::size_after(change);
  if (!next || !size || *size > store::kMaxValueBytes) return std::nullopt;
  auto latest = delta::composed(next->latest, change);
  if (!latest) return std::nullopt;
  std::vector<store::SideRow> rows;
  if (latest->size() > kMaxLatestBytes) rows.push_back(next_row(*next, *latest));
  if (next->rows - next->base_rows > kMaxDeltaRows || next->row_bytes > *size + *size / 2)
    return std::nullopt;
  next->latest = rows.empty() ? *std::move(latest) : delta::identity(*size);
  next->predecessor = store::checksum_of(head);
  return Update{encode_head(*next), std::move(rows), *size};
}

bool is_head(const store::Value& value) { return value.bytes && value.bytes->starts_with(kMark); }

bool is_unmarked_head(const store::Value& value) {
  if (!head_in(value)) return false;
  const std::string_view fields = std::string_view(*value.bytes).substr(kFieldsAt);
  return fields[0] == kUnmarkedSplice || store::Checksum{detail::get64(fields, 1)} == kUnmarkedBase;
}

std::optional<store::Checksum> predecessor_of(const store::Value& value) {
  const auto head = head_in(value);
  return head ? head->predecessor : std::nullopt;
}

std::vector<std::string> row_names_of(const store::Value& value) {
  std::vector<std::string> names;
  if (const auto head = head_in(value))
    for (std::size_t number = 0; number < head->rows; ++number) names.push_back(row_name(number));
  return names;
}

bool is_own_row(const store::SideRow& row) {
  return row.name.size() == kRowPrefix.size() + 2 && row.name.starts_with(kRowPrefix);
}

bool make_whole(store::Value& value, std::vector<store::SideRow>& rows) {
  if (is_head(value)) {
    const auto head = head_in(value);
    auto state = head ? assemble(*head, rows) : std::nullopt;
    if (!state) return false;
    value = store::Value::of(*std::move(state));
  }
  std::erase_if(rows, is_own_row);
  return true;
}

}  // namespace supervisorring::spliced
