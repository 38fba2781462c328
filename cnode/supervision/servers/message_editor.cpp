#include "supervision/servers/message_editor.h"

#include <chrono>
#include <utility>

#include "cluster/member/requests.h"
#include "otp/term/answer.h"
#include "otp/util/check.h"
#include "supervision/timers/dispatcher.h"
#include "supervisorring/external_format.h"
#include "worker/server/message_table.h"

namespace supervisorring {
namespace {

// The message of a loop may be on its way, or at another server. So nothing leaves the server
// before a purge, until it has been quiet for the first time, or for at most the second.
constexpr Duration kLoopComesBack = std::chrono::seconds(1);
constexpr Duration kLongestGathering = std::chrono::seconds(4);
constexpr Duration kEditPatience = std::chrono::seconds(2);
constexpr Duration kEditPoll = std::chrono::milliseconds(100);
constexpr Duration kLongestEdit = std::chrono::seconds(30);

bool is_purge(const TableChange& change) {
  return change.operations.size() == 1 &&
         std::holds_alternative<table::Purge>(change.operations.front());
}

// Returns the reply and the edits. A purge also takes rows that cannot be read. Throws BadTerm.
std::pair<Term, store::SideRowEdits> edited_rows(ProcessContext& context,
                                                 std::span<const store::SideRow> rows,
                                                 const TableChange& change) {
  if (!is_purge(change)) {
    const Term origin = tuple(context.make_ref(), to_term(wall_ms(context)));
    MessageTable table(binary(external_form(origin)), rows);
    const Term reply = table.serve(change).reply;
    return {reply, table.commit()};
  }
  store::SideRowEdits edits;
  for (const store::SideRow& row : rows)
    if (const auto kind = kind_of_row(row.name); kind && kind != RowKind::receipt)
      edits.erase.push_back(row.name);
  return {atom("done"), std::move(edits)};
}

Term edit_failure(const StoreResult& result) {
  return tuple(atom(result.is_temporary() ? "error" : "failed"), result.reason());
}

}  // namespace

void MessageEditor::edit(ProcessContext& context, const Term& from, const Term& id,
                         const Term& change) {
  std::optional<TableChange> parsed;
  try {
    if (sup_.is_unlisted(id) && TableChange::is_one(change)) parsed = TableChange::from(change);
  } catch (const BadTerm& error) {
    return context.reply(from, server::failed(binary(error.what())));
  }
  if (!parsed || parsed->job) return context.reply(from, server::failed(atom("badarg")));

  const Instant now = context.time().now;
  const auto edit = std::make_shared<Edit>(Edit{from, id, *std::move(parsed), now, now});
  if (!edits_.emplace(id, edit).second) return context.reply(from, error_answer(atom("busy")));
  if (is_purge(edit->change)) dispatcher_.hold(tuple(sup_.name, id), now + kLongestEdit);
  go_on(context, edit);
}

bool MessageEditor::handle_message(ProcessContext& context, const Term& message) {
  if (!message.is_tagged("$edit_goes_on", 3)) return false;
  const auto found = edits_.find(message[1]);
  if (found != edits_.end() && found->second->from == message[2])
    go_on(context, EditPtr(found->second));
  return true;
}

void MessageEditor::go_on(ProcessContext& context, const EditPtr& edit) {
  if (edit->phase == Edit::Phase::asking) return replace_instance(context, edit);
  if (edit->phase != Edit::Phase::gathering) return;
  const Instant now = context.time().now;
  const Term server = tuple(sup_.name, edit->id);
  const Term reminder = tuple(atom("$edit_goes_on"), edit->id, edit->from);
  const auto view = sup_.local->find(edit->id);
  if (dispatcher_.is_delivering(server)) edit->quiet_since = now;
  const bool gathers = is_purge(edit->change) && now < edit->quiet_since + kLoopComesBack;
  const bool starts = view && view->state == Supervisor::ChildState::starting;
  if ((gathers || starts) && now < edit->began + kLongestGathering)
    return void(context.send_after(kEditPoll, context.self(), reminder));
  if (is_purge(edit->change)) dispatcher_.supersede(context, server);
  if (!view || view->state != Supervisor::ChildState::running)
    return replace_instance(context, edit);
  context.send_after(kEditPatience, context.self(), reminder);
  ask(context, edit, view->pid);
}

void MessageEditor::ask(ProcessContext& context, const EditPtr& edit, const Term& pid) {
  edit->phase = Edit::Phase::asking;
  dispatcher_.access().ask(
      context, pid, edit->change, wall_ms(context),
      [this, edit](ProcessContext& own, const ServerAnswer& answer) {
        if (edit->phase == Edit::Phase::asking && answer.kind == ServerAnswer::Kind::replied)
          finish(own, edit, answer.value);
      });
}

// Terminating the server also ends its backoff.
void MessageEditor::replace_instance(ProcessContext& context, const EditPtr& edit) {
  edit->phase = Edit::Phase::awaiting_start;
  const auto activate = [this, edit](ProcessContext& in, const CallResult&) {
    if (edit->phase != Edit::Phase::awaiting_start) return;
    in.call(tuple(sup_.name, in.node_name()), tuple(atom("activate"), edit->id), {kChangeTimeout},
            [this, edit](ProcessContext& own, const CallResult& result) {
              if (edit->phase == Edit::Phase::awaiting_start)
                finish(own, edit, error_answer(result.value));
            });
  };
  const auto view = sup_.local->find(edit->id);
  if (!view) return activate(context, {});
  const Term pid = view->pid;
  context.call(tuple(sup_.name, context.node_name()), tuple(atom("terminate_child"), edit->id),
               {kLongestEdit}, activate);
  if (!pid.is_pid()) return;
  context.log(LogLevel::warning,
              "server " + to_text(edit->id, 200) + " of " + to_text(sup_.name) +
                  " is busy, and is killed for an operator's change to its messages");
  context.exit_signal(pid, atom("kill"));
}

bool MessageEditor::awaits_start(const Term& id) const {
  const auto found = edits_.empty() ? edits_.end() : edits_.find(id);
  return found != edits_.end() && found->second->phase == Edit::Phase::awaiting_start;
}

void MessageEditor::write(ProcessContext& context, const Term& id,
                          SharedFunction<bool()> is_starting, ProcessWork then) {
  detail::require(awaits_start(id), "an edit is written in place of a start");
  const EditPtr edit = edits_.at(id);
  edit->phase = Edit::Phase::writing;
  const ChildKey child{sup_.name, id};
  const auto conclude = [this, edit, then = std::move(then)](ProcessContext& own,
                                                             const Term& reply) {
    finish(own, edit, reply);
    then(own);
  };
  const auto restored = [=, this](ProcessContext& own, const StoreResult& read) {
    if (!read) return conclude(own, edit_failure(read));
    if (!is_starting()) return conclude(own, error_answer(atom("terminated")));
    try {
      const auto rows = read_side_rows(read.value().is_nil() ? Term() : read.value()[1]);
      const auto [reply, edits] = edited_rows(own, rows, edit->change);
      if (read.value().is_nil() || !reply.is_atom("done")) return conclude(own, reply);
      const Commit commit = commit_of(read.value()[0].bytes(), edits);
      const auto written =
          answer_in_caller(own, [conclude](ProcessContext& in, const StoreResult& result) {
            conclude(in, result ? atom("done") : edit_failure(result));
          });
      store_.commit(own, child, Role::holder, Term(), commit,
                    dispatcher_.watching(own, child, Role::holder, commit, written));
    } catch (const BadTerm& error) { conclude(own, tuple(atom("failed"), binary(error.what()))); }
  };
  store_.begin(child, Role::holder);
  store_.restore(context, child, Role::holder, Term(), answer_in_caller(context, restored));
}

void MessageEditor::finish(ProcessContext& context, const EditPtr& edit, const Term& reply) {
  edit->phase = Edit::Phase::over;
  edits_.erase(edit->id);
  dispatcher_.release(tuple(sup_.name, edit->id));
  context.reply(edit->from, reply);
}

}  // namespace supervisorring
