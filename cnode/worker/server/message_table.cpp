#include "worker/server/message_table.h"

#include <algorithm>
#include <unordered_set>
#include <vector>

#include "supervisorring/external_format.h"

namespace supervisorring {
namespace {

// With the replies, all kinds together stay below what the store takes for one state.
constexpr std::size_t kMaxBacklogBytes = 4U << 20, kMaxReceiptBytes = 12U << 20;
// No target gets more of this than it leaves free, so one that is dead takes at most half.
constexpr std::size_t kMaxOutboxBytes = 2 * kMaxBacklogBytes;
// One answer to the dispatcher has at most so many queues, and so many rows of each.
constexpr std::size_t kListedQueues = 128, kListedRows = 256;

}  // namespace

MessageTable::MessageTable(Term origin, std::span<const store::SideRow> side_rows)
    : origin_(std::move(origin)) {
  for (const store::SideRow& side_row : side_rows) {
    if (!kind_of_row(side_row.name)) continue;
    const MessageRow row = MessageRow::decode(side_row);
    replace(row.number, Entry{row, side_row.bytes.size()});
    next_ = std::max(next_, row.number + 1);
  }
}

bool MessageTable::has_any(std::span<const store::SideRow> side_rows) {
  return std::ranges::any_of(side_rows, [](const store::SideRow& side_row) {
    return kind_of_row(side_row.name).has_value();
  });
}

std::vector<store::SideRow> MessageTable::side_rows() const {
  std::vector<store::SideRow> encoded;
  encoded.reserve(rows_.size());
  for (const auto& [number, entry] : rows_) encoded.push_back(entry.row.encode());
  return encoded;
}

bool MessageTable::has_dead_letters() const {
  const auto found = bytes_.find(RowKind::dead);
  return found != bytes_.end() && found->second > 0;
}

// ---- for handlers ----------------------------------------------------------------------------

Term MessageTable::tell(const Term& target, const Term& message, WallMs now,
                        const RetryPolicy& retry) {
  return tuple(atom("append"), tuple(atom("message"), target), to_term(now),
               MessageBody{binary(external_form(message)), 0, 0, {retry}}.term());
}

Term MessageTable::schedule(const Term& name, const Term& message, WallMs at, std::int64_t every_ms,
                            const RowNotes& notes) {
  return tuple(
      atom("set"), tuple(atom("timer"), name), to_term(at),
      TimerBody{atom("info"), binary(external_form(message)), at, every_ms, 0, notes}.term());
}

Term MessageTable::cancel(const Term& name) {
  return tuple(atom("clear"), tuple(atom("timer"), name));
}

// A timer that its own handler has replaced or cancelled is not brought back by postpone().
bool MessageTable::post(const Term& operation) {
  if (!apply(operation, Limit::always)) return false;
  if (before_job_)
    std::erase_if(*before_job_, [&](const auto& each) {
      return each.second && each.second->row.queue.term() == operation[1];
    });
  return true;
}

bool MessageTable::postpone() {
  if (!before_job_) return false;
  for (auto& [number, old] : std::exchange(*before_job_, {})) stage(number, std::move(old));
  return true;
}

void MessageTable::ensure(const Term& operation) {
  const MessageRow* const old = operation[0].is_atom("set") ? head_of(operation[1]) : nullptr;
  if (old == nullptr) return void(apply(operation, Limit::never));
  const auto wanted = TimerBody::from(operation[3]);
  auto timer = TimerBody::from(old->body);
  if (timer.every_ms != wanted.every_ms) return void(apply(operation, Limit::never));
  if (timer.bytes == wanted.bytes && timer.notes.retry == wanted.notes.retry) return;
  timer.bytes = wanted.bytes;
  timer.notes.retry = wanted.notes.retry;
  apply(old->update(old->due, timer.term()), Limit::never);
}

void MessageTable::drop_own() { erase_kinds({RowKind::timer, RowKind::dead}); }

void MessageTable::erase_kinds(std::initializer_list<RowKind> kinds) {
  for (auto next = rows_.begin(); next != rows_.end();) {
    const MessageRow& row = (next++)->second.row;
    if (std::ranges::count(kinds, row.queue.kind()) > 0) stage(row.number, std::nullopt);
  }
}

// ---- for the dispatcher -------------------------------------------------------------------------

MessageTable::Served MessageTable::serve(const Term& request, WallMs now) {
  if (request.is_tuple(2)) return {due_queues(request[1], now)};
  const Term& guard = request[1];
  if (guard.is_tagged("next", 5)) {
    const MessageRow* const receipt = head_of(guard[1]);
    const std::int64_t seen = receipt != nullptr ? ReceiptBody::from(receipt->body).counter : 0;
    const std::int64_t counter = guard[3].to_int64();
    if (seen < guard[2].to_int64()) return {atom("early")};
    const Term body = ReceiptBody{std::max(seen, counter)}.term();
    if (!apply(tuple(atom("set"), guard[1], guard[4], body), Limit::for_new_rows))
      return {atom("full")};
    if (counter <= seen) return {atom("done"), true};
  } else if (!holds(guard)) {
    return {atom("stale")};
  }
  for (const Term& operation : request[2].elements())
    if (!apply(operation, Limit::for_new_rows)) {
      roll_back();
      return {atom("full")};
    }
  if (guard.is_atom("delivered")) return {atom("done")};
  if (request[3].is_tuple()) before_job_ = undo_;
  return {atom("done"), true, request[3]};
}

bool MessageTable::holds(const Term& guard) const {
  const auto has = [this](const Term& each) { return find(each[1], each[2]) != nullptr; };
  if (guard.is_list()) return std::ranges::all_of(guard.elements(), has);
  return guard.is_atom("always") || guard.is_atom("delivered") || has(guard);
}

Term MessageTable::due_queues(const Term& busy, WallMs now) const {
  const std::unordered_set<Term> skipped(busy.elements().begin(), busy.elements().end());
  std::vector<Term> listed;
  for (const auto& [due, head] : heads_) {
    const Term& queue = rows_.at(head).row.queue.term();
    if (skipped.contains(queue)) continue;
    if (due > now || listed.size() == kListedQueues)
      return tuple(Term::list(std::move(listed)), to_term(due));
    const auto& numbers = queues_.at(queue).numbers;
    std::vector<Term> rows;
    for (const std::int64_t number : numbers) {
      if (rows.size() == kListedRows) break;
      rows.push_back(rows_.at(number).row.listed());
    }
    listed.push_back(
        tuple(queue, Term::unsigned_integer(numbers.size()), Term::list(std::move(rows))));
  }
  return tuple(Term::list(std::move(listed)), atom("none"));
}

// ---- changes ---------------------------------------------------------------------------------

const MessageRow* MessageTable::find(const Term& number, const Term& id) const {
  const auto found = rows_.find(number.to_int64());
  if (found == rows_.end()) return nullptr;
  const MessageRow& row = found->second.row;
  return row.id == RowId::from(id) ? &row : nullptr;
}

const MessageRow* MessageTable::head_of(const Term& queue) const {
  const auto found = queues_.find(queue);
  return found == queues_.end() ? nullptr : &rows_.at(*found->second.numbers.begin()).row;
}

bool MessageTable::apply(const Term& operation, Limit limit) {
  if (operation.is_tagged("append", 4) || operation.is_tagged("set", 4)) {
    const MessageRow* const old = operation[0].is_atom("set") ? head_of(operation[1]) : nullptr;
    const std::int64_t counter = next_++;
    return put({RowQueue(operation[1]), old != nullptr ? old->number : counter,
                RowId{origin_, counter}, WallMs{operation[2].to_int64()}, operation[3]},
               limit);
  }
  if (operation.is_atom("purge")) {
    erase_kinds({RowKind::timer, RowKind::message, RowKind::dead});
  } else if (operation.is_tagged("clear", 2)) {
    while (const MessageRow* const head = head_of(operation[1])) stage(head->number, std::nullopt);
  } else if (const MessageRow* const row = find(operation[1], operation[2])) {
    if (!operation.is_tagged("erase", 3))
      return put({row->queue, row->number, row->id, WallMs{operation[3].to_int64()}, operation[4]},
                 limit);
    stage(row->number, std::nullopt);
  }
  return true;
}

std::size_t MessageTable::bytes_in(RowKind kind) const {
  const auto used = bytes_.find(kind);
  return used == bytes_.end() ? 0 : used->second;
}

std::size_t MessageTable::bytes_in(const Term& queue) const {
  const auto found = queues_.find(queue);
  return found == queues_.end() ? 0 : found->second.bytes;
}

bool MessageTable::has_room(const RowQueue& queue, std::size_t added, std::size_t removed) const {
  const RowKind kind = queue.kind();
  const std::size_t total = bytes_in(kind) + added - removed;
  if (kind != RowKind::message)
    return total <= (kind == RowKind::receipt ? kMaxReceiptBytes : kMaxBacklogBytes);
  return total + bytes_in(queue.term()) + added - removed <= kMaxOutboxBytes;
}

server::Fullness MessageTable::fullness() const {
  const std::size_t outbox = bytes_in(RowKind::message) + bytes_in(longest_outbox_);
  return server::Fullness{"messages", 100 * outbox / kMaxOutboxBytes}
      .or_fuller({"timers", 100 * bytes_in(RowKind::timer) / kMaxBacklogBytes})
      .or_fuller({"dead_letters", 100 * bytes_in(RowKind::dead) / kMaxBacklogBytes})
      .or_fuller({"senders", 100 * bytes_in(RowKind::receipt) / kMaxReceiptBytes});
}

bool MessageTable::put(const MessageRow& row, Limit limit) {
  check_row(row);
  const std::size_t bytes = row.encode().bytes.size();
  const auto old = rows_.find(row.number);
  const bool is_new = old == rows_.end();
  if ((limit == Limit::always || (is_new && limit == Limit::for_new_rows)) &&
      !has_room(row.queue, bytes, is_new ? 0 : old->second.bytes))
    return false;
  stage(row.number, Entry{row, bytes});
  return true;
}

void MessageTable::stage(std::int64_t number, std::optional<Entry> entry) {
  undo_.try_emplace(number, replace(number, std::move(entry)));
}

// Returns what the number had before.
std::optional<MessageTable::Entry> MessageTable::replace(std::int64_t number,
                                                         std::optional<Entry> entry) {
  const auto in_queue = [this](const RowQueue& of_row, const auto& change) {
    const RowKind kind = of_row.kind();
    const Term& queue = of_row.term();
    if (const MessageRow* const head = head_of(queue))
      heads_.erase({turn_of(kind, head->due), head->number});
    change(queues_[queue]);
    if (queues_[queue].numbers.empty()) queues_.erase(queue);
    if (const MessageRow* const head = head_of(queue))
      heads_.emplace(turn_of(kind, head->due), head->number);
  };
  std::optional<Entry> old;
  if (const auto found = rows_.find(number); found != rows_.end()) {
    old = found->second;
    in_queue(old->row.queue, [&](Queue& queue) {
      queue.numbers.erase(number);
      queue.bytes -= old->bytes;
    });
    bytes_[old->row.queue.kind()] -= old->bytes;
    rows_.erase(found);
  }
  if (entry) {
    const Entry& added = rows_.emplace(number, *std::move(entry)).first->second;
    in_queue(added.row.queue, [&](Queue& queue) {
      queue.numbers.insert(number);
      queue.bytes += added.bytes;
    });
    const RowKind kind = added.row.queue.kind();
    bytes_[kind] += added.bytes;
    if (kind == RowKind::message && bytes_in(added.row.queue.term()) > bytes_in(longest_outbox_))
      longest_outbox_ = added.row.queue.term();
  }
  return old;
}

store::SideRowEdits MessageTable::commit() {
  before_job_.reset();
  store::SideRowEdits edits;
  for (const auto& [number, old] : std::exchange(undo_, {})) {
    if (const auto found = rows_.find(number); found != rows_.end())
      edits.put.push_back(found->second.row.encode());
    else if (old) edits.erase.push_back(old->row.name());
  }
  return edits;
}

void MessageTable::roll_back() {
  before_job_.reset();
  for (auto& [number, old] : std::exchange(undo_, {})) replace(number, std::move(old));
}

}  // namespace supervisorring
