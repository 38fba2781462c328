#include "storage/embedded/messages.h"

#include <span>

#include "storage/embedded/codec.h"

namespace supervisorring::store {

namespace {

// Above this, arithmetic on a number that a peer has sent could overflow.
constexpr std::int64_t kHighestNumber = INT64_MAX - (std::int64_t{1} << 32);
constexpr Epoch kHighestEpoch{std::int64_t{1} << 58};

void check(Encoder&, const auto&) {}
void check(Decoder& in, const Epoch& epoch) {
  if (epoch < Epoch::none || epoch >= kHighestEpoch) in.fail();
}
void check(Decoder& in, const Version& version) {
  const auto& value = version.value;
  const SideRows& rows = version.side_rows;
  check(in, version.epoch);
  if (version.number > kHighestNumber ||
      (value && value->bytes && !value->matches(*value->bytes)) ||
      (rows.all && !rows.match(*rows.all)))
    in.fail();
}
void check(Decoder& in, const Versions& versions) {
  if (std::ranges::adjacent_find(versions, std::greater_equal(), &Version::dot) != versions.end())
    in.fail();
}

}  // namespace

void fields(auto& io, Is<Value> auto& value) { io(value.size, value.checksum, value.bytes); }
void fields(auto& io, Is<Version> auto& version) {
  io(version.dot, version.epoch, version.number, version.value, version.side_rows.bytes);
  if (version.side_rows.exist()) io(version.side_rows.digest, version.side_rows.all);
  check(io, version);
}
void fields(auto& io, Is<Record> auto& record) {
  io(record.key, record.versions, record.seen, record.floor, record.lost);
  check(io, record.floor);
  check(io, record.versions);
}

void fields(auto& io, Is<SideRowEdits> auto& edits) { io(edits.erase, edits.put); }

// This ends a message. Without rows that are apart, it has no bytes.
static void rows_apart(Encoder& out, std::span<const Record> records) {
  const auto is_apart = [](const Version& each) { return each.side_rows.apart && !each.damaged; };
  const auto has_any = [&](const Record& each) {
    return std::ranges::any_of(each.versions, is_apart);
  };
  if (std::ranges::none_of(records, has_any)) return;

  for (const Record& record : records) {
    for (const Version& version : record.versions) {
      out(is_apart(version));
      if (is_apart(version)) out(version.side_rows.apart->patch);
    }
  }
}
static void rows_apart(Decoder& in, std::span<Record> records) {
  if (in.is_done()) return;
  for (Record& record : records) {
    for (Version& version : record.versions) {
      bool is_apart = false;
      in(is_apart);
      if (!is_apart) continue;

      if (version.side_rows.are_here()) in.fail();
      version.side_rows.apart = std::make_shared<RowsApart>();
      in(version.side_rows.apart->patch);
    }
  }
}

static void fields_but_version(auto& io, Is<Change> auto& change) {
  io(change.dot, change.key, change.replaces, change.floor, change.base, change.keeps_value,
     change.edits);
  check(io, change.floor);
}
void fields(Encoder& out, const Change& change) {
  fields_but_version(out, change);
  std::optional<Version> sent = change.version;
  if (change.keeps_value) sent->value.reset();
  out(sent);
}
void fields(Decoder& in, Change& change) {
  fields_but_version(in, change);
  in(change.version);
  const auto& version = change.version;
  if (version && (version->dot != change.dot || (version->value && !version->value->bytes)))
    in.fail();
}

void fields(auto& io, Is<Status> auto& m) {
  io(m.writer, m.view, m.copy_state, m.disk, m.clock, m.synced, m.asks, m.fence.ring,
     m.fence.epoch);
  check(io, m.fence.epoch);
}
void fields(auto& io, Is<Changes> auto& m) { io(m.writer, m.round, m.hurries, m.changes); }
void fields(auto& io, Is<Ack> auto& m) { io(m.writer, m.view, m.round, m.synced, m.recent); }
void fields(auto& io, Is<DeltaCursor> auto& cursor) { io(cursor.start, cursor.position); }
void fields(auto& io, Is<Fetch> auto& m) {
  io(m.id, m.clock, m.delta, m.snapshot_from, m.needs_snapshot, m.growth);
}
void fields(auto& io, Is<Page> auto& m) {
  io(m.id, m.is_snapshot, m.is_last, m.from, m.next, m.delta, m.total, m.clock, m.horizon,
     m.records);
  rows_apart(io, m.records);
}
void fields(auto& io, Is<Repair> auto& m) { io(m.key); }
void fields(auto& io, Is<Copy> auto& m) {
  io(m.record, m.clock);
  rows_apart(io, {&m.record, 1});
}
void fields(auto& io, Is<Offer> auto& m) { io(m.key, m.rows.bytes, m.rows.digest); }
void fields(auto& io, Is<FetchRows> auto& m) {
  io(m.id, m.digest, m.wanted.from, m.wanted.end, m.wanted.growth, m.own);
}
void fields(auto& io, Is<Rows> auto& m) {
  io(m.id, m.outcome, m.page.rows, m.page.next, m.shared, m.except);
}

namespace {

std::size_t expected_bytes(const Message& message) {
  std::size_t bytes = 128;
  if (const auto* const changes = std::get_if<Changes>(&message))
    for (const Change& change : changes->changes) bytes += change.size();
  if (const auto* const page = std::get_if<Page>(&message))
    for (const Record& record : page->records) bytes += record.loaded_bytes();
  return bytes;
}

template <std::size_t kTag = 0>
void decode_tagged(Decoder& in, std::size_t tag, Message& message) {
  if constexpr (kTag == std::variant_size_v<Message>) in.fail();
  else if (tag == kTag) in(message.emplace<kTag>());
  else decode_tagged<kTag + 1>(in, tag, message);
}

}  // namespace

std::string encode(const Message& message) {
  Encoder out(expected_bytes(message));
  std::visit([&](const auto& body) { out(message.index(), body); }, message);
  return out.seal();
}

Result<Message> decode_message(std::string_view bytes) {
  Decoder in = Decoder::unseal(bytes);
  std::size_t tag = 0;
  in(tag);
  Message message;
  decode_tagged(in, tag, message);
  if (in.is_done()) return message;
  return Error{"expected a message of the store with right checksums, got " +
               std::to_string(bytes.size()) + " other bytes"};
}

}  // namespace supervisorring::store
