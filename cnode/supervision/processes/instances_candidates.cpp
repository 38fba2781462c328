// The commands for a candidate: an instance that has been started for a handoff.
#include "supervision/processes/instances.h"
#include "supervision/processes/local_sup.h"

namespace supervisorring {

Instances::Candidate* Instances::candidate(const Ticket& ticket) {
  const auto found = candidates_.find(ticket.id);
  const bool is_it = found != candidates_.end() && found->second.ticket.number == ticket.number;
  return is_it ? &found->second : nullptr;
}

std::optional<Term> Instances::candidate_of(const Term& pid) const {
  const auto found = candidate_pids_.find(pid);
  return found == candidate_pids_.end() ? std::nullopt : std::optional(found->second);
}

void Instances::forget_candidate(const Term& id) {
  const auto gone = candidates_.extract(id);
  starting_.erase(gone.mapped().token);
  candidate_pids_.erase(gone.mapped().pid);
}

// ---- starting --------------------------------------------------------------------------------

void Instances::run(ProcessContext& context, const Ticket& ticket, const handoff::Start& start) {
  auto checked = check_child_spec(start.offer.spec, std::nullopt);
  if (const Term* const why = std::get_if<Term>(&checked))
    return fail(context, ticket, to_text(*why, 200));
  const SharedSpec spec(std::get<ChildSpec>(std::move(checked)));
  if (const auto quarantine = faults_.quarantine(key_of(ticket)))
    return fail(context, ticket, to_text(*quarantine, 300));
  const bool native =
      settings_.host->kind() == MemberKind::native || has_class_for(workers_, *spec);
  const Candidate fresh{ticket, spec, sup_.local->reserve_token(), native,
                        settings_.host->kind() == MemberKind::native && start.offer.native};
  candidates_.insert_or_assign(ticket.id, fresh);
  starting_.emplace(fresh.token, ticket.id);
  store_.begin(key_of(ticket), Role::candidate, start.offer.intent == handoff::Intent::shadow);
  if (!native)
    return (void)host_.start(context, {.token = fresh.token, .spec = spec}, Role::candidate);

  // An instance that was stopped first still has its process, and with it the registered name.
  const auto worker = workers_.resolve(spec->start);
  const auto halted = halted_.find(ticket.id);
  if (halted == halted_.end() || !worker || !worker->name.is_atom())
    return start_native(context, fresh);
  stop_native(context, native_, halted->second, NativeKill{},
              [this, fresh](ProcessContext& own, const Term&) {
                if (candidate(fresh.ticket)) start_native(own, fresh);
              });
}

void Instances::start_native(ProcessContext& context, const Candidate& candidate) {
  auto worker = workers_.resolve(candidate.spec->start);
  if (!worker) return (void)started(context, candidate.token, Error{worker.error()});
  host_.start_native(context, {.token = candidate.token, .spec = candidate.spec},
                     {.worker = std::move(*worker),
                      .parent = context.self(),
                      .held = NativeHeld::yes,
                      .child = {sup_.name, candidate.spec->id},
                      .is_candidate = true,
                      .server = server_options(candidate.spec->start)},
                     Role::candidate);
}

void Instances::begun(StartToken token, const Term& pid) {
  const auto id = starting_.find(token);
  if (id == starting_.end()) return;
  candidates_.at(id->second).pid = pid;
  candidate_pids_.emplace(pid, id->second);
}

bool Instances::started(ProcessContext& context, StartToken token, const Result<Term>& pid) {
  const auto starting = starting_.find(token);
  if (starting == starting_.end()) return false;
  const Candidate& fresh = candidates_.at(starting->second);
  const Ticket ticket = fresh.ticket;
  if (!pid) return fail(context, ticket, "could not be started there: " + pid.error()), true;
  begun(token, *pid);
  starting_.erase(starting);
  const auto ready = [this, ticket, instance = handoff::Instance{*pid, *pid, fresh.native}](
                         ProcessContext& own) { report(own, ticket, {.instance = instance}); };
  if (!fresh.native || fresh.awaits_state) return ready(context), true;
  // Where a BEAM takes part, a C++ child has to answer migrate, and begins with its checkpoint.
  local_.restore(context, ticket.id, Role::candidate,
                 [this, ticket, ready](ProcessContext& own, Result<std::optional<Term>> state) {
                   if (!state) return fail(own, ticket, state.error());
                   release(own, ticket, *state, ready);
                 });
  return true;
}

void Instances::release(ProcessContext& context, const Ticket& ticket, std::optional<Term> state,
                        ProcessWork then) {
  const Candidate* const held = candidate(ticket);
  if (!held) return;
  release_native(
      context, native_, held->pid, std::move(state), settings_.migrate_timeout,
      [this, ticket, then = std::move(then)](ProcessContext& own, const Result<Term>& released) {
        if (released) then(own);
        else fail(own, ticket, released.error());
      });
}

bool Instances::exited(ProcessContext& context, const Term& pid, const Term& reason) {
  const auto stopped = terminating_.extract(pid);
  if (!stopped.empty() && !reason.is_atom("shutdown") && !reason.is_atom("normal") &&
      !reason.is_tagged("shutdown", 2))
    dropped_.report(
        context, *settings_.host, stopped.mapped(),
        "it was stopped for a handoff, and did not terminate in order: " + to_text(reason, 200));
  const auto id = candidate_of(pid);
  if (!id) return false;
  const Ticket ticket = candidates_.at(*id).ticket;
  forget_candidate(*id);
  fail(context, ticket, "the new instance ended: " + to_text(reason, 200));
  return true;
}

// ---- adopting and discarding -----------------------------------------------------------------

void Instances::run(ProcessContext& context, const Ticket& ticket, const handoff::Adopt& adopt) {
  Candidate* const next = candidate(ticket);
  if (!next) return fail(context, ticket, "the new instance has ended");
  next->place = sup_.local->reserve_place();
  // A BEAM process cannot load the state of a C++ child, and has only the checkpoint that it read.
  next->lineage = adopt.state.is_tuple(1) && !next->native ? Term() : adopt.lineage;
  next->claim = adopt.claim;
  const auto take_over = [this, ticket,
                          verb = tuple(atom("adopt"), next->pid,
                                       Term::unsigned_integer(next->place))](ProcessContext& own) {
    if (settings_.host->kind() == MemberKind::native) adopted(own, ticket);
    else instruct(ticket, verb);
  };
  if (next->native && adopt.state.is_tuple(1))
    return release(context, ticket, adopt.state[0], take_over);
  if (adopt.state.is_tuple(1) && !sup_.saved->has_state(ticket.id))
    dropped_.report(context, *settings_.host, key_of(ticket),
                    "no migrate has run, and a BEAM process cannot load a C++ state");
  if (!next->awaits_state) return take_over(context);
  local_.restore(context, ticket.id, Role::candidate,
                 [this, ticket, take_over](ProcessContext& own, Result<std::optional<Term>> state) {
                   if (!state) return fail(own, ticket, state.error());
                   release(own, ticket, *state, take_over);
                 });
}

bool Instances::run_when_adopted(const Term& id, ProcessWork work) {
  const auto found = candidates_.find(id);
  if (found == candidates_.end() || found->second.place == 0) return false;
  found->second.when_adopted.push_back(std::move(work));
  return true;
}

void Instances::adopted(ProcessContext& context, const Ticket& ticket) {
  if (!candidate(ticket)) return;
  const Candidate next = *candidate(ticket);
  // The instance that a fresh one replaces on this member is retired next.
  if (const auto old = sup_.local->find(ticket.id); old && sup_.local->is_handing_off(old->pid))
    sup_.local->moved_away(ticket.id, context.time().now);
  if (sup_.local->find(ticket.id) || sup_.local->stopping())
    return fail(context, ticket, "another instance has been started here");
  forget_candidate(ticket.id);
  sup_.local->adopt(next.spec, next.pid, next.place);
  store_.adopt(context, key_of(ticket), next.lineage, next.claim);
  for (const ProcessWork& work : next.when_adopted) work(context);
  report(context, ticket, {});
  local_.perform(context);
}

// It is killed, so that its terminate saves nothing.
void Instances::run(ProcessContext& context, const Ticket& ticket, const handoff::Discard&) {
  store_.end(key_of(ticket), Role::candidate);
  const Candidate* const unwanted = candidate(ticket);
  if (unwanted && unwanted->native && unwanted->pid.is_pid())
    stop_native(context, native_, unwanted->pid, NativeKill{}, [](auto&, const auto&) {});
  else if (unwanted) host_.discard(ticket.id, unwanted->token, unwanted->pid);
  // The BEAM has closed the gate for it, unless the old instance here is to open that.
  if (unwanted && unwanted->place != 0 && !sup_.local->find(ticket.id))
    instruct(ticket, atom("resume"));
  if (unwanted) forget_candidate(ticket.id);
}

}  // namespace supervisorring
