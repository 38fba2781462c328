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

// ---- for handlers ----------------------------------------------------------------------------

table::Append MessageTable::tell(const Term& target, const Term& message, WallMs now,
                                 const RowNotes& notes) {
  return {RowQueue::to_target(target), now,
          MessageBody{binary(external_form(message)), 0, 0, notes}.term()};
}

table::Set MessageTable::schedule(const Term& name, const Term& message, WallMs at,
                                  std::int64_t every_ms, const RowNotes& notes) {
  return {RowQueue::of_timer(name), at,
          TimerBody{atom("info"), binary(external_form(message)), at, every_ms, 0, notes}.term()};
}

table::Clear MessageTable::cancel(const Term& name) { return {RowQueue::of_timer(name)}; }

// A timer that its own handler has replaced or cancelled is not brought back by postpone().
bool MessageTable::post(const TablePost& operation) {
  if (!apply(operation, Limit::always)) return false;
  if (!before_job_) return true;

  const RowQueue queue = std::visit([](const auto& each) { return each.queue; }, operation);
  std::erase_if(*before_job_,
                [&](const auto& each) { return each.second && each.second->row.queue == queue; });
  return true;
}

bool MessageTable::postpone() {
  if (!before_job_) return false;
  for (auto& [number, old] : std::exchange(*before_job_, {})) stage(number, std::move(old));
  return true;
}

void MessageTable::ensure(const TablePost& operation) {
  const auto* const set = std::get_if<table::Set>(&operation);
  const MessageRow* const old = set != nullptr ? head_of(set->queue.term()) : nullptr;
  if (old == nullptr ||
      TimerBody::from(old->body).every_ms != TimerBody::from(set->body).every_ms) {
    apply(operation, Limit::never);
    return;
  }

  const auto wanted = TimerBody::from(set->body);
  auto timer = TimerBody::from(old->body);
  const Term meta = wanted.notes.meta.is_nil() ? timer.notes.meta : wanted.notes.meta;
  if (timer.bytes == wanted.bytes && timer.notes.retry == wanted.notes.retry &&
      timer.notes.meta == meta)
    return;

  timer.notes.meta = meta;
  timer.bytes = wanted.bytes;
  timer.notes.retry = wanted.notes.retry;
  apply(table::update(*old, old->due, timer.term()), Limit::never);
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
  if (TableQuery::is_one(request)) return {due_queues(TableQuery::from(request), now).term()};
  return serve(TableChange::from(request));
}

MessageTable::Served MessageTable::serve(const TableChange& change) {
  const auto early_answer =
      std::visit([this](const auto& each) { return this->check(each); }, change.guard);
  if (early_answer) return *early_answer;

  for (const TableOperation& operation : change.operations)
    if (!apply(operation, Limit::for_new_rows)) {
      roll_back();
      return {atom("full")};
    }

  if (std::holds_alternative<table::Delivered>(change.guard)) return {atom("done")};
  if (change.job && std::holds_alternative<table::RunHandler>(*change.job)) before_job_ = undo_;
  return {atom("done"), true, change.job};
}

std::optional<MessageTable::Served> MessageTable::check(const table::Has& guard) const {
  if (find(guard.row) == nullptr) return Served{atom("stale")};
  return std::nullopt;
}

std::optional<MessageTable::Served> MessageTable::check(const table::HasAll& guard) const {
  for (const table::RowRef& row : guard.rows)
    if (find(row) == nullptr) return Served{atom("stale")};
  return std::nullopt;
}

std::optional<MessageTable::Served> MessageTable::check(const table::Next& guard) {
  const MessageRow* const receipt = head_of(guard.receipt.term());
  const std::int64_t seen = receipt != nullptr ? ReceiptBody::from(receipt->body).counter : 0;
  if (seen < guard.previous) return Served{atom("early")};

  // A repeat renews the receipt too, since its sender still has the message.
  const table::Set renewal{guard.receipt, guard.due,
                           ReceiptBody{std::max(seen, guard.counter)}.term()};
  if (!apply(renewal, Limit::for_new_rows)) return Served{atom("full")};
  if (guard.counter <= seen) return Served{atom("done"), true};
  return std::nullopt;
}

TableListing MessageTable::due_queues(const TableQuery& query, WallMs now) const {
  const std::unordered_set<Term> skipped(query.busy.begin(), query.busy.end());
  TableListing listing;
  Heads chosen;
  for (const Heads* const heads : {&timer_heads_, &other_heads_}) {
    const std::size_t most = chosen.size() + kListedQueues;
    for (const auto& [due, head] : *heads) {
      if (skipped.contains(rows_.at(head).row.queue.term())) continue;
      if (due > now || chosen.size() == most) {
        listing.next_due = std::min(listing.next_due.value_or(due), due);
        break;
      }
      chosen.emplace(due, head);
    }
  }

  for (const auto& [due, head] : chosen) {
    const auto& numbers = queues_.at(rows_.at(head).row.queue.term()).numbers;
    DueQueue& queue = listing.queues.emplace_back(DueQueue{{}, numbers.size()});
    for (const std::int64_t number : numbers) {
      if (queue.rows.size() == kListedRows) break;
      queue.rows.push_back(rows_.at(number).row);
    }
  }
  return listing;
}

// ---- changes ---------------------------------------------------------------------------------

const MessageRow* MessageTable::find(const table::RowRef& wanted) const {
  const auto found = rows_.find(wanted.number);
  if (found == rows_.end()) return nullptr;
  const MessageRow& row = found->second.row;
  return row.id == wanted.id ? &row : nullptr;
}

const MessageRow* MessageTable::head_of(const Term& queue) const {
  const auto found = queues_.find(queue);
  return found == queues_.end() ? nullptr : &rows_.at(*found->second.numbers.begin()).row;
}

bool MessageTable::apply(const table::Append& append, Limit limit) {
  const RowId id{origin_, next_++};
  return put({append.queue, id.counter, id, append.due, append.body}, limit);
}

bool MessageTable::apply(const table::Set& set, Limit limit) {
  const MessageRow* const old = head_of(set.queue.term());
  const RowId id{origin_, next_++};
  return put({set.queue, old != nullptr ? old->number : id.counter, id, set.due, set.body}, limit);
}

bool MessageTable::apply(const table::Clear& clear, Limit) {
  while (const MessageRow* const head = head_of(clear.queue.term()))
    stage(head->number, std::nullopt);
  return true;
}

bool MessageTable::apply(table::Purge, Limit) {
  erase_kinds({RowKind::timer, RowKind::message, RowKind::dead});
  return true;
}

bool MessageTable::apply(const table::Erase& erase, Limit) {
  if (find(erase.row) != nullptr) stage(erase.row.number, std::nullopt);
  return true;
}

bool MessageTable::apply(const table::Update& update, Limit limit) {
  const MessageRow* const row = find(update.row);
  return row == nullptr || put({row->queue, row->number, row->id, update.due, update.body}, limit);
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
    Heads& heads = kind == RowKind::timer ? timer_heads_ : other_heads_;
    if (const MessageRow* const head = head_of(queue))
      heads.erase({turn_of(kind, head->due), head->number});
    change(queues_[queue]);
    if (queues_[queue].numbers.empty()) queues_.erase(queue);
    if (const MessageRow* const head = head_of(queue))
      heads.emplace(turn_of(kind, head->due), head->number);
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
