#include "supervision/supervisor/candidates.h"

#include <algorithm>

#include "otp/term/failure_summary.h"

namespace supervisorring {

namespace {

bool names_taken_resource(const Term& reason) {
  if (reason.is_tuple() || reason.is_proper_list())
    return std::ranges::any_of(reason.elements(), names_taken_resource);
  return reason.is_atom("already_started") || reason.is_atom("already_registered") ||
         reason.is_atom("eaddrinuse");
}

std::string describe_failed_start(const Term& reason) {
  const char* const remedy =
      "; if its old instance has that name or port, set handoff: :stop_first";
  return reason.as_text().value_or(to_text(reason, 300)) +
         (names_taken_resource(reason) ? remedy : "");
}

}  // namespace

HandoffCandidates::Entry* HandoffCandidates::find(const Ticket& ticket) {
  Entry* const entry = parts_.table.candidate(ticket.id);
  return entry != nullptr && entry->candidacy()->ticket.number == ticket.number ? entry : nullptr;
}

// ---- starting --------------------------------------------------------------------------------

void HandoffCandidates::start(ProcessContext& context, const Ticket& ticket,
                              const handoff::Offer& offer) {
  auto checked = check_child_spec(offer.spec, std::nullopt);
  if (const Term* const why = std::get_if<Term>(&checked))
    return parts_.fail(context, ticket, to_text(*why, 200));
  const SharedSpec spec(std::get<ChildSpec>(std::move(checked)));
  if (const Entry* const earlier = parts_.table.candidate(ticket.id))
    discard(context, Ticket(earlier->candidacy()->ticket));

  const auto on_start = [this, ticket](ProcessContext& own, const std::optional<Term>& failure) {
    if (!failure) return started(own, *find(ticket));
    parts_.fail(own, ticket, "could not be started there: " + describe_failed_start(*failure));
  };
  parts_.store.begin(parts_.key_of(ticket.id), Role::candidate,
                     offer.intent == handoff::Intent::shadow);
  starts_.start(context, {.token = sup_.local->reserve_token(), .spec = spec},
                std::make_unique<Candidacy>(
                    Candidacy{.ticket = ticket,
                              .spec = spec,
                              .holder = offer.holder,
                              .is_from_beam = !offer.native,
                              .awaits_state = !parts_.is_beside_beam() && offer.native,
                              .on_start = on_start}));
}

// Only the BEAM that would run migrate knows whether there is one.
void HandoffCandidates::started(ProcessContext& context, const Entry& entry) {
  const Candidacy& fresh = *entry.candidacy();
  if (!entry.is_native || fresh.awaits_state || !fresh.holder.is_pid())
    return prepare(context, entry);

  const auto theirs = sup_.beams->of(fresh.holder.node());
  const SharedSpec defined = theirs ? theirs->children.find(entry.id()) : SharedSpec();
  context.erpc(fresh.is_from_beam ? fresh.holder.node() : context.node_name(),
               atom("supervisorring_transfer"), atom("may_migrate"),
               {theirs ? theirs->module : sup_.module, (defined ? defined : fresh.spec)->modules},
               kMoveStepTimeout,
               [this, ticket = fresh.ticket](ProcessContext& own, const CallResult& answer) {
                 const Entry* const still = find(ticket);
                 if (still == nullptr) return;
                 still->candidacy()->awaits_state = answer.ok && answer.value.is_atom("false");
                 prepare(own, *still);
               });
}

void HandoffCandidates::prepare(ProcessContext& context, const Entry& entry) {
  const Candidacy& fresh = *entry.candidacy();
  const handoff::Done done{.instance = {entry.pid(), entry.pid(), entry.is_native},
                           .is_held = fresh.awaits_state && fresh.holder.is_pid()};
  const auto ready = [this, ticket = fresh.ticket, done](ProcessContext& own) {
    parts_.report(own, ticket, done);
  };
  if (done.is_held && fresh.has_suspended_setup) return preview(context, fresh, ready);
  if (!entry.is_native || fresh.awaits_state) return ready(context);
  release_stored(context, fresh.ticket, Release::Kind::tentative, ready);
}

// Lets the setup go on with the state as it is now. If that is not to be had, it awaits the commit.
void HandoffCandidates::preview(ProcessContext& context, const Candidacy& fresh,
                                const ProcessWork& then) {
  const Ticket ticket = fresh.ticket;
  if (fresh.spec->is_on_demand())
    return release_stored(context, ticket, Release::Kind::preview, then);
  context.call(fresh.holder, atom(kPreviewRequest), {parts_.settings.migrate_timeout()},
               [this, ticket, then](ProcessContext& own, const CallResult& state) {
                 if (state.ok && state.value.is_tuple(1))
                   release(own, ticket, {state.value[0], Release::Kind::preview}, then);
                 else if (state.ok && state.value.is_nil())
                   release(own, ticket, {std::nullopt, Release::Kind::preview}, then);
                 else then(own);
               });
}

void HandoffCandidates::release_stored(ProcessContext& context, const Ticket& ticket,
                                       Release::Kind kind, const ProcessWork& then) {
  const auto restored = [=, this](ProcessContext& own, const OrReason<Release>& found) {
    const auto* const stored = std::get_if<Release>(&found);
    if (stored == nullptr)
      return parts_.fail(own, ticket, describe_failed_start(std::get<Term>(found)));
    if (const Entry* const held = find(ticket)) held->candidacy()->found_no_state = !stored->state;
    release(own, ticket, {.state = stored->state, .kind = kind, .example = stored->example}, then);
  };
  starts_.restore(context, ticket.id, Role::candidate, restored);
}

void HandoffCandidates::release(ProcessContext& context, const Ticket& ticket, Release how,
                                const ProcessWork& then) {
  if (const Entry* const held = find(ticket))
    load_native(context, parts_.native, held->pid(), std::move(how),
                parts_.settings.migrate_timeout(), awaiting_release(ticket, then));
}

// Setup and activate may take any time. But an open commit keeps the members from declaring their
// children in a new view, and so all starts would wait for this one.
CallContinuation HandoffCandidates::awaiting_release(const Ticket& ticket,
                                                     const ProcessWork& then) {
  return [this, ticket, then](ProcessContext& own, const CallResult& result) {
    if (result.ok) return then(own);
    takeovers_.note_failure(ticket.id, StartFailure(result.value), own.time().now);
    const Entry* const slow = find(ticket);
    if (slow == nullptr || !result.value.is_atom("timeout"))
      return parts_.fail(own, ticket, "the new instance ended: " + to_text(result.value, 500));
    if (slow->phase() == InstanceTable::Phase::adopting &&
        !(sup_.manager && sup_.manager->holders().are_known()))
      return parts_.fail(own, ticket, "the members have changed during its start");
    await_load(own, parts_.native, slow->pid(), parts_.settings.migrate_timeout(),
               awaiting_release(ticket, then));
  };
}

// ---- adopting and discarding -----------------------------------------------------------------

void HandoffCandidates::adopt(ProcessContext& context, const Ticket& ticket,
                              const handoff::Adopt& adopt) {
  Entry* const entry = find(ticket);
  if (entry == nullptr || entry->phase() < InstanceTable::Phase::offered)
    return parts_.fail(context, ticket, "the new instance has ended");
  parts_.table.advance(*entry, InstanceTable::Phase::adopting);
  Candidacy& next = *entry->candidacy();
  next.place = sup_.local->reserve_place();
  // A BEAM process cannot load the state of a C++ child, and has only the checkpoint that it read.
  next.lineage = !adopt.state.is_nil() && !entry->is_native ? Term() : adopt.lineage;
  next.claim = adopt.claim;
  next.history_since = context.time().now - adopt.history.value_or(Duration::zero());

  const Term verb = tuple(atom("adopt"), entry->pid(), Term::unsigned_integer(next.place));
  const auto take_over = [this, ticket, verb](ProcessContext& own) {
    if (parts_.is_beside_beam()) parts_.host.instruct(ticket, verb);
    else adopted(own, ticket);
  };
  if (entry->is_native && adopt.state.is_tuple(1))
    return release(context, ticket, {adopt.state[0]}, take_over);
  if (entry->is_native && adopt.state.is_atom(kInPieces))
    return load_pieces(context, parts_.native, entry->pid(), parts_.settings.migrate_timeout(),
                       awaiting_release(ticket, take_over));
  if (!adopt.state.is_nil() && !sup_.saved->has_state(ticket.id))
    parts_.dropped.report(context, *parts_.settings.host, parts_.key_of(ticket.id),
                          "no migrate has run, and a BEAM process cannot load a C++ state");
  if (next.awaits_state) release_stored(context, ticket, Release::Kind::final, take_over);
  else if (entry->is_native) release(context, ticket, {}, take_over);
  else take_over(context);
}

void HandoffCandidates::adopted(ProcessContext& context, const Ticket& ticket) {
  const Entry* const entry = find(ticket);
  if (entry == nullptr) return;
  const Candidacy next = *entry->candidacy();
  // The instance that a fresh one replaces on this member is retired next.
  if (const auto old = sup_.local->find(ticket.id); old && sup_.local->is_handing_off(old->pid))
    sup_.local->moved_away(ticket.id, context.time().now);
  if (sup_.local->find(ticket.id) || sup_.local->stopping())
    return parts_.fail(context, ticket, "another instance has been started here");
  // This is checked last, since the handoffs of other servers show meanwhile what the class lacks.
  if (next.is_from_beam && next.found_no_state && !takeovers_.creators().empty())
    return parts_.fail(context, ticket,
                       "it has no saved state, and the class cannot hold the others'");

  sup_.local->adopt(next.spec, entry->pid(), next.place);
  sup_.local->set_history(ticket.id, next.history_since);
  parts_.table.erase(entry);
  parts_.store.adopt(context, parts_.key_of(ticket.id), next.lineage, next.claim);
  for (const ProcessWork& work : next.when_adopted) work(context);
  parts_.report(context, ticket, {});
}

void HandoffCandidates::discard(ProcessContext& context, const Ticket& ticket) {
  parts_.store.end(parts_.key_of(ticket.id), Role::candidate);
  const Entry* const unwanted = find(ticket);
  if (unwanted == nullptr) return;

  const Term& pid = unwanted->pid();
  if (unwanted->is_native && pid.is_pid()) kill_native(context, parts_.native, pid);
  else parts_.host.discard(ticket.id, unwanted->token(), pid);
  // The BEAM has closed the gate for it, unless the old instance here is to open that.
  if (unwanted->phase() == InstanceTable::Phase::adopting && !sup_.local->find(ticket.id))
    parts_.host.instruct(ticket, atom("resume"));
  parts_.table.erase(unwanted);
}

void HandoffCandidates::exited(ProcessContext& context, const Entry& entry, const Term& reason) {
  parts_.fail(context, entry.candidacy()->ticket,
              "the new instance ended: " + failure_summary(reason));
  parts_.table.erase(&entry);
}

}  // namespace supervisorring
