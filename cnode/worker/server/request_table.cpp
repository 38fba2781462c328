#include "worker/server/request_table.h"

#include <algorithm>

#include "supervisorring/external_format.h"
#include "worker/server/message_rows.h"

namespace supervisorring {
namespace {

// Every write repeats the inline entries. Those of idempotency keys and inner calls last, so few
// are tolerated. The bytes leave room for those of some hundred concurrent callers.
constexpr std::ptrdiff_t kMaxLastingInline = 8;
constexpr std::size_t kMaxInlineBytes = 64U << 10;
// It is half of what the store takes for one state.
constexpr std::size_t kMaxReplyRowBytes = 32U << 20;
// A write erases at most so many more rows than it can add.
constexpr std::size_t kPrunedRows = 64;
// A failure's reason can be large, and most are acknowledged at once.
constexpr std::size_t kMaxFailures = 16;
// A later horizon would refuse even the dispatcher's requests.
constexpr Duration kMostHorizonAhead = 2 * server::kClockSkew;

// An entry in a side row of its own.
struct ReplyRow {
  Term key;
  RequestEntry entry;
  std::uint64_t number = 0;

  static bool is_one(const store::SideRow& row) { return row.name.starts_with('r'); }
  static std::string name_of(std::uint64_t number) { return numbered_row('r', number); }

  // Returns nullopt if its bytes are no term, and throws BadTerm if they are another one.
  static std::optional<ReplyRow> decode(const store::SideRow& row) {
    const Result<Term> content = decode_whole(row.bytes);
    if (!content) return std::nullopt;
    return ReplyRow{(*content)[0], RequestEntry::from((*content)[1]), number_of_row(row.name)};
  }
  // A reply needs nobody to wake up for it, so its row has no due time.
  store::SideRow encode() const {
    return {name_of(number), store::DueTime::never, external_form(tuple(key, entry.term()))};
  }
};

// An idempotency key may be, and with it the keys of its inner calls.
bool may_be_reused(const Term& key) {
  const Term* outermost = &key;
  while (server::is_inner(*outermost)) outermost = &server::outer_key(*outermost);
  return !outermost->is_reference();
}

}  // namespace

RequestTable::RequestTable(const SavedRequests& saved, std::span<const store::SideRow> side_rows)
    : is_deleted_(saved.is_deleted), horizon_(saved.horizon) {
  for (const store::SideRow& row : side_rows) {
    if (!ReplyRow::is_one(row)) continue;
    const auto reply = ReplyRow::decode(row);
    if (!reply) throw BadTerm("a saved reply cannot be read");
    forget(reply->key);
    add_row(reply->key, {reply->entry, reply->number, row.bytes.size()});
  }

  for (const auto& [key, entry] : saved.entries) add(key, entry.until, entry.result);
  set_own_row_bytes(saved.own_row_bytes);
}

std::pair<Admission, Term> RequestTable::check(const Term& key, WallMs expires, WallMs now) {
  const Entry* known = nullptr;
  if (const auto entry = inline_.find(key); entry != inline_.end()) known = &entry->second;
  else if (const auto row = rows_.find(key); row != rows_.end()) known = &row->second.entry;
  // A key is used again only by a request that its entry does not cover.
  if (known != nullptr &&
      (!may_be_reused(key) || known->until + doubt_ > now || expires <= known->until))
    return {Admission::retry, known->result};
  if (expires <= std::max(now, horizon_at(now)))
    return {Admission::refusal, server::failed(atom("expired"))};
  if (const auto found = std::ranges::find(failures_, key, &Failure::key); found != failures_.end())
    return {Admission::retry, found->result};
  if (!key.is_reference() && is_full()) {
    prune(now);
    if (is_full()) return {Admission::refusal, server::failed(atom("too_many_requests"))};
  }
  return {Admission::fresh, Term()};
}

WallMs RequestTable::horizon_at(WallMs now) const {
  return horizon_ > now + kMostHorizonAhead ? now : horizon_;
}

const Term* RequestTable::find(const Term& key) const {
  if (const auto entry = inline_.find(key); entry != inline_.end()) return &entry->second.result;
  const auto row = rows_.find(key);
  return row == rows_.end() ? nullptr : &row->second.entry.result;
}

server::Fullness RequestTable::fullness() const {
  return {"replies", 100 * row_bytes_ / kMaxReplyRowBytes};
}

bool RequestTable::is_full() const { return row_bytes_ >= kMaxReplyRowBytes; }

WallMs RequestTable::last_expiry() const {
  WallMs last = by_expiry_.empty() ? WallMs{} : by_expiry_.rbegin()->first.first;
  for (const auto& [key, entry] : inline_) last = std::max(last, entry.until);
  return last + doubt_;
}

void RequestTable::add(const Term& key, WallMs until, const Term& result) {
  if (rows_.contains(key)) forget(key);
  inline_.insert_or_assign(key, Entry{until, result});
}

void RequestTable::add_failure(const Term& key, const Term& result) {
  if (failures_.size() == kMaxFailures) failures_.erase(failures_.begin());
  failures_.push_back({key, result});
}

bool RequestTable::has(const Term& key) const {
  return inline_.contains(key) || rows_.contains(key) ||
         std::ranges::find(failures_, key, &Failure::key) != failures_.end();
}

void RequestTable::add_row(const Term& key, Row row) {
  by_expiry_.emplace(std::pair(row.entry.until, row.number), key);
  row_bytes_ += row.bytes;
  next_row_ = std::max(next_row_, row.number + 1);
  rows_.emplace(key, std::move(row));
}

void RequestTable::forget(const Term& key) {
  if (inline_.erase(key) > 0) return;
  std::erase_if(failures_, [&key](const Failure& each) { return each.key == key; });
  const auto found = rows_.extract(key);
  if (found.empty()) return;
  const Row& row = found.mapped();
  row_bytes_ -= row.bytes;
  erased_.push_back(ReplyRow::name_of(row.number));
  by_expiry_.erase({row.entry.until, row.number});
}

void RequestTable::prune(WallMs now) {
  horizon_ = horizon_at(now);
  now = now + -doubt_;
  for (std::size_t left = kPrunedRows + inline_.size(); left > 0 && !by_expiry_.empty(); --left) {
    const auto [when, key] = *by_expiry_.begin();
    if (when.first > now) break;
    horizon_ = std::max(horizon_, when.first);
    forget(key);
  }
  std::erase_if(inline_, [&](const auto& each) {
    if (each.second.until <= now) horizon_ = std::max(horizon_, each.second.until);
    return each.second.until <= now;
  });
}

std::pair<Bytes, store::SideRowEdits> RequestTable::take_write(WallMs now, std::size_t room) {
  prune(now);
  Bytes bytes = saved().encode();
  const auto lasts = [](const auto& each) { return !each.first.is_reference(); };
  std::vector<store::SideRow> put;
  if (bytes.size() > std::min(room, kMaxInlineBytes) ||
      std::ranges::count_if(inline_, lasts) > kMaxLastingInline) {
    for (const auto& [key, entry] : std::exchange(inline_, {})) {
      put.push_back(ReplyRow{key, entry, next_row_}.encode());
      add_row(key, {entry, next_row_, put.back().bytes.size()});
    }
    SavedRequests marks = saved();
    if (marks.encode().size() > room) marks.defaults = {};
    bytes = marks.encode();
  }
  return {std::move(bytes), store::SideRowEdits{std::exchange(erased_, {}), std::move(put)}};
}

bool RequestTable::drop_largest(store::SideRowEdits& edits) {
  const auto size_of = [](const store::SideRow& row) {
    return ReplyRow::is_one(row) ? row.bytes.size() : 0;
  };
  std::size_t largest = 0;
  for (const store::SideRow& row : edits.put) largest = std::max(largest, size_of(row));
  // A smaller reply may have been saved inline before. Halving keeps the attempts few.
  const std::size_t most = std::max(kMaxInlineBytes, largest / 2);

  const Term lost = server::failed(atom("reply_lost"));
  bool has_dropped = false;
  for (store::SideRow& row : edits.put) {
    auto reply = size_of(row) > most ? ReplyRow::decode(row) : std::nullopt;
    if (!reply || reply->entry.result == lost) continue;
    has_dropped = true;
    reply->entry.result = lost;
    row = reply->encode();

    if (const auto known = rows_.find(reply->key); known != rows_.end()) {
      row_bytes_ -= known->second.bytes - size_of(row);
      known->second = {reply->entry, known->second.number, size_of(row)};
    }
  }
  return has_dropped;
}

SavedRequests RequestTable::saved() const {
  return {horizon_, {inline_.begin(), inline_.end()}, is_deleted_, own_row_bytes_, defaults_};
}

std::vector<store::SideRow> RequestTable::side_rows() const {
  std::vector<store::SideRow> rows;
  for (const auto& [key, row] : rows_)
    rows.push_back(ReplyRow{key, row.entry, row.number}.encode());
  return rows;
}

}  // namespace supervisorring
