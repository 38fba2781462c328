#include "worker/child/test_server.h"

#include <algorithm>
#include <utility>

#include "supervisorring/external_format.h"

namespace supervisorring {
namespace {

// Nobody waits for the reply, so the ledger need not admit the call.
void ask_as_dispatcher(ChildStrand& strand, const MessageRow& row, const Term& operation,
                       const Term& job) {
  const Term request = tuple(atom("$messages"), row.is_present(), list({operation}), job);
  const Term call = tuple(atom("$request"), row.id, integer(0), integer(0), atom("false"), request);
  strand.push({ChildEvent::Kind::message, 0, 0,
               tuple(atom("$gen_call"), tuple(atom("dispatcher"), row.id), call)});
}

}  // namespace

Term TestServer::restore(const AsServer& options) {
  saved_ = options.saved;
  if (!saved_) return {};
  const Term record = ledger_.record(integer(options.version), *saved_);
  ledger_.load(record);
  return tuple(record);
}

Term TestServer::hand_off(const Term& frozen) const {
  return tuple(ledger_.record(frozen[0][0], frozen[0][1], frozen[0][2]));
}

void TestServer::deliver(ChildStrand& strand, const Term& message) {
  if (message.is_tagged("$gen_call", 3)) ledger_.admit(message[1], message[2], wall_time(strand));
  if (!message.is_tagged("EXIT", 3) || traps_exits_)
    strand.push({ChildEvent::Kind::message, 0, 0, message});
  else if (!message[2].is_atom("normal"))
    strand.push_urgent({ChildEvent::Kind::crash, 0, 0, message[2]});
}

bool TestServer::perform(ChildStrand& strand, const ChildAction& action) {
  using Kind = ChildAction::Kind;
  if (action.kind == Kind::server_report) apply_report(strand, action);
  else if (action.kind == Kind::trap_exit) traps_exits_ = action.number != 0;
  else if (action.kind == Kind::send && action.to == strand.pid()) deliver(strand, action.term);
  else if (action.kind == Kind::cast && action.to == strand.pid())
    deliver(strand, tuple(atom("$gen_cast"), action.term));
  else return false;
  return true;
}

void TestServer::apply_report(ChildStrand& strand, const ChildAction& report) {
  using Event = ChildEvent::Kind;
  for (const Term& event : report.term.elements()) ledger_.apply(event);
  if (const auto write = ledger_.take_write(wall_time(strand))) store(strand, *write);
  if (const std::uint64_t count = ledger_.take_due_effects(); count > 0)
    strand.push_urgent({Event::saved, 0, count, {}});
  if (report.number != 0) strand.push({Event::answer_ok, 0, report.number, {}});
  for (const Term& event : report.term.elements()) {
    if (event[0].is_atom("stop")) strand.push_urgent({Event::abort, 0, 0, event[1]});
    if (event[0].is_atom("answer") && event[1][0].is_atom("dispatcher") &&
        event[2][1].is_tagged("postponed", 2))
      postpone(strand, event[1][1], event[2][1][1].to_int64());
  }
}

void TestServer::postpone(ChildStrand& strand, const Term& row_id, std::int64_t delay_ms) {
  const WallMs due{static_cast<std::int64_t>(wall_time(strand)) +
                   std::max<std::int64_t>(delay_ms, 1)};
  for (const Rows* const rows : {&timers_, &fired_})
    for (const auto& [name, row] : *rows)
      if (row.id == row_id) ask_as_dispatcher(strand, row, row.update(due, row.body), Term());
}

void TestServer::store(ChildStrand& strand, const ServerLedger::Write& write) {
  saved_.reset();
  // This store returns no head, so it gets no splice.
  const Term& record = write.record.is_tagged("base", 2) ? write.record[1] : write.record;
  if (!ledger_.is_deleted()) saved_ = decode_whole(record.bytes()).value()[3];
  for (const Term& name : write.edits[0].elements()) {
    timers_.erase(Bytes(name.bytes()));
    fired_.erase(Bytes(name.bytes()));
  }
  for (const Term& side_row : write.edits[1].elements()) {
    const Bytes name(side_row[0].bytes());
    if (kind_of_row(name) == RowKind::timer) {
      fired_.erase(name);
      timers_.insert_or_assign(name, MessageRow::decode(side_row));
    } else if (kind_of_row(name) == RowKind::message) {
      const MessageRow row = MessageRow::decode(side_row);
      told_.push_back(
          {row.queue[1], decode_whole(MessageBody::from(row.body).bytes.bytes()).value()});
      ask_as_dispatcher(strand, row, row.erase(), Term());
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
  ask_as_dispatcher(strand, row, body.every_ms > 0 ? row.update(body.at, body.term()) : row.erase(),
                    tuple(body.callback, body.bytes));
}

std::vector<ServerLedger::Reply> TestServer::take_replies() {
  std::vector<ServerLedger::Reply> replies = ledger_.take_replies();
  std::erase_if(replies, [](const auto& reply) { return reply.from[0].is_atom("dispatcher"); });
  return replies;
}

}  // namespace supervisorring
