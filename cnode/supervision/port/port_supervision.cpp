#include "supervision/port/port_supervision.h"

#include <algorithm>

#include "otp/supervisor/start_attempt.h"
#include "otp/term/answer.h"
#include "supervision/member/shared_state.h"
#include "supervision/port/beam_children.h"
#include "supervision/port/beam_global_sup.h"
#include "supervision/supervisor/local_sup.h"
#include "supervision/supervisor/manager_process.h"

namespace supervisorring {

namespace {

const Term kSetsKey = tuple(atom("nano_ring"), atom("sets"));
constexpr const char* kChanges[] = {"start_child", "terminate_child", "delete_child",
                                    "restart_child"};
// One program repeats a change fewer times than this (supervision/supervisor/make_change.cpp).
constexpr std::int64_t kAttemptsOfAProgram = 8;

Result<LwwSet> read_set(const Term& term) {
  auto received = LwwStruct::from_term(term);
  return received ? member_set(*std::move(received)) : Result<LwwSet>(Error{received.error()});
}

// Takes {Used, Limit}.
ResourceUsage read_usage(const Term& pair) {
  if (!pair.is_tuple(2)) return {};
  return {static_cast<std::uint32_t>(pair[0].as_int64().value_or(0)),
          static_cast<std::uint32_t>(pair[1].as_int64().value_or(0))};
}

std::vector<Term> sorted(const Term& list) {
  std::vector<Term> terms(list.elements().begin(), list.elements().end());
  std::ranges::sort(terms, precedes);
  return terms;
}

// A BEAM that owns no child of the supervisor shows the quarantine of those that do.
bool has_class_of(const SupervisionState& all, const SupervisorState* sup, const ChildKey& child) {
  if (sup == nullptr) return !all.workers.empty();
  if (sup->is_unlisted(child.id))
    return has_class_for(all.workers, sup->flags.on_demand->spec_for(child.id));
  if (const auto view = sup->local ? sup->local->find(child.id) : std::nullopt)
    return has_class_for(all.workers, view->spec);
  const SharedSpec spec = sup->manager ? sup->manager->names().spec_of(child.id) : SharedSpec();
  return spec ? has_class_for(all.workers, *spec) : !all.workers.empty();
}

// A member that cannot own the child leaves the verdict to those that can, while there are any.
ChildFaults::Concern concern_of(SupervisionState& all, const ChildKey& child) {
  using enum ChildFaults::Concern;
  SupervisorState* const sup = all.find(child.supervisor);
  if (sup != nullptr) {
    const OwnerSet& owners = sup->flags.members;
    const bool is_left_out = owners.kind == OwnerSet::Kind::listed &&
                             std::ranges::count(owners.nodes, all.ring.self()) == 0;
    if (is_left_out || owners.kind == OwnerSet::Kind::native)
      return all.resolver.nobody_holds(*sup) ? every_build : none;
  }
  return has_class_of(all, sup, child) ? own_build : none;
}

Term noproc(const Term& function, const Term& arguments) {
  return tuple(atom("exit"),
               tuple(atom("noproc"), tuple(atom("supervisorring"), function, arguments)));
}

Term answer_term(const std::variant<Term, RpcError>& result, const Term& function,
                 const Term& arguments) {
  if (const auto* value = std::get_if<Term>(&result)) return ok_answer(*value);
  const RpcError& failure = std::get<RpcError>(result);
  if (failure.reason.is_tagged("noproc", 2)) return noproc(function, arguments);
  return tuple(failure.kind, failure.reason);
}

// The functions of 'Elixir.NanoRing'. All others are those of `supervisorring`.
bool of_the_ring(const Term& function) {
  return function.is_atom("get_all") || function.is_atom("get_up") ||
         function.is_atom("add_node") || function.is_atom("del_node");
}

Term name_in_table(const Term& function) {
  if (function.is_atom("get_all")) return atom("all");
  return function.is_atom("get_up") ? atom("up") : function;
}

}  // namespace

std::optional<MembershipConfig::Sets> kept_sets(const PortAttach& attach) {
  for (const auto& [key, value] : attach.kept) {
    if (!(key == kSetsKey) || !value.is_tuple(2)) continue;
    auto nodes = read_set(value[0]);
    auto up = read_set(value[1]);
    // Without this name they are of the time before Node.start: the ring begins anew.
    if (nodes && up && nodes->contains(attach.node))
      return MembershipConfig::Sets{std::move(*nodes), std::move(*up)};
  }
  return std::nullopt;
}

PortSupervision::PortSupervision(Node& node, Supervision& supervision,
                                 std::shared_ptr<const PortAttach> attach, Leave leave)
    : node_(node),
      supervision_(supervision),
      attach_(std::move(attach)),
      leave_(std::move(leave)),
      beam_(node, *attach_) {
  supervision_.state()->set_host(beam_, beam_);
  supervision_.state()->faults.set_concern(
      [this](const ChildKey& child) { return concern_of(*supervision_.state(), child); });
  before_ = kept_sets(*attach_);
  node.stand_in(atom("Elixir.NanoRing"), attach_->nano_ring);
  node.stand_in(kSuperSupName, attach_->super_sup);
  node.stand_in(kPeerName, attach_->peer);
  node.on_port_input(
      [this](ProcessContext& context, const Term& input) { handle_input(context, input); });
  node.at_start([this](ProcessContext& context) { take_over(context); });
}

void PortSupervision::use_worker_processes(WorkerRegistry& registry,
                                           WorkerProcesses::HasLibraries has_libraries,
                                           MakeWorkerProbe make_probe) {
  SupervisionState& all = *supervision_.state();
  workers_ = std::make_unique<WorkerProcesses>(node_, all.native, registry, all.faults,
                                               has_libraries, std::move(make_probe));
  beam_.workers = workers_.get();
  node_.define_function(
      "supervisorring", "reload", 0,
      [this](ProcessContext& context, const std::vector<Term>&, RpcDone done) {
        workers_->reload(context, std::move(done));
      },
      Callers::operators);
}

// ---- supervisors ----------------------------------------------------------------------------

void PortSupervision::take_over(ProcessContext& context) {
  for (const PortSupervisor& each : attach_->supervisors) define(context, each, true);
  // The answer comes after the processes above have started.
  context.call(kSuperSupName, atom("is_ready"), CallOptions{},
               [this](ProcessContext&, CallResult) { beam_.order(tuple(atom("ready"))); });
}

void PortSupervision::handle_supervisor(ProcessContext& context, const Term& supervisor) {
  auto parsed = parse_port_supervisor(supervisor);
  if (!parsed) return context.log(LogLevel::error, "the port: " + parsed.error());
  const SupervisorState* known = supervision_.state()->find(parsed->name);
  // The BEAM may start a supervisor again before its last life has ended here. That one ends first.
  if (known && known->phase != SupervisorPhase::down && known->gone)
    return (void)context.call(kSuperSupName, atom("is_ready"), CallOptions{},
                              [this, supervisor](ProcessContext& later, CallResult) {
                                handle_supervisor(later, supervisor);
                              });
  if (known && known->phase != SupervisorPhase::down)
    return beam_.order(tuple(atom("supervisor_refused"), parsed->name, atom("already_running")));
  define_beside_others(context, std::move(*parsed));
}

// A supervisor with a set of members is refused beside a member that runs it and knows no sets. The
// two would disagree about owners.
void PortSupervision::define_beside_others(ProcessContext& context, PortSupervisor given) {
  const auto init = check_init(given.module, tuple(atom("ok"), tuple(given.flags, given.specs)));
  const auto* good = std::get_if<SupervisorInit>(&init);
  if (good == nullptr || good->flags.members.is_all())
    return define(context, std::move(given), false);
  const Term name = given.name, set = to_term(good->flags.members), global = given.global;
  asked_about_.insert_or_assign(name, global);
  supervision_.state()->resolver.find_by_all(
      context, name,
      [this, given = std::move(given), set](ProcessContext& later,
                                            std::vector<Term> found) mutable {
        const auto asked = asked_about_.find(given.name);
        // Its tree on the BEAM has ended meanwhile.
        if (asked == asked_about_.end() || asked->second != given.global) return;
        asked_about_.erase(asked);
        if (found.empty()) return define(later, std::move(given), false);
        const Term reason = tuple(atom("members_refused"), set, Term::list(std::move(found)));
        later.log(LogLevel::error, "supervisor " + to_text(given.name, 200) +
                                       " does not start with members => " + to_text(set, 200) +
                                       " while " + to_text(reason[2], 300) +
                                       " runs it, which places its children by all members");
        beam_.order(tuple(atom("supervisor_refused"), given.name, reason));
      });
}

void PortSupervision::define(ProcessContext& context, PortSupervisor given, bool taken_over) {
  const auto& state = supervision_.state();
  const Term name = given.name;
  auto init = check_init(given.module, tuple(atom("ok"), tuple(given.flags, given.specs)));
  auto* good = std::get_if<SupervisorInit>(&init);
  if (good == nullptr) {
    context.log(LogLevel::error, "supervisor " + to_text(name, 200) +
                                     " does not start: " + to_text(std::get<Term>(init), 500));
    return beam_.order(tuple(atom("supervisor_refused"), name, std::get<Term>(init)));
  }
  state->connected.supervisor_starts(context.time().now);
  SupervisorDefinition definition{name, RemoteDefinition{given.module, node_.name(), given.args}};
  auto sup = std::shared_ptr<SupervisorState>(new SupervisorState{std::move(definition), name});
  sup->module = given.module;
  sup->flags = good->flags;
  sup->static_children = StaticChildren(std::move(good->children));
  sup->handlers = std::move(good->handlers);
  sup->list = sup->make_list(*state->settings.host, state->stores.children);
  beam_.takeover.insert_or_assign(name, std::move(given.children));
  if (taken_over) {
    sup->owners.told_kind = Owners::Told::unknown;  // what the predecessor has told the BEAM
    if (const Term* const kept = beam_.kept(tuple(atom("owners"), name)))
      sup->owners.previous =
          kept->is_atom("all") ? OwnerSet{} : OwnerSet{OwnerSet::Kind::listed, sorted(*kept)};
  }
  state->supervisors.by_name.insert_or_assign(std::string(name.atom_name()), sup);
  beam_.stand_in(name_of_global_sup(name), given.global);
  beam_.stand_in(name, given.local);
  beam_.stand_in(name_of_child_manager(name), given.manager);
  const SpawnOptions options{name_of_global_sup(name), TrapExit::yes, Term()};
  const BeamGlobalSup::Parts parts{state->resolver, state->faults, supervision_};
  if (!context.spawn(std::make_unique<BeamGlobalSup>(beam_, parts, sup), options)) {
    sup->phase = SupervisorPhase::down;
    return beam_.order(tuple(atom("supervisor_refused"), name, atom("already_running")));
  }
  // Its child manager says when the supervisor is up, at this time at the latest.
  if (!taken_over) sup->up_until = context.time().now + kFirstSyncTimeout;
}

void PortSupervision::handle_restarted(ProcessContext& context, const Term& input) {
  if (supervision_.state()->find(input[1]))
    context.send(name_of_global_sup(input[1]),
                 BeamGlobalSup::restarted_message(input[2], input[3]));
}

void PortSupervision::handle_gone(ProcessContext& context, const Term& input) {
  asked_about_.erase(input[1]);
  SupervisorState* sup = supervision_.state()->find(input[1]);
  if (!sup || sup->phase == SupervisorPhase::down) return;
  sup->gone = true;
  context.send(name_of_global_sup(input[1]), BeamGlobalSup::gone_message(input[2]));
}

// ---- children -------------------------------------------------------------------------------

void PortSupervision::handle_report(ProcessContext& context, const Term& input) {
  SupervisorState* const sup = supervision_.state()->find(input[1]);
  if (sup != nullptr && sup->local_box.is_open())
    return sup->local_box.put(context, [sup, input](ProcessContext& own) {
      static_cast<BeamChildren&>(sup->local_process->parts().host).handle_report(own, input);
    });

  // A proxy does not outlive its supervisor.
  if (input[0].is_atom("end_native"))
    beam_.order(tuple(atom("end_proxy"), input[2], atom("shutdown")));
  else if (input[0].is_atom("proxy_started") && input[3].is_tagged("ok", 2))
    beam_.order(tuple(atom("end_proxy"), input[3][1], atom("shutdown")));
}

// ---- inputs ---------------------------------------------------------------------------------

void PortSupervision::answer(const Term& id, Term result) {
  beam_.order(tuple(atom("answer"), id, std::move(result)));
}

void PortSupervision::handle_request(ProcessContext& context, const Term& id, const Term& function,
                                     const Term& arguments) {
  if (!function.is_atom() || !arguments.is_proper_list())
    return answer(id, error_answer(atom("badarg")));

  const Term module = atom(of_the_ring(function) ? "Elixir.NanoRing" : "supervisorring");
  const RpcFunction* const body = node_.function(module, name_in_table(function), arguments.size());
  if (body == nullptr) return answer(id, error_answer(atom("undef")));

  const Term sent = tuple(atom("sent"), id);
  const bool is_change =
      std::ranges::any_of(kChanges, [&](const char* name) { return function.is_atom(name); });
  const bool is_repeated = is_change && beam_.kept(sent) != nullptr;
  if (is_change) beam_.keep(sent, Term());
  std::vector<Term> given(arguments.elements().begin(), arguments.elements().end());
  if (is_repeated && function.is_atom("start_child"))
    given[1] = next_attempt(given[1], context.make_ref(), kAttemptsOfAProgram);

  (*body)(context, std::move(given), [=, this](const std::variant<Term, RpcError>& result) {
    const Term* const value = std::get_if<Term>(&result);
    answer(id, is_repeated && value ? tuple(atom("again"), *value)
                                    : answer_term(result, function, arguments));
    if (is_change) beam_.unkeep(sent);
  });
}

void PortSupervision::handle_leave(ProcessContext& context, const Term& input) {
  if (const auto milliseconds = input[2].as_int64())
    supervision_.state()->leave.timeout = std::chrono::milliseconds(*milliseconds);
  const Term& cause = input[1];
  if (cause.is_atom("forget")) return leave_(context, LeaveCause::forget);
  leave_(context, cause.is_atom("fault") ? LeaveCause::fault : LeaveCause::stop);
}

void PortSupervision::handle_input(ProcessContext& context, const Term& input) {
  if (workers_ && workers_->handle_input(context, input)) return;
  if (input.is_tagged("request", 4)) return handle_request(context, input[1], input[2], input[3]);
  if (input.is_tagged("child_started", 4) || input.is_tagged("child_exited", 4) ||
      input.is_tagged("proxy_started", 4) || input.is_tagged("handoff_done", 4) ||
      (input.is_tagged("end_native", 3) && input[2].is_pid()))
    return handle_report(context, input);
  if (input.is_tagged("supervisor", 2)) return handle_supervisor(context, input[1]);
  if (input.is_tagged("supervisor_restarted", 4)) return handle_restarted(context, input);
  if (input.is_tagged("supervisor_gone", 3)) return handle_gone(context, input);
  if (input.is_tagged("leave", 3)) return handle_leave(context, input);
  if (input.is_tagged("resources", 5)) {
    beam_.resources = {read_usage(input[1]), read_usage(input[2]), read_usage(input[3]),
                       input[4].is_atom("true")};
    return;
  }
  context.log(LogLevel::error, "the port: expected an input, got " + to_text(input, 300));
}

// ---- the ring -------------------------------------------------------------------------------

void PortSupervision::sets_changed(ProcessContext&, const Membership& core) {
  sets_ = tuple(core.node_set().to_term({}), core.up_set().to_term({}));
  // Also while it leaves: a successor needs the other members to hand the children over.
  if (core.takes_part()) beam_.keep(kSetsKey, sets_);
  else beam_.unkeep(kSetsKey);
  send_ring(core);
  for (const Term& event : std::exchange(events_, {})) beam_.order(event);
  // A member that was removed answers no gossip.
  if (core.phase() == Membership::Phase::gone && std::exchange(acks_, false))
    beam_.order(tuple(atom("acks"), atom("false")));
}

void PortSupervision::send_ring(const Membership& core) {
  const RingView& view = supervision_.state()->ring;
  beam_.order(tuple(atom("ring"), Term::list(view.up()), Term::list(view.nodes()),
                    integer(otp_of_hash_format(core.format())), Term::boolean(view.settled()),
                    sets_[0], sets_[1]));
}

// The BEAM hears no news of what the predecessor saw already.
void PortSupervision::ring_changed(const RingChange& seen) {
  RingChange change = seen;
  if (const auto before = std::exchange(before_, std::nullopt)) {
    change.old_nodes = before->nodes.ascending();
    change.old_up = before->up.ascending();
  }
  const auto notify = [this](const char* to, Term event) {
    events_.push_back(tuple(atom("notify"), atom(to), std::move(event)));
  };
  if (change.old_nodes != change.new_nodes)
    notify("nano_ring",
           tuple(atom("new_node_set"), Term::list(change.old_nodes), Term::list(change.new_nodes)));
  if (!change.up_changed()) return;
  notify("nano_ring",
         tuple(atom("new_up_set"), Term::list(change.old_up), Term::list(change.new_up)));
  notify("supervisorring", atom("new_ring"));
}

}  // namespace supervisorring
