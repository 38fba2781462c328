#include "supervision/supervisor/local_requests.h"

#include "cluster/member/shared_terms.h"
#include "cluster/views/remedies.h"
#include "otp/supervisor/start_attempt.h"
#include "supervision/supervisor/change_request.h"
#include "supervision/supervisor/failing_children.h"
#include "supervision/timers/dispatcher.h"

namespace supervisorring {

void LocalRequests::handle_call(ProcessContext& context, const Term& from, const Term& request) {
  accept(context, {SupRequest::parse(request), asked_by::Process{from}});
}

void LocalRequests::accept(ProcessContext& context, Call call) {
  if (!call.request.need) return dispatch(context, std::move(call));
  const Need need = *call.request.need;
  if (need == Need::end || need == Need::entry || suits_any_member(call.request.term()))
    return route(context, call, need);
  // Every member receives the id and the spec of a child that starts.
  const Term failure = atom(call.request.is(Kind::activate) ? "failed" : "error");
  ask_members_to_decode(context, parts_.ring.up(), call.request.term(),
                        [=, this](ProcessContext& in, const std::optional<Term>& refusal) {
                          if (refusal)
                            calls_.answer(in, call.caller, {.value = tuple(failure, *refusal)});
                          else route(in, call, need);
                        });
}

// The call stays here if this member holds the child, or is to start it.
void LocalRequests::route(ProcessContext& context, const Call& call, Need need) {
  const auto routed = [this, call](ProcessContext& own, const Route& route) {
    if (route.kind == Route::Kind::here) {
      if (releases_faults(call.request)) release_first(own, call);
      else if (!delegate(own, call)) dispatch(own, call);
      return;
    }
    if (route.kind == Route::Kind::wait)
      return calls_.answer(own, call.caller, {.value = error_answer(atom("child_server_timeout"))});
    const bool may_retry = has_next_owner(parts_.peers, parts_.views.view(), route.node);
    sup_.router.forward(
        own, parts_.ring, parts_.views, sup_.name, route.node, call.request.routed,
        [this, caller = call.caller, may_retry](ProcessContext& last, const CallResult& result) {
          calls_.answer(last, caller, {.value = answer_of_member(result, may_retry)});
        });
  };
  sup_.router.route(context, call.request.routed, call.request.id, need, routed);
}

void LocalRequests::dispatch(ProcessContext& context, Call call) {
  const SupRequest& request = call.request;
  if (request.is(Kind::delete_child)) return delete_child(context, call);
  // Only processes send the requests that OTP's supervisor does not have.
  if (const auto* const process = std::get_if<asked_by::Process>(&call.caller)) {
    const Term& from = process->from;
    if (request.is(Kind::activate))
      return activator_.activate(context, from, request.id, patience_of(request, context));
    if (request.is(Kind::activate_for))
      return activator_.activate_for(context, from, request.term());
    if (request.is(Kind::fall_back)) return start_for_owner(context, call);
    if (request.is(Kind::edit_messages))
      return editor_.edit(context, from, request.id, request.argument()[1]);
    if (request.is(Kind::server_load))
      return context.reply(from, sup_.servers->load_of(request.id, context.time().now));
    if (request.is(Kind::add_child, Kind::add_child_here) && from.is_tuple(2))
      return add_child(context, from, request.argument());
    if (request.is(Kind::start_new_child) && from.is_tuple(2))
      return start_new_child(context, from, request);
  }
  carry_out(context, std::move(call));
}

void LocalRequests::carry_out(ProcessContext& context, Call call) {
  const SupRequest& request = call.request;
  // A legacy node hands a child over by start_child, with the spec of its own release.
  if (request.is(Kind::start_child) && !parts_.views.view() && sup_.is_static(request.id) &&
      sup_.manager)
    call.request.spec = sup_.manager->names().spec_of(request.id);
  take_up_failing(context, request);
  // A child that waits in backoff can be deleted without being terminated first.
  if (request.is(Kind::delete_child) && sup_.local->awaits_attempt(request.id))
    terminate_here(context, request.id);

  const auto tag = request_tag(call.caller);
  const CallId id = calls_.open(std::move(call.caller));
  // The BEAM repeats its open requests to a new port program, which must not start a child twice.
  const auto begun = tag ? parts_.host.begun_before(*tag, id) : ChildHost::Begun{};
  if (begun.under_way) return;
  if (const auto known = begun.answer ? begun.answer : answered_at_once(request))
    return calls_.close(context, {id, *known});
  note_end_requested(context, request);
  sup_.local->call(id, request.term(), context.time().now, request.spec);
}

void LocalRequests::start_new_child(ProcessContext& context, const Term& from,
                                    const SupRequest& request) {
  // A BEAM waits for its own supervisor, and stores the spec however late that answers.
  const bool is_patient =
      parts_.is_beside_beam() && from[0].is_pid() && from[0].node() == context.node_name();
  if (!is_patient) watch_for_slow_start(context, sup_, request.argument());
  if (!is_repeat(request.argument())) return carry_out(context, {request, asked_by::Process{from}});

  const auto started = [this, from, spec = request.argument()](ProcessContext& own,
                                                               const Term& answer) {
    own.reply(from, answer_to_attempt(sup_, spec, answer));
  };
  carry_out(context, {request, asked_by::Code{started, from[1]}});
}

void LocalRequests::delete_child(ProcessContext& context, const Call& call) {
  const Term id = call.request.id;
  const TermAnswer then = [this, caller = call.caller](ProcessContext& own, const Term& result) {
    calls_.answer(own, caller, {.value = result});
  };
  const auto view = sup_.local->find(id);
  const bool is_refused =
      (view && view->state == Supervisor::ChildState::running) || parts_.minority_refusal();
  if (sup_.is_unlisted(id) && !is_refused && !call.has_read_record) {
    // The owner may change while the server's record is read, so the call is routed anew.
    const Call again{SupRequest::parse(call.request.term()), call.caller, true};
    return activator_.delete_server(
        context, id, [this, again](ProcessContext& own) { accept(own, again); }, then);
  }
  // What the child has saved goes before the answer, since one that is added under its id is new.
  const auto deleted = [this, id, then](ProcessContext& own, const Term& result) {
    if (!result.is_atom("ok")) return then(own, result);
    parts_.dispatcher.forget({sup_.name, id});
    sup_.servers->forget(id);
    parts_.store.remove(own, {sup_.name, id}, answer_in_caller(own, answer_as_term(then)));
  };
  carry_out(context, {call.request, asked_by::Code{deleted, request_tag(call.caller)}});
}

// This is start_child, but it answers only when the list of children has the spec too. That of a
// new child is stored while the child starts.
void LocalRequests::add_child(ProcessContext& context, const Term& from, const Term& spec) {
  if (sup_.flags.on_demand) return context.reply(from, error_answer(atom("on_demand")));
  if (!parts_.views.identity().facts().environment.ground.held_directory.empty())
    return context.reply(from, error_answer(binary(why_waits(parts_.views.identity()))));
  if (sup_.list->is_void(spec)) return context.reply(from, error_answer(atom("superseded")));
  // The supervisor refuses an invalid spec, since the reason depends on its flags.
  auto checked = sup_.list->parse(spec);
  auto* const valid = std::get_if<ChildSpec>(&checked);
  const SharedSpec parsed = valid ? SharedSpec(std::move(*valid)) : SharedSpec();
  const Term* const id = id_in(spec);
  const bool was_there = id && sup_.local->find(*id);
  const bool is_new = id && !was_there && !sup_.list->keeps(*id);
  const auto [listed, child] = to_keep(spec, parsed);
  const auto added = std::make_shared<AddedChild>(parts_.spec_writer, parts_.shared_sup, from,
                                                  listed, child, was_there);
  if (is_new) added->propose();
  SupRequest start = SupRequest::parse(tuple(atom("start_new_child"), spec));
  start.spec = parsed;
  const auto started = [added](ProcessContext& own, const Term& result) {
    added->started(own, result);
  };
  carry_out(context, {std::move(start), asked_by::Code{started, from[1]}});
  if (!is_new || !sup_.list->adds_while_starting()) return;
  // This follows the supervisor's effects, so that a start that fails at once writes nothing.
  context.run_in(context.self(), [this, added, id = *id](ProcessContext& own) {
    if (!added->is_started() && sup_.local->find(id)) added->keep(own);
  });
}

// Returns the spec for the list of children, as a term and parsed. A child that does not move when
// a member joins is pinned to this member.
std::pair<Term, SharedSpec> LocalRequests::to_keep(const Term& spec,
                                                   const SharedSpec& parsed) const {
  if (sup_.flags.rebalance == Rebalance::join || !parsed ||
      parsed->restart == RestartType::temporary)
    return {spec, parsed};
  ChildSpec pinned = *parsed;
  pinned.node = parts_.ring.self();
  return {with_attempt(to_map(pinned), attempt_in(spec)), pinned};
}

std::optional<Term> LocalRequests::answered_at_once(const SupRequest& request) const {
  if (request.is(Kind::which_children) && !sup_.local->stopping()) return which_children_here(sup_);
  if (request.is(Kind::which_child) && !sup_.local->stopping())
    return which_child_here(sup_, request.id);
  if (request.is(Kind::count_children) && !sup_.local->stopping()) return count_children_here(sup_);
  const auto minority = parts_.minority_refusal();
  const bool deletes = request.is(Kind::delete_child);
  // A child on demand that is not active has nothing but its saved state.
  if ((deletes || request.is(Kind::terminate_child)) && activator_.is_passive(request.id))
    return atom("ok");
  // An earlier deletion has not reached the list of children. After `ok`, the caller removes it.
  if (deletes && !minority && !sup_.local->find(request.id) && sup_.list->spreads_itself() &&
      sup_.list->keeps(request.id)) {
    // A member that leaves starts nothing, so the child may only be waiting for an owner.
    if (parts_.ring.leaving())
      return error_answer(tuple(atom("no_member_up"), to_term(sup_.flags.members)));
    const bool is_gone = sup_.manager && sup_.manager->routes().is_gone_for_good(request.id);
    return is_gone ? atom("ok") : error_answer(atom("restarting"));
  }
  // A start between two attempts of the manager would take the id of a child that exists.
  if (request.is(Kind::start_child, Kind::start_new_child) && !minority && sup_.manager &&
      sup_.saved->arbitrates() && !sup_.manager->starts().fails_by_itself(request.id))
    if (const auto failing = sup_.manager->starts().failing_start(request.id))
      if (const SharedSpec spec = sup_.manager->names().spec_of(request.id))
        return error_answer(tuple(failing->reason, to_child_record(*spec, atom("undefined"))));
  // A minority starts nothing, and deletes nothing that the majority may run.
  const bool starts = request.is(Kind::start_child, Kind::start_new_child, Kind::restart_child);
  return starts || deletes ? minority : std::nullopt;
}

void LocalRequests::note_end_requested(ProcessContext& context, const SupRequest& request) {
  const bool terminate = request.is(Kind::terminate_child);
  const bool forget = request.is(Kind::delete_child);
  const auto view = terminate || forget ? sup_.local->find(request.id) : std::nullopt;
  if (!view || !sup_.manager) return;
  // A deletion ends no child that runs or starts.
  if (forget && view->state != Supervisor::ChildState::down &&
      view->state != Supervisor::ChildState::stopping)
    return;
  // The manager reads the table, so it has to know why a child is gone before it sees that.
  sup_.manager->end_requested(request.id, context.time().now);
  if (forget && view->state == Supervisor::ChildState::down) {
    sup_.manager->names().deleted(request.id, context.time().now);
    // A legacy node does not announce its deletions.
    sup_.list->amend(request.id, {});
  }
  sup_.manager_box.notify(context, MemberEvent::end_requested);
}

// ---- children that their owner declines ------------------------------------------------------

bool LocalRequests::delegate(ProcessContext& context, const Call& call) {
  const auto answered = [this, caller = call.caller](ProcessContext& own,
                                                     const CallResult& result) {
    calls_.answer(own, caller, {.value = answer_of_member(result, true)});
  };
  return !parts_.minority_refusal() && delegation_.start(context, call.request, answered);
}

void LocalRequests::start_for_owner(ProcessContext& context, const Call& call) {
  Call start{SupRequest::parse(call.request.argument()), call.caller};
  const Term id = start.request.id;
  const bool is_start = start.request.is(Kind::start_child, Kind::start_new_child, Kind::add_child);
  if (!is_start || !delegation_.accept(id, call.request.term()))
    return calls_.answer(context, call.caller, {.value = atom("declined")});

  // The code on this member defines the static children.
  if (start.request.is(Kind::start_child))
    start.request.spec = sup_.manager->names().static_spec(id);
  dispatch(context, std::move(start));
  sup_.tell_manager(
      context, [id](ChildManager& manager, Instant now) { manager.delegation_begun(id, now); });
}

// ---- children that cannot start --------------------------------------------------------------

// A restart or a deletion releases a child that does not run from its faults.
bool LocalRequests::releases_faults(const SupRequest& request) const {
  if (!request.is(Kind::restart_child, Kind::delete_child) || parts_.ring.minority()) return false;
  const auto view = sup_.local->find(request.id);
  const ChildKey child{sup_.name, request.id};
  return (parts_.faults.has(child) || parts_.faults.bars_start(child)) &&
         !(view && view->pid.is_pid());
}

void LocalRequests::release_first(ProcessContext& context, const Call& call) {
  const SupRequest& request = call.request;
  take_up_failing(context, request);
  // Otherwise its next attempt could come between the release and the request.
  if (sup_.local->awaits_attempt(request.id) && request.is(Kind::delete_child))
    terminate_here(context, request.id);
  const bool is_unknown = !sup_.local->find(request.id) && !sup_.list->keeps(request.id);
  const auto released = [=, this](ProcessContext& own, const Term& result) {
    const bool is_server = sup_.is_unlisted(request.id), deletes = request.is(Kind::delete_child);
    // The first start of such a child has killed its node before its spec was stored.
    if (!result.is_atom("ok") || (is_unknown && !is_server && deletes))
      calls_.answer(own, call.caller, {.value = result});
    else if (is_unknown && is_server && !deletes)
      calls_.answer(own, call.caller, {.value = ok_answer(atom("undefined"))});
    else dispatch(own, call);
  };
  parts_.faults.release(context, {sup_.name, request.id},
                        answer_in_caller(context, answer_as_term(released)));
}

// The supervisor's table takes over a child whose start the manager tries again.
void LocalRequests::take_up_failing(ProcessContext& context, const SupRequest& request) {
  if (!request.is(Kind::terminate_child, Kind::restart_child, Kind::delete_child) || !sup_.manager)
    return;
  const Term& id = request.id;
  if (sup_.manager->starts().is_starting(id)) {
    if (request.is(Kind::terminate_child)) sup_.local->keep_if_start_fails(id);
    return;
  }
  const SharedSpec spec =
      sup_.manager->starts().fails_by_itself(id) ? sup_.manager->names().spec_of(id) : SharedSpec();
  const auto failing = sup_.manager->starts().failing_start(id);
  if (!spec || !failing) return;
  sup_.local->adopt_failing(spec, failing->reason, context.time().now);
  sup_.manager->starts().stop_trying(id);
}

void LocalRequests::terminate_here(ProcessContext& context, const Term& id) {
  note_end_requested(context, SupRequest::parse(tuple(atom("terminate_child"), id)));
  calls_.tell(context, "terminate_child", id);
}

}  // namespace supervisorring
