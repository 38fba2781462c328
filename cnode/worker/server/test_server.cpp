#include "worker/server/test_server.h"

#include <algorithm>
#include <iterator>
#include <stdexcept>
#include <utility>

#include "supervisorring/external_format.h"
#include "worker/rows/row_format.h"

namespace supervisorring {
namespace {

// Nobody waits for the reply, so the ledger need not admit the call.
void ask_as_dispatcher(ChildStrand& strand, const MessageRow& row, const TableOperation& operation,
                       const std::optional<TableJob>& job = {}) {
  const Term request = TableChange{table::has(row), {operation}, job}.term();
  const Term id = row.id.term();
  const Term meta = RowNotes::in(row.body).meta;
  const Term call = ServerCall{.request = request, .id = ServerCall::Id{id}, .meta = meta}.term();
  strand.push(child_event::Message{tuple(atom("$gen_call"), tuple(atom("dispatcher"), id), call)});
}

}  // namespace

void MemoryRows::write(const store::SideRowEdits& edits) {
  for (const std::string& name : edits.erase) {
    if (name == row_format::kAllRows) rows_.clear();
    else rows_.erase(name);
  }
  for (const store::SideRow& row : edits.put)
    if (row.name.starts_with(row_format::kAllRows))
      rows_.insert_or_assign(row.name, binary(row.bytes));
}

Term MemoryRows::read(const RowsQuery& query) const {
  const RowChanges selected = query.select(rows_);
  const std::size_t count = std::min(selected.size(), query.count);
  const std::size_t skipped = query.kind == RowsQuery::Kind::last ? selected.size() - count : 0;

  std::vector<store::SideRow> side_rows;
  auto row = std::next(selected.begin(), static_cast<std::ptrdiff_t>(skipped));
  for (; side_rows.size() < count; ++row)
    side_rows.push_back({row->first, store::DueTime::never, Bytes(row->second.bytes())});
  return side_rows_term(side_rows);
}

std::optional<Term> TestServer::restore(const AsServer& options) {
  saved_ = options.saved;
  if (!saved_ && !options.rows.empty())
    throw std::invalid_argument("AsServer: a server with rows needs a saved state");
  if (!saved_) return {};

  std::size_t row_bytes = 0;
  RowChanges rows;
  for (const SavedRow& row : options.rows) {
    const Result<std::string> name = row_format::name_of({atom(row.collection), row.key});
    if (!name) throw std::invalid_argument("AsServer: " + name.error());
    rows[*name] = binary(row_format::encode({integer(options.version), row.value}));
  }
  for (const auto& [name, bytes] : rows) row_bytes += size_of_row(name, bytes);
  own_rows_ = MemoryRows(std::move(rows));
  ledger_.change_own_rows({}, row_bytes);
  return ServerRecord(integer(options.version), *saved_, {.own_row_bytes = row_bytes}).term();
}

Term TestServer::hand_off(const server_report::Contents& frozen) const {
  return ledger_.record(frozen.version, frozen.state, frozen.message_rows);
}

void TestServer::deliver(ChildStrand& strand, const Term& message) {
  if (message.is_tagged("$gen_call", 3))
    ledger_.admit(message[1], ServerCall::from(message[2]), wall_time(strand));
  if (!message.is_tagged("EXIT", 3) || traps_exits_) strand.push(child_event::Message{message});
  else if (!message[2].is_atom("normal")) strand.push_urgent(child_event::Crash{message[2]});
}

bool TestServer::perform(ChildStrand& strand, const ChildAction& action) {
  const auto* const send = std::get_if<child_action::Send>(&action);
  const auto* const cast = std::get_if<child_action::Cast>(&action);
  if (const auto* report = std::get_if<child_action::ServerReport>(&action))
    apply_report(strand, *report);
  else if (const auto* read = std::get_if<child_action::ReadRows>(&action))
    read_rows(strand, *read);
  else if (const auto* trap = std::get_if<child_action::TrapExits>(&action))
    traps_exits_ = trap->traps;
  else if (send != nullptr && send->to == strand.pid()) deliver(strand, send->message);
  else if (cast != nullptr && cast->to == strand.pid())
    deliver(strand, tuple(atom("$gen_cast"), cast->message));
  else return false;
  return true;
}

void TestServer::apply_report(ChildStrand& strand, const child_action::ServerReport& report) {
  for (const ServerEvent& event : report.events) ledger_.apply(event);
  if (const auto write = ledger_.take_write(wall_time(strand))) store(strand, *write);
  if (const std::uint64_t count = ledger_.take_due_effects(); count > 0)
    strand.push_urgent(child_event::EffectsDue{count});
  if (report.request != RequestId::none) strand.push(child_event::Succeeded{report.request});
  for (const ServerEvent& event : report.events) {
    if (const auto* const stop = std::get_if<server_report::StopAsked>(&event))
      strand.push_urgent(child_event::Abort{stop->reason});
    const auto* const answer = std::get_if<server_report::Answered>(&event);
    if (answer != nullptr && answer->from[0].is_atom("dispatcher") &&
        answer->result[1].is_tagged("postponed", 2))
      postpone(strand, answer->from[1], answer->result[1][1].to_int64());
  }
}

void TestServer::read_rows(ChildStrand& strand, const child_action::ReadRows& asked) const {
  ledger_.show_unsaved(*asked.read);
  while (const auto query = asked.read->next_query())
    asked.read->take(*query, own_rows_.read(*query));
  strand.push(child_event::Succeeded{asked.request, asked.read->result()});
}

std::vector<SavedRow> TestServer::saved_rows() const {
  std::vector<SavedRow> rows;
  for (const auto& [name, bytes] : own_rows_.all()) {
    const row_format::RowKey key = row_format::key_in(name).value();
    rows.push_back({std::string(key.collection.atom_name()), key.key,
                    row_format::decode(bytes.bytes()).value().value});
  }
  return rows;
}

void TestServer::postpone(ChildStrand& strand, const Term& row_id, std::int64_t delay_ms) {
  const WallMs due{static_cast<std::int64_t>(wall_time(strand)) +
                   std::max<std::int64_t>(delay_ms, 1)};
  for (const Rows* const rows : {&timers_, &fired_})
    for (const auto& [name, row] : *rows)
      if (row.id.term() == row_id)
        ask_as_dispatcher(strand, row, table::update(row, due, row.body));
}

void TestServer::store(ChildStrand& strand, const ServerLedger::Write& write) {
  saved_.reset();
  // This store returns no head, so it gets no splice.
  const Term& record = *write.whole_bytes();
  if (!ledger_.is_deleted())
    saved_ = ServerRecord::from(decode_whole(record.bytes()).value())->state();
  own_rows_.write(write.edits);
  for (const std::string& name : write.edits.erase) {
    timers_.erase(name);
    fired_.erase(name);
  }
  for (const store::SideRow& side_row : write.edits.put) {
    const std::string& name = side_row.name;
    if (kind_of_row(name) == RowKind::timer) {
      fired_.erase(name);
      timers_.insert_or_assign(name, MessageRow::decode(side_row));
    } else if (kind_of_row(name) == RowKind::message) {
      const MessageRow row = MessageRow::decode(side_row);
      told_.push_back(
          {row.queue.target(), decode_whole(MessageBody::from(row.body).bytes.bytes()).value()});
      ask_as_dispatcher(strand, row, table::erase(row));
    }
  }
  ledger_.written(StoreResult::ok());
}

TestServer::Rows::const_iterator TestServer::first_timer() const {
  return std::ranges::min_element(timers_, {}, [](const auto& each) { return each.second.due; });
}

std::optional<WallMs> TestServer::next_timer() const {
  return timers_.empty() ? std::nullopt : std::optional(first_timer()->second.due);
}

void TestServer::fire_next_timer(ChildStrand& strand, WallMs now) {
  const MessageRow& row = fired_.insert(timers_.extract(first_timer())).position->second;
  TimerBody body = TimerBody::from(row.body);
  body.at = WallMs{static_cast<std::int64_t>(now) + body.every_ms};
  const table::RunHandler job{body.callback, body.bytes};
  if (body.every_ms > 0)
    ask_as_dispatcher(strand, row, table::update(row, body.at, body.term()), job);
  else ask_as_dispatcher(strand, row, table::erase(row), job);
}

std::vector<ServerLedger::Reply> TestServer::take_replies() {
  std::vector<ServerLedger::Reply> replies = ledger_.take_replies();
  std::erase_if(replies, [](const auto& reply) { return reply.from[0].is_atom("dispatcher"); });
  return replies;
}

}  // namespace supervisorring
