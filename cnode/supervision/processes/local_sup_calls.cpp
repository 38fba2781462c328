// What others ask of a supervisor: OTP's requests, from here and from other members, and those of
// the child manager.
#include "cluster/gossip/partition.h"
#include "cluster/member/shared_terms.h"
#include "otp/supervisor/start_answer.h"
#include "otp/supervisor/start_attempt.h"
#include "supervision/processes/change_request.h"
#include "supervision/processes/failing_children.h"
#include "supervision/processes/join_check.h"
#include "supervision/processes/local_sup.h"
#include "supervision/processes/spec_writer.h"
#include "supervision/timers/dispatcher.h"

namespace supervisorring {

namespace {

// Returns the child that the request is for, and what it needs of that child.
std::optional<std::pair<Term, Need>> need_of(const Term& request) {
  if (!request.is_tuple(2) || !request[0].is_atom()) return std::nullopt;
  const std::string_view what = request[0].atom_name();
  const Term& argument = request[1];
  if (what == "terminate_child") return std::pair(argument, Need::end);
  if (what == "activate") return std::pair(argument, Need::start);
  if (what == "restart_child" || what == "delete_child" || what == "get_childspec")
    return std::pair(argument, Need::entry);
  const Term* const id = id_in(argument);
  if (!id) return std::nullopt;
  if (what == "add_child_here") return std::pair(*id, Need::start_here);
  if (what == "start_child") return std::pair(*id, Need::start_placed);
  if (what != "add_child" && what != "start_new_child") return std::nullopt;
  return std::pair(*id,
                   argument.is_map() && argument.find("node") ? Need::start_placed : Need::start);
}

// supervisor:which_child/2 of OTP 28.
Term which_child_of(const Term& children, const Term& id) {
  for (const Term& child : children.elements())
    if (child[0] == id) return ok_answer(child);
  return error_answer(atom("not_found"));
}

}  // namespace

// `here` carries the request out if this member holds the child, or is to start it. Otherwise
// `elsewhere` gets the holder's answer.
void LocalSup::route(ProcessContext& context, const Term& request, Here here, Answer elsewhere) {
  const Router::Routed routed = Router::unwrap(request);
  const auto need = need_of(routed.request);
  if (!need) return here(context, routed.request);
  if (need->second == Need::end || need->second == Need::entry || suits_any_member(request))
    return route_by_id(context, routed, *need, std::move(here), std::move(elsewhere));
  // Every member receives the id and the spec of a child that starts.
  const Term failure = atom(routed.request[0].is_atom("activate") ? "failed" : "error");
  ask_members_to_decode(
      context, parts_.ring.up(), routed.request,
      [=, this, need = *need](ProcessContext& in, const std::optional<Term>& refusal) {
        if (refusal) elsewhere(in, tuple(failure, *refusal));
        else route_by_id(in, routed, need, here, elsewhere);
      });
}

void LocalSup::route_by_id(ProcessContext& context, const Router::Routed& routed,
                           const std::pair<Term, Need>& need, Here here, Answer elsewhere) {
  sup_->router.route(
      context, routed, need.first, need.second,
      [this, routed, here = std::move(here), elsewhere = std::move(elsewhere)](ProcessContext& own,
                                                                               const Route& route) {
        if (route.kind == Route::Kind::here)
          return release_first(own, routed.request, here, elsewhere), perform(own);
        if (route.kind == Route::Kind::wait)
          return elsewhere(own, error_answer(atom("child_server_timeout")));
        sup_->router.forward(
            own, parts_.ring, parts_.views, sup_->name, route.node, routed,
            [elsewhere, may_retry = has_next_owner(parts_.peers, parts_.views.view(), route.node)](
                ProcessContext& last, const CallResult& answer) {
              elsewhere(last, answer_of_member(answer, may_retry));
            });
      });
}

void LocalSup::handle_call(ProcessContext& context, const Term& from, const Term& request) {
  route(
      context, request,
      [this, from](ProcessContext& own, const Term& here) { call_here(own, from, here); },
      [from](ProcessContext& own, const Term& answer) { own.reply(from, answer); });
}

void LocalSup::call_here(ProcessContext& context, const Term& from, const Term& request) {
  if (request.is_tagged("activate", 2)) return activate(context, from, request[1]);
  if (request.is_tagged("activate_for", 4)) return activate_for(context, from, request);
  if ((request.is_tagged("add_child", 2) || request.is_tagged("add_child_here", 2)) &&
      from.is_tuple(2))
    return add_child(context, from, request[1]);
  if (request.is_tagged("delete_child", 2) && from.is_tuple(2))
    return request_here(context, from[1], request,
                        [from](ProcessContext& own, const Term& done) { own.reply(from, done); });
  prepare_failing(context, request);
  const CallId id = next_call_++;
  if (from.is_tuple(2)) {
    const auto begun = host_->begun_before(from[1], id);
    if (begun.answer) return context.reply(from, *begun.answer);
    if (begun.under_way) return void(callers_[id] = from);
  }
  if (const auto answer = answered_at_once(request)) return context.reply(from, *answer);
  callers_[id] = from;
  note_end_requested(context, request);
  sup_->local->call(id, request, context.time().now);
}

// start_child, answered when the supervisor's list has the child, too. A new child is written down
// while it starts.
void LocalSup::add_child(ProcessContext& context, const Term& from, const Term& spec) {
  if (sup_->flags.on_demand) return context.reply(from, error_answer(atom("on_demand")));
  if (sup_->list->is_void(spec)) return context.reply(from, error_answer(atom("superseded")));
  if (add_on_beam(context, from, spec)) return;
  const Term* const id = id_in(spec);
  const bool was_there = id && sup_->local->find(*id);
  const bool is_new = id && !was_there && !sup_->list->keeps(*id);
  const auto added =
      std::make_shared<AddedChild>(parts_.keeper, sup_, from, to_keep(spec), was_there);
  request_here(context, from[1], tuple(atom("start_new_child"), spec),
               [added](ProcessContext& own, const Term& answer) { added->started(own, answer); });
  if (is_new && !added->is_started() && sup_->local->find(*id) && sup_->list->adds_while_starting())
    added->keep(context);
}

// A child that has no C++ class here is started by a BEAM that may own it. Its supervisor's other
// children then go there, too.
bool LocalSup::add_on_beam(ProcessContext& context, const Term& from, const Term& spec) {
  if (parts_.settings.host->kind() != MemberKind::native) return false;
  const auto checked = check_child_spec(spec, std::nullopt);
  const auto* const child = std::get_if<ChildSpec>(&checked);
  if (!child || has_class_for(parts_.workers, *child)) return false;
  const auto owners = parts_.resolver.ring_of(*sup_);
  const auto beam = std::ranges::find_if(parts_.peers.connected, [&](const auto& each) {
    return each.second.is_beam() && each.second.hello->runs(sup_->name) && owners->has(each.first);
  });
  if (beam == parts_.peers.connected.end()) return false;
  context.call(
      tuple(sup_->name, beam->first), tuple(atom("add_child_here"), spec), {kChangeTimeout},
      [this, from, lacks = without_class({*child}, [](const auto&) { return false; })](
          ProcessContext& own, const CallResult& answer) {
        if (answer.ok && read_start_answer(answer.value).kind == StartAnswer::Kind::started)
          parts_.resolver.leave_to_beams(own, *sup_, lacks);
        own.answer(from, answer);
      });
  return true;
}

// What the list says of a child that runs here. One that does not move when a member joins is
// pinned to this member.
Term LocalSup::to_keep(const Term& spec) const {
  auto checked = check_child_spec(spec, std::nullopt);
  auto* const child = std::get_if<ChildSpec>(&checked);
  if (sup_->flags.rebalance == Rebalance::join || !child ||
      child->restart == RestartType::temporary)
    return spec;
  child->node = parts_.ring.self();
  return with_attempt(to_map(*child), attempt_in(spec));
}

bool LocalSup::is_in_minority() const {
  return parts_.ring.minority() || (sup_->manager && sup_->manager->stands_down());
}

std::optional<Term> LocalSup::answered_at_once(const Term& request) const {
  if (request.is_atom("which_children") && !sup_->local->stopping())
    return which_children_here(*sup_);
  if (request.is_tagged("which_child", 2) && !sup_->local->stopping())
    return which_child_of(which_children_here(*sup_), request[1]);
  if (request.is_atom("count_children") && !sup_->local->stopping())
    return count_children_here(*sup_);
  const bool minority = is_in_minority();
  const bool deletes = request.is_tagged("delete_child", 2);
  // A child on demand that is not active has nothing but its saved state.
  if ((deletes || request.is_tagged("terminate_child", 2)) && is_passive(request[1]))
    return atom("ok");
  // It was deleted before, but the members' list did not hear of that: who asks again tells it.
  if (deletes && !minority && !sup_->local->find(request[1]) && sup_->list->spreads_itself() &&
      sup_->list->keeps(request[1])) {
    // A member that leaves starts nothing, so the child may only be waiting for an owner.
    if (parts_.ring.leaving())
      return error_answer(tuple(atom("no_member_up"), to_term(sup_->flags.members)));
    const bool is_gone = sup_->manager && sup_->manager->is_gone_for_good(request[1]);
    return is_gone ? atom("ok") : error_answer(atom("restarting"));
  }
  // A minority starts nothing, and deletes nothing that the majority may run.
  const bool starts = request.is_tagged("start_child", 2) ||
                      request.is_tagged("start_new_child", 2) ||
                      request.is_tagged("restart_child", 2);
  if (!minority || !(starts || deletes)) return std::nullopt;
  return tuple(atom("error"), minority_term(parts_.ring.nodes(), parts_.ring.up()));
}

void LocalSup::note_end_requested(ProcessContext& context, const Term& request) {
  const bool terminate = request.is_tagged("terminate_child", 2);
  const bool forget = request.is_tagged("delete_child", 2);
  const auto view = terminate || forget ? sup_->local->find(request[1]) : std::nullopt;
  if (!view || !sup_->manager) return;
  // A deletion ends no child that runs or starts.
  if (forget && view->state != Supervisor::ChildState::down &&
      view->state != Supervisor::ChildState::stopping)
    return;
  // The manager reads the table, so it has to know why a child is gone before it sees that.
  sup_->manager->end_requested(request[1], context.time().now);
  if (forget && view->state == Supervisor::ChildState::down)
    sup_->manager->delete_requested(request[1], context.time().now);
  to_manager(context, [](ChildManager&, Instant) {});
}

// What a deleted child has saved goes before the answer: one that is added under its id is new.
LocalSup::Answer LocalSup::after_forgetting(const Term& id, Answer then) {
  return [=, this](ProcessContext& context, const Term& answer) {
    if (!answer.is_atom("ok")) return then(context, answer);
    const auto removed = [=, self = context.self()](ProcessContext& in, const Term& result) {
      in.run_in(self, [=](ProcessContext& own) { then(own, result); });
    };
    parts_.dispatcher.forget({sup_->name, id});
    parts_.store.remove(context, {sup_->name, id}, removed);
  };
}

void LocalSup::request(ProcessContext& context, const Term& tag, const Term& request, Answer then) {
  route(
      context, request,
      [this, tag, then](ProcessContext& own, const Term& here) {
        request_here(own, tag, here, then);
      },
      then);
}

void LocalSup::request_here(ProcessContext& context, const Term& tag, const Term& request,
                            Answer then) {
  if (request.is_tagged("delete_child", 2) && sup_->is_unlisted(request[1]))
    delete_server(context, tag, request[1], then);
  else carry_out(context, tag, request, std::move(then));
}

void LocalSup::carry_out(ProcessContext& context, const Term& tag, const Term& request,
                         Answer then) {
  if (request.is_tagged("delete_child", 2)) then = after_forgetting(request[1], std::move(then));
  prepare_failing(context, request);
  const CallId id = next_call_++;
  const auto begun = host_->begun_before(tag, id);
  if (begun.answer) return then(context, *begun.answer);
  if (!begun.under_way)
    if (const auto answer = answered_at_once(request)) return then(context, *answer);
  answers_[id] = std::move(then);
  tags_[id] = tag;
  if (begun.under_way) return;
  note_end_requested(context, request);
  sup_->local->call(id, request, context.time().now);
  perform(context);
}

Term LocalSup::tag_of(CallId call) const {
  if (const auto tag = tags_.find(call); tag != tags_.end()) return tag->second;
  const auto caller = callers_.find(call);
  return caller == callers_.end() || !caller->second.is_tuple(2) ? atom("none") : caller->second[1];
}

void LocalSup::call(ProcessContext& context, const Term& request, Answer then) {
  const CallId id = next_call_++;
  answers_[id] = std::move(then);
  sup_->local->call(id, request, context.time().now);
  perform(context);
}

}  // namespace supervisorring
