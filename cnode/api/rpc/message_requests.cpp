#include "api/rpc/message_requests.h"

#include <algorithm>
#include <cstddef>
#include <string>
#include <utility>
#include <vector>

#include "otp/term/answer.h"
#include "supervision/timers/dispatcher.h"

namespace supervisorring {
namespace {

constexpr std::size_t kListedDueRows = 2'000;

Term message_error(const std::string& text) { return error_answer(binary(text)); }

// REQUIRES: it is no receipt.
Term message_entry(const Term& id, const MessageRow& row, WallMs now) {
  const RowKind kind = kind_of_queue(row.queue);
  std::vector<Term::Pair> fields;
  const auto add = [&](const char* key, const Term& value) {
    fields.emplace_back(atom(key), value);
  };
  add("id", id);
  add("number", integer(row.number));
  add("kind", row.queue[0]);
  if (kind == RowKind::dead) {
    const auto dead = DeadBody::from(row.body);
    fields.emplace_back(dead.source[0], dead.source[1]);
    add("message", dead.bytes);
    add("reason", dead.reason);
    add("at", to_term(dead.at));
    return Term::map(std::move(fields));
  }
  add("at", to_term(row.due));
  add("overdue", Term::boolean(is_in(Backlog::overdue, kind, row.due, now)));
  if (kind == RowKind::timer) {
    const auto timer = TimerBody::from(row.body);
    add("name", row.queue[1]);
    add("message", timer.bytes);
    add("crashes", integer(timer.crashes));
    if (timer.every_ms > 0) add("every", integer(timer.every_ms));
  } else {
    const auto message = MessageBody::from(row.body);
    add("to", row.queue[1]);
    add("message", message.bytes);
    add("crashes", integer(message.crashes));
  }
  return Term::map(std::move(fields));
}

void list_servers_with(ProcessContext& context, Store& store, const Term& supervisor,
                       Backlog backlog, const Term& cursor, const RpcDone& done) {
  store::DueRow after = first_of(backlog);
  try {
    if (!cursor.is_atom("start"))
      after = {store::DueTime{cursor[0].to_int64()},
               {Bytes(cursor[1].bytes()), Bytes(cursor[2].bytes())},
               Bytes(cursor[3].bytes())};
  } catch (const BadTerm&) { return done(message_error("no cursor: " + to_text(cursor, 100))); }
  const auto answer = [=](ProcessContext& in, const Result<std::vector<Store::Due>>& page) {
    if (!page) return done(message_error(page.error()));
    std::vector<Term> ids;
    for (const auto& [row, child] : *page) {
      const auto kind = kind_of_row(row.name);
      if (kind && child.supervisor == supervisor &&
          is_in(backlog, *kind, wall_ms(row.due), wall_ms(in)))
        ids.push_back(child.id);
    }
    Term next = atom("done");
    if (page->size() == kListedDueRows) {
      const auto& [due, key, name] = page->back().row;
      next = tuple(to_term(wall_ms(due)), binary(key.name), binary(key.part), binary(name));
    }
    done(tuple(atom("ok"), Term::list(std::move(ids)), next));
  };
  store.due(context, due_time(last_of(backlog, wall_ms(context))), after, kListedDueRows, answer);
}

// A dead letter is at its target already, so it is retried as a timer there.
void retry_or_drop(ProcessContext& context, ServerAccess& access, const Term& server,
                   const Term& verb, const MessageRow& row, const RpcDone& done) {
  std::vector<Term> operations{row.erase()};
  if (verb.is_atom("retry")) {
    if (kind_of_queue(row.queue) != RowKind::dead)
      return done(message_error("number " + std::to_string(row.number) + " is no dead letter"));
    const auto dead = DeadBody::from(row.body);
    const WallMs now = wall_ms(context);
    const Term name = tuple(atom("$retry"), dead.source, row.id);
    operations.push_back(tuple(atom("set"), tuple(atom("timer"), name), to_term(now),
                               TimerBody{dead.callback, dead.bytes, now}.term()));
  }
  const auto answered = [done](ProcessContext&, const ServerAnswer& answer) {
    if (answer.is("done")) done(atom("ok"));
    else if (answer.is("stale")) done(message_error("it has gone meanwhile"));
    else if (answer.is("full")) done(message_error("the server has too many timers"));
    else done(message_error("the server is unavailable: " + to_text(answer.value, 300)));
  };
  access.activate_and_ask(context, server, table_change(row.is_present(), operations), answered);
}

}  // namespace

void serve_message_request(ProcessContext& context, Dispatcher& dispatcher, Store& store,
                           const Term& supervisor, const Term& request, const RpcDone& done) {
  ServerAccess& access = dispatcher.access();
  if (access.supervisor(supervisor) == nullptr)
    return done(message_error("this member runs no supervisor " + to_text(supervisor, 100) +
                              " with servers on demand"));
  if (request.is_tagged("dead", 2))
    return list_servers_with(context, store, supervisor, Backlog::dead, request[1], done);
  if (request.is_tagged("overdue", 2))
    return list_servers_with(context, store, supervisor, Backlog::overdue, request[1], done);
  if (!request.is_tagged("list", 2) && !request.is_tagged("retry", 3) &&
      !request.is_tagged("drop", 3))
    return done(RpcError{atom("error"), atom("badarg")});
  const Term server = tuple(supervisor, request[1]);
  const auto with_rows = [=, &access](ProcessContext& own, Result<std::vector<MessageRow>> rows) {
    if (!rows) return done(message_error(rows.error()));
    std::erase_if(*rows,
                  [](const auto& row) { return kind_of_queue(row.queue) == RowKind::receipt; });
    if (request.is_tuple(3)) {
      const auto row =
          std::ranges::find(*rows, request[2].as_int64().value_or(0), &MessageRow::number);
      if (row != rows->end()) return retry_or_drop(own, access, server, request[0], *row, done);
      return done(message_error("the server has no number " + to_text(request[2], 100)));
    }
    std::ranges::sort(*rows, {}, &MessageRow::number);
    std::vector<Term> entries;
    for (const MessageRow& row : *rows)
      entries.push_back(message_entry(server[1], row, wall_ms(own)));
    done(ok_answer(Term::list(std::move(entries))));
  };
  access.read(context, server, with_rows);
}

}  // namespace supervisorring
