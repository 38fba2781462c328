#include "supervision/supervisor/handoff_commands.h"

#include <algorithm>

#include "otp/util/overloaded.h"

namespace supervisorring {

void HandoffCommands::execute(ProcessContext& context, const handoff::Command& command) {
  const Ticket& ticket = command.ticket;
  const Overloaded cases{
      [&](const handoff::Start& start) { candidates_.start(context, ticket, start.offer); },
      [&](const handoff::Adopt& adopt) { candidates_.adopt(context, ticket, adopt); },
      [&](const handoff::Discard&) { candidates_.discard(context, ticket); },
      [&](const handoff::Stop& stop) {
        kind(stop.instance.native).stop(context, ticket, stop.instance.pid);
      },
      [&](const handoff::Passivate& idle) {
        kind(idle.instance.native).passivate(context, ticket, idle.instance.pid);
      },
      [&](const auto& other) { run(context, ticket, other); }};
  std::visit(cases, command.verb);
}

void HandoffCommands::gate_done(ProcessContext& context, const Ticket& ticket, const Term& result) {
  const bool native = is_native(ticket.id);
  const bool is_idle = result.is_tagged("idle", 2), owes = result.is_tagged("owes_replies", 2);
  if (result.is_tagged("paused", 2) || is_idle || owes)
    return kind(native).paused(
        context, ticket,
        {.instance = {result[1], result[1], native}, .idle = is_idle, .owes_replies = owes});
  if (result.is_tagged("passivated", 2)) return kind(native).passivated(context, ticket, result[1]);
  if (result.is_tagged("busy", 2)) return kind(native).stays_active(context, ticket, result[1]);
  if (result.is_tagged("transferred", 3))
    return kind(native).transferred(
        context, ticket,
        {.callback = callback_named(result[1]), .disturbed = result[2].is_atom("true")});
  if (result.is_atom("adopted")) return candidates_.adopted(context, ticket);
  if (result.is_atom("retired")) return parts_.report(context, ticket, {});
  if (!result.is_tagged("raised", 3)) return parts_.fail(context, ticket, kDoesNotRun);
  parts_.fail(context, ticket,
              to_text(sup_.module) + ":" + to_text(result[1]) + "/3 on " +
                  to_text(context.node_name()) + ": " + to_text(result[2], 200));
}

bool HandoffCommands::is_native(const Term& id) const {
  if (!parts_.is_beside_beam() || parts_.table.halted(id) != nullptr) return true;
  const auto view = sup_.local->find(id);
  return view && is_native_instance(parts_.workers, parts_.native, view->spec, view->pid);
}

// In doubt, both instances exist for a moment, so that a migrate can run.
void HandoffCommands::run(ProcessContext& context, const Ticket& ticket,
                          const handoff::Inspect& inspect) {
  const auto view = sup_.local->find(ticket.id);
  if (!view) return parts_.report(context, ticket, {});
  carriers_.find_any(context, view->spec, inspect.instance,
                     [this, ticket](ProcessContext& own, std::optional<bool> exists) {
                       parts_.report(own, ticket, {.carries_nothing = exists == false});
                     });
}

void HandoffCommands::run(ProcessContext& context, const Ticket& ticket,
                          const handoff::Pause& pause) {
  if (sup_.local->id_of(pause.pid) != ticket.id) return parts_.fail(context, ticket, kDoesNotRun);
  sup_.local->set_handing_off(pause.pid, true);
  parts_.advance(ticket.id, pause.pid, InstanceTable::Phase::serving);
  kind(is_native(ticket.id)).pause(context, ticket, pause);
}

// However the wait ends, the next Pause finds out how the server stands.
void HandoffCommands::run(ProcessContext& context, const Ticket& ticket,
                          const handoff::AwaitReplies& await) {
  context.call(await.pid, atom("$await_replies"), {handoff::kLongestReplyWait},
               [this, ticket](auto& own, const CallResult&) { parts_.report(own, ticket, {}); });
}

void HandoffCommands::run(ProcessContext& context, const Ticket& ticket,
                          const handoff::Transfer& transfer) {
  const Term& from = transfer.from.pid;
  if (sup_.local->is_handing_off(from))
    parts_.advance(ticket.id, from, InstanceTable::Phase::serving).transferred_by = ticket.number;
  if (!transfer.from_shadow || !transfer.to.native)
    return kind(transfer.from.native).transfer(context, ticket, transfer);

  const Result<Term> state = parts_.store.diverged_state(parts_.key_of(ticket.id));
  if (!state) return parts_.fail(context, ticket, state.error());
  run(context, ticket, handoff::Absorb{transfer.to.pid, state->is_nil() ? tuple(Term()) : *state});
}

void HandoffCommands::run(ProcessContext& context, const Ticket& ticket,
                          const handoff::ReadPiece& read) {
  read_piece(context, parts_.native, read.pid, read.offset, kMoveStepTimeout,
             [this, ticket](ProcessContext& own, const Result<Term>& piece) {
               if (piece) parts_.report(own, ticket, {.piece = *piece});
               else parts_.fail(own, ticket, piece.error());
             });
}

void HandoffCommands::run(ProcessContext& context, const Ticket& ticket,
                          const handoff::WritePiece& write) {
  // A BEAM process has no use for a C++ state.
  const InstanceTable::Entry* const next = parts_.table.candidate(ticket.id);
  if (!(next != nullptr ? next->is_native : is_native(ticket.id)))
    return parts_.report(context, ticket, {});

  const handoff::Piece& piece = write.piece;
  write_piece(context, parts_.native, write.pid, piece.offset, piece.total, piece.bytes,
              kMoveStepTimeout, [this, ticket](ProcessContext& own, const Result<Term>& result) {
                if (result) parts_.report(own, ticket, {});
                else parts_.fail(own, ticket, result.error());
              });
}

void HandoffCommands::run(ProcessContext& context, const Ticket& ticket,
                          const handoff::Resume& resume) {
  InstanceKind& its_kind = kind(is_native(ticket.id));
  if (const InstanceTable::Entry* const halted = parts_.table.halted(ticket.id)) {
    kill_native(context, parts_.native, halted->pid());
    parts_.table.erase(halted);
  }
  sup_.local->set_handing_off(resume.pid, false);
  parts_.table.release(resume.pid);
  its_kind.resume(context, ticket, resume.pid);
}

void HandoffCommands::run(ProcessContext& context, const Ticket& ticket,
                          const handoff::Retire& retire) {
  const Term& pid = retire.instance.pid;
  if (sup_.local->id_of(pid)) sup_.local->moved_away(ticket.id, context.time().now);
  if (!sup_.local->find(ticket.id)) parts_.end_holding(ticket.id);
  kind(retire.instance.native).retire(context, ticket, retire);
  parts_.table.release(pid);
}

void HandoffCommands::run(ProcessContext& context, const Ticket& ticket,
                          const handoff::Absorb& absorb) {
  using handoff::Callback;
  if (sup_.local->id_of(absorb.pid) != ticket.id) return parts_.fail(context, ticket, kDoesNotRun);
  if (absorb.state.is_nil() || !is_native(ticket.id))
    return absorbed(context, ticket, absorb, absorb.outranks ? Callback::none : Callback::conflict);

  const auto merged = [this, ticket, absorb](ProcessContext& own, const Result<Term>& answer) {
    if (!answer) return parts_.fail(own, ticket, answer.error());
    absorbed(own, ticket, absorb, answer->is_atom("true") ? Callback::conflict : Callback::none);
  };
  when_paused(context, parts_, absorb.pid, [this, absorb, merged](ProcessContext& own) {
    conflict_native(own, parts_.native, absorb.pid, absorb.state, parts_.settings.migrate_timeout(),
                    merged);
  });
}

void HandoffCommands::absorbed(ProcessContext& context, const Ticket& ticket,
                               const handoff::Absorb& absorb, handoff::Callback ran) {
  // The instance gives way.
  if (absorb.outranks && ran == handoff::Callback::none) return parts_.report(context, ticket, {});

  parts_.store.absorb(parts_.key_of(ticket.id), absorb.lineage);
  if (const auto view = sup_.local->find(ticket.id); view && absorb.history)
    sup_.local->set_history(ticket.id,
                            std::min(view->history_since, context.time().now - *absorb.history));
  parts_.report(context, ticket, {.callback = ran});
}

}  // namespace supervisorring
