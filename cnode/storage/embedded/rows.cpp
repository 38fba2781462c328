// The head of a large value tells whether that can have a server's mark of deletion, and so does
// the head of a spliced state. A listing of ids reads only the values that can, which includes
// those that release 0.7 has written.
//
// A server that deletes itself erases the name `k`, which stands for all its own rows. The store
// then writes a version without a base, which has the other side rows, so no replica needs the
// erased names.
#include "storage/embedded/rows.h"

#include <utility>

#include "cluster/member/deletion_mark.h"
#include "storage/embedded/codec.h"

namespace supervisorring::store {

void fields(auto& io, Is<History::Segment> auto& segment) { io(segment.last, segment.changes); }
void fields(auto& io, Is<Snapshot> auto& snapshot) {
  io(snapshot.next, snapshot.base, snapshot.records);
}

namespace {

// A header of version 2 begins with its copy state, which is less.
constexpr std::uint8_t kHeaderVersion = 3;
// Padding keeps the size of the header steady, so that a disk can overwrite it in place.
constexpr std::size_t kHeaderUnit = 512;

// The two clocks stand in for the header's own, so that encoding need not copy the history.
void header_fields(auto& io, Is<Header> auto& header, auto& clock, auto& horizon) {
  auto& history = header.history;
  io(header.copy_state, clock, history.segments, history.open, horizon, history.next_horizon,
     header.ticks_since_aging, header.snapshot, header.highest_epoch, header.highest_floor,
     header.records, header.bytes, header.has_had_side_rows);
}

// Release 0.7 reads this as a boolean.
enum class HasValue : std::uint8_t { no, yes, unmarked };

HasValue has_value_of(const Version& version) {
  if (!version.value) return HasValue::no;
  const auto& bytes = version.value->bytes;
  const bool is_large = bytes && bytes->size() > kSmallBody;
  return is_large && !may_have_deleted_mark(*bytes) ? HasValue::unmarked : HasValue::yes;
}

void head_fields(auto& io, Is<Version> auto& version) {
  HasValue has_value = has_value_of(version);
  io(version.dot, version.epoch, version.number, version.damaged, has_value,
     version.side_rows.bytes);
  if constexpr (std::is_same_v<decltype(version), Version&>) {
    if (has_value != HasValue::no) version.value = Value{};
    version.is_unmarked = has_value == HasValue::unmarked;
  }
  if (version.value) io(version.value->size, version.value->checksum);
  if (version.side_rows.exist()) io(version.side_rows.digest, version.side_rows.branch);
}

bool is_in_body(const Version& version) { return version.value && !version.damaged; }

Checksum seed_of(const SideRowId& id, DueTime due) {
  return checksum_of(SideRow{id.name, due, id.branch});
}

std::string encode_key(const Key& key) {
  Encoder out;
  out(key);
  return out.take();
}

}  // namespace

// The clock is stored as its difference from the horizon.
std::string encode_header(const Header& header) {
  const Clock& horizon = header.history.horizon;
  Clock unreached = horizon, ahead = header.clock, none;
  unreached.erase_covered_by(header.clock);
  ahead.erase_if([&](const Dot& dot) { return dot.sequence == horizon.of(dot.writer); });
  Encoder out(kHeaderUnit);
  out(kHeaderVersion, horizon, unreached);
  header_fields(out, header, ahead, none);
  out(header.fence.ring, header.fence.epoch);
  out.pad(kHeaderUnit);
  return out.seal();
}

std::optional<Header> decode_header(std::string_view bytes) {
  Decoder in = Decoder::unseal(bytes);
  Header header;
  if (bytes.starts_with(static_cast<char>(kHeaderVersion))) {
    std::uint8_t version = 0;
    Clock horizon, unreached;
    in(version, horizon, unreached);
    header_fields(in, header, header.clock, header.history.horizon);
    in(header.fence.ring, header.fence.epoch);
    in.skip_padding();
    header.history.horizon = horizon;
    horizon.erase_covered_by(unreached);
    header.clock.raise(horizon);
  } else {
    header_fields(in, header, header.clock, header.history.horizon);
  }
  return in.is_done() ? std::optional(std::move(header)) : std::nullopt;
}

Row to_row(const Record& record) {
  static const auto kNoBody = std::make_shared<const std::string>();
  Row row{record.key, record.position, {}, kNoBody};
  if (record.is_absent()) return row;
  Encoder out;
  out(record.seen, record.floor, record.lost, record.versions.size());
  for (const Version& version : record.versions) {
    head_fields(out, version);
    if (!is_in_body(version)) continue;
    const auto& bytes = version.value->bytes;
    row.body = row.body->empty() ? bytes : std::make_shared<const std::string>(*row.body + *bytes);
  }
  row.head = out.seal(checksum_of(record.key));
  return row;
}

Record from_row(Row row) {
  Decoder in = Decoder::unseal(row.head, checksum_of(row.key));
  Record record{.key = std::move(row.key), .position = row.position};
  std::size_t versions = 0;
  in(record.seen, record.floor, record.lost, versions);
  record.versions.resize(std::min(versions, row.head.size()));
  for (Version& version : record.versions) head_fields(in, version);
  if (!in.is_done()) return {.key = record.key, .lost = true, .position = row.position};
  if (row.body) attach_body(record, row.body);
  return record;
}

void attach_body(Record& record, const std::shared_ptr<const std::string>& body) {
  std::string_view rest = *body;
  for (Version& version : record.versions) {
    if (!is_in_body(version)) continue;
    const std::string_view bytes = rest.substr(0, version.value->size);
    rest.remove_prefix(bytes.size());
    if (!version.value->matches(bytes)) version.damaged = true;
    else if (bytes.size() == body->size()) version.value->bytes = body;
    else version.value->bytes = std::make_shared<const std::string>(bytes);
  }
}

std::string branch_name(const Dot& dot) {
  Encoder out(0);
  out(dot);
  return out.take();
}

StoredSideRow to_stored(const Branch& branch, const SideRow& row) {
  StoredSideRow stored{branch.id_of(row.name), row.due, {}};
  Encoder out(row.bytes.size() + 16);
  out(row.bytes);
  stored.sealed = out.seal(seed_of(stored.id, row.due));
  return stored;
}

std::optional<SideRow> from_stored(const StoredSideRow& stored) {
  Decoder in = Decoder::unseal(stored.sealed, seed_of(stored.id, stored.due));
  SideRow row{stored.id.name, stored.due, {}};
  in(row.bytes);
  return in.is_done() ? std::optional(std::move(row)) : std::nullopt;
}

Key key_of_side_rows(const Key& key) {
  return needs_alias(key) ? Key{{}, sha256_of(encode_key(key))} : key;
}

StoredSideRow alias_row(const Key& key) {
  return to_stored({key_of_side_rows(key), {}}, {.bytes = encode_key(key)});
}

std::optional<Key> key_named_by(const StoredSideRow& stored) {
  const std::string bytes = from_stored(stored).value_or(SideRow{}).bytes;
  Decoder in(bytes);
  Key key;
  in(key);
  return in.is_done() ? std::optional(std::move(key)) : std::nullopt;
}

StoredSideRow marker_of(const Branch& branch) {
  return to_stored(markers(), {.name = branch.name, .bytes = encode_key(branch.key)});
}

std::optional<Branch> branch_marked_by(const StoredSideRow& marker) {
  const std::optional<Key> key = key_named_by(marker);
  return key ? std::optional(Branch{*key, marker.id.name}) : std::nullopt;
}

}  // namespace supervisorring::store
