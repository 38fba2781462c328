#include "api/data/message_requests.h"

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <deque>
#include <iterator>
#include <memory>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "api/data/unowned_data.h"
#include "api/rpc/answers.h"
#include "otp/term/answer.h"
#include "supervision/timers/dispatcher.h"

namespace supervisorring {
namespace {

constexpr std::size_t kListedDueRows = 2'000;
// The timers of retried letters have to fit beside the server's own.
constexpr std::size_t kRowsOfOneEdit = 256;
constexpr Duration kEditIsRetriedFor = std::chrono::seconds(20);
constexpr Duration kEditRetryPause = std::chrono::milliseconds(100);

// REQUIRES: it is no receipt.
Term message_entry(const Term& id, const MessageRow& row, WallMs now) {
  const RowKind kind = row.queue.kind();
  std::vector<Term::Pair> fields;
  const auto add = [&](const char* key, const Term& value) {
    fields.emplace_back(atom(key), value);
  };
  add("id", id);
  add("number", integer(row.number));
  add("kind", row.queue.kind_name());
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
    add("name", row.queue.timer_name());
    add("message", timer.bytes);
    add("crashes", integer(timer.crashes));
    if (row.due == kSuspended) add("suspended", atom("true"));
    if (timer.every_ms > 0) add("every", integer(timer.every_ms));
  } else {
    const auto message = MessageBody::from(row.body);
    add("to", row.queue.target());
    add("message", message.bytes);
    add("crashes", integer(message.crashes));
  }
  return Term::map(std::move(fields));
}

Term redacted_entry(const Term& entry, Disclosure disclosure) {
  std::vector<Term::Pair> fields(entry.pairs().begin(), entry.pairs().end());
  for (auto& [key, value] : fields) {
    if (key.is_atom("reason")) value = binary(redacted(value.as_text().value_or(""), disclosure));
    if (key.is_atom("message")) value = binary(redacted_message(value.bytes(), disclosure));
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
  } catch (const BadTerm&) { return done(error_text("no cursor: " + to_text(cursor, 100))); }
  const auto answer = [=](ProcessContext& in, const Result<std::vector<Store::Due>>& page) {
    if (!page) return done(error_text(page.error()));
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
  const auto list = [=, &store](ProcessContext& own, const StoreResult& awaited) {
    if (!awaited) return done(error_text(awaited.reason().as_text().value_or("")));
    store.due(own, due_time(last_of(backlog, wall_ms(own))), after, kListedDueRows, answer);
  };
  store.await_due(context, answer_in_caller(context, list));
}

// Has the server's supervisor make the changes in their order, and answers the operator.
class MessageEdits final : public RequestProcess {
 public:
  MessageEdits(const MessageRequestParts& parts, Term server, std::deque<TableChange> changes,
               RpcDone done)
      : RequestProcess(std::move(done)),
        unowned_(parts.unowned),
        server_(std::move(server)),
        changes_(std::move(changes)) {}

  void started(ProcessContext& context) override {
    until_ = context.time().now + kEditIsRetriedFor;
    attempt(context);
  }
  void handle_message(ProcessContext& context, const Term& message) override {
    if (message.is_atom("again")) attempt(context);
  }

 private:
  void attempt(ProcessContext& context) {
    if (changes_.empty()) return finish(context, atom("ok"));
    const TableChange& change = changes_.front();
    if (unowned_.is_unowned(server_[0]))
      return unowned_.edit_messages(
          context, {server_[0], server_[1]}, change,
          [this, self = context.self()](ProcessContext& in, const Term& answer) {
            in.run_in(self, [this, answer](ProcessContext& own) { answered(own, answer); });
          });
    context.call(
        tuple(server_[0], context.node_name()),
        tuple(atom("edit_messages"), tuple(server_[1], change.term())), {kEditIsRetriedFor},
        [this](ProcessContext& own, const CallResult& result) { answered(own, result.value); });
  }

  void answered(ProcessContext& context, const Term& answer) {
    if (answer.is_atom("done")) {
      changes_.pop_front();
      attempt(context);
    } else if (answer.is_atom("stale")) {
      finish(context, error_text("it has gone meanwhile"));
    } else if (answer.is_atom("full")) {
      finish(context, error_text("the server has too many timers"));
    } else if (answer.is_tagged("failed", 2) || context.time().now >= until_) {
      finish(context, error_text("the server is unavailable: " + to_text(answer, 300)));
    } else {
      context.send_after(kEditRetryPause, context.self(), atom("again"));
    }
  }

  UnownedData& unowned_;
  const Term server_;
  std::deque<TableChange> changes_;
  Instant until_;
};

void edit_messages(ProcessContext& context, const MessageRequestParts& parts, const Term& server,
                   std::deque<TableChange> changes, const RpcDone& done) {
  if (!context.spawn(std::make_unique<MessageEdits>(parts, server, std::move(changes), done), {}))
    done(error_text("the node has too many processes"));
}

// A dead letter is at its target already, so it is retried as a timer there. That of a suspended
// timer has the timer go on.
TableOperation retry_of(const MessageRow& row, std::span<const MessageRow> suspended, WallMs now) {
  const auto dead = DeadBody::from(row.body);
  for (const MessageRow& other : suspended) {
    if (dead.source != tuple(atom("name"), other.queue.timer_name()) ||
        dead.reason != binary(Suspects::kReason))
      continue;
    return table::update(other, now, with_notes(other.body, RowNotes::in(other.body).lasting(now)));
  }
  const Term name = tuple(atom("$retry"), dead.source, row.id.term());
  return table::Set{
      RowQueue::of_timer(name), now,
      TimerBody{dead.callback, dead.bytes, now, 0, 0, dead.notes.lasting(now)}.term()};
}

void retry_or_drop(ProcessContext& context, const MessageRequestParts& parts, const Term& server,
                   const Term& request, const std::vector<MessageRow>& all, const RpcDone& done) {
  const bool retries = request[0].is_atom("retry") || request[0].is_atom("retry_dead");
  std::vector<MessageRow> suspended;
  std::ranges::copy_if(all, std::back_inserter(suspended),
                       [](const MessageRow& row) { return row.due == kSuspended; });
  std::deque<TableChange> changes;
  std::vector<table::RowRef> guards;
  std::vector<TableOperation> operations;
  const auto add_change = [&] {
    TableGuard guard = table::HasAll{guards};
    if (guards.size() == 1) guard = table::Has{guards.front()};
    changes.push_back({std::move(guard), std::exchange(operations, {})});
    guards.clear();
  };
  for (const MessageRow& row : all) {
    const bool is_dead = row.queue.kind() == RowKind::dead;
    if (request.is_tuple(3) ? request[2] != integer(row.number) : !is_dead) continue;
    if (retries && !is_dead)
      return done(error_text("number " + std::to_string(row.number) + " is no dead letter"));
    guards.push_back(table::ref(row));
    operations.push_back(table::erase(row));
    if (retries) operations.push_back(retry_of(row, suspended, wall_ms(context)));
    if (guards.size() == kRowsOfOneEdit) add_change();
  }
  if (!guards.empty()) add_change();
  if (changes.empty() && request.is_tuple(3))
    return done(error_text("the server has no number " + to_text(request[2], 100)));
  edit_messages(context, parts, server, std::move(changes), done);
}

}  // namespace

void serve_message_request(ProcessContext& context, const MessageRequestParts& parts,
                           const Term& supervisor, const Term& request, const RpcDone& done) {
  ServerAccess& access = parts.dispatcher.access();
  if (access.supervisor(supervisor) == nullptr && !parts.unowned.may_have_states(supervisor))
    return done(error_text("this member runs no supervisor " + to_text(supervisor, 100) +
                           " with servers on demand"));
  if (request.is_tagged("dead", 2))
    return list_servers_with(context, parts.store, supervisor, Backlog::dead, request[1], done);
  if (request.is_tagged("overdue", 2))
    return list_servers_with(context, parts.store, supervisor, Backlog::overdue, request[1], done);
  const bool redacts = request.is_tagged("list_redacted", 2);
  const bool lists = redacts || request.is_tagged("list", 2);
  if (!lists && !request.is_tagged("retry", 3) && !request.is_tagged("drop", 3) &&
      !request.is_tagged("retry_dead", 2) && !request.is_tagged("drop_dead", 2) &&
      !request.is_tagged("drop_all", 2))
    return done(bad_argument());
  const Term server = tuple(supervisor, request[1]);
  if (request[0].is_atom("drop_all"))
    return edit_messages(context, parts, server, {TableChange{table::Always{}, {table::Purge{}}}},
                         done);
  const Disclosure disclosure = access.disclosure(supervisor);
  const auto with_rows = [=](ProcessContext& own, Result<std::vector<MessageRow>> rows) {
    if (!rows) return done(error_text(rows.error()));
    std::erase_if(*rows, [](const auto& row) { return row.queue.kind() == RowKind::receipt; });
    std::ranges::sort(*rows, {}, &MessageRow::number);
    if (!lists) return retry_or_drop(own, parts, server, request, *rows, done);
    std::vector<Term> entries;
    for (const MessageRow& row : *rows) {
      const Term entry = message_entry(server[1], row, wall_ms(own));
      entries.push_back(redacts ? redacted_entry(entry, disclosure) : entry);
    }
    done(ok_answer(Term::list(std::move(entries))));
  };
  access.read(context, server, with_rows);
}

}  // namespace supervisorring
