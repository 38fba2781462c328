#include "storage/sqlite/journal.h"

#include <string_view>
#include <utility>
#include <vector>

#include "storage/embedded/codec.h"

namespace supervisorring {

namespace store {

void fields(auto& io, Is<Row> auto& row) { io(row.key, row.position, row.head, row.body); }
void fields(auto& io, Is<StoredSideRow> auto& row) {
  io(row.id.key, row.id.branch, row.id.name, row.due, row.sealed);
}

}  // namespace store

namespace {

// A page also has SQLite's headers, and a slot also has its flag, its length and its checksum.
constexpr std::size_t kPageOverhead = 64, kSlotPrefix = 4;

// The header has kilobytes, of which a transaction changes a few counters.
struct HeaderPatch {
  static constexpr std::size_t kBytes = 16;
  std::size_t offset = 0;
  std::string bytes;
};
void fields(auto& io, store::Is<HeaderPatch> auto& patch) { io(patch.offset, patch.bytes); }

std::vector<HeaderPatch> patches_between(std::string_view old, std::string_view header) {
  std::vector<HeaderPatch> patches;
  for (std::size_t at = 0; at < header.size(); at += HeaderPatch::kBytes) {
    const std::string_view bytes = header.substr(at, HeaderPatch::kBytes);
    if (at >= old.size() || old.substr(at, bytes.size()) != bytes)
      patches.push_back({at, std::string(bytes)});
  }
  return patches;
}

}  // namespace

Journal::Journal(sqlite::Connection& file)
    : file_(file), slot_bytes_(sqlite::number_of(file, "PRAGMA page_size") - kPageOverhead) {}

Journal::End Journal::replay(std::string header,
                             const SharedFunction<void(store::Transaction)>& visit) {
  constexpr const char* kDamaged = "its journal is damaged";
  End end{std::move(header)};
  std::string stream;
  for (;; ++end.slot) {
    sqlite::Query row(file_, "SELECT sealed FROM journal WHERE slot = ?", end.slot);
    const std::string sealed = row.next() ? row.bytes(0) : "";
    store::Decoder in = store::Decoder::unseal(sealed, store::Checksum{end.slot});
    bool continues = false;
    in(continues, end.bytes);
    in.skip_padding();
    if (!in.is_done()) file_.fail_as_corrupt(kDamaged);
    stream += end.bytes;
    if (!continues) break;
  }
  for (store::Decoder in(stream); !in.is_done();) {
    store::Transaction transaction;
    std::vector<HeaderPatch> patches;
    std::size_t header_size = 0;  // It stays zero after an error.
    in(transaction.rows, transaction.side_rows, patches, header_size);
    for (const auto& [offset, bytes] : patches) {
      if (offset > end.header.size()) file_.fail_as_corrupt(kDamaged);
      end.header.replace(offset, bytes.size(), bytes);
    }
    if (header_size == 0 || header_size > end.header.size()) file_.fail_as_corrupt(kDamaged);
    for (const store::Row& row : transaction.rows)
      if (!row.body) file_.fail_as_corrupt(kDamaged);
    end.header.resize(header_size);
    transaction.header = end.header;
    visit(std::move(transaction));
  }
  return end;
}

Journal::End Journal::append(const End& end, const store::Transaction& transaction) {
  store::Encoder out(slot_bytes_);
  out(transaction.rows, transaction.side_rows, patches_between(end.header, transaction.header),
      transaction.header.size());
  End next{transaction.header, end.slot, end.bytes + out.take()};
  std::size_t at = 0;
  for (; next.bytes.size() - at > slot_bytes_; at += slot_bytes_)
    write_slot(next.slot++, next.bytes.substr(at, slot_bytes_), Continues::yes);
  write_slot(next.slot, next.bytes.erase(0, at), Continues::no);
  return next;
}

void Journal::drop_unused_slots() {
  sqlite::Query(file_, "DELETE FROM journal WHERE slot > 0").next();
}

void Journal::write_slot(std::size_t slot, const std::string& bytes, Continues continues) {
  store::Encoder out(slot_bytes_ + kPageOverhead);
  out(continues, bytes);
  out.pad(kSlotPrefix + slot_bytes_);
  const std::string sealed = out.seal(store::Checksum{slot});
  sqlite::Query(file_, "UPDATE journal SET sealed = ? WHERE slot = ?", sealed, slot).next();
  if (sqlite3_changes(file_.get()) == 0)
    sqlite::Query(file_, "INSERT INTO journal VALUES (?, ?)", slot, sealed).next();
}

void JournalIndex::add(store::Transaction transaction) {
  const auto held = lock();
  auto& [header, rows, by_position, side_rows, due] = content_;
  header = std::move(transaction.header);
  for (store::Row& row : transaction.rows) {
    store::Row& latest = rows[row.key];
    by_position.erase(latest.position);
    latest = std::move(row);
    by_position.emplace_hint(by_position.end(), latest.position, &latest);
  }
  for (store::StoredSideRow& row : transaction.side_rows) {
    store::StoredSideRow& latest = side_rows[row.id];
    if (latest.due != store::DueTime::never) due.extract({latest.due, row.id.key, row.id.name});
    if (row.due != store::DueTime::never) due.insert({row.due, row.id.key, row.id.name});
    latest = std::move(row);
  }
}

void JournalIndex::clear() {
  Content old;  // It is freed without the mutex.
  const auto held = lock();
  std::swap(old, content_);
}

}  // namespace supervisorring
