#include "api/calls/call.h"

#include <algorithm>
#include <utility>

#include "api/calls/relayed_call.h"
#include "api/calls/remote_requests.h"
#include "api/calls/retried_call.h"
#include "api/calls/server_call.h"
#include "api/rpc/answers.h"
#include "cluster/crdt/mutation.h"
#include "otp/term/answer.h"
#include "placement/watches/availability.h"

namespace supervisorring {

namespace {

constexpr Duration kFirstPause = std::chrono::milliseconds(10);
// A child that does not run for so long is not about to be started.
constexpr Duration kNoSignOfLife = std::chrono::seconds(2);
// The owner may take 10 s for a start, and the list of children is written after that.
constexpr std::chrono::seconds kAtHostTimeout{25};
constexpr std::chrono::seconds kCastAllTimeout{5};  // as for one cast

class ChildCall final : public RetriedCall {
 public:
  ChildCall(const Supervisors& supervisors, OwnerResolver& resolver, std::vector<Term> arguments,
            Duration timeout, RpcDone done)
      : RetriedCall(std::move(arguments), timeout, kFirstPause, std::move(done)),
        supervisors_(supervisors),
        resolver_(resolver) {
    if (supervisor() != nullptr) report_to(supervisor()->servers);
  }

 private:
  SupervisorState* supervisor() const { return supervisors_.find(arguments_[0]); }

  void attempt(ProcessContext& context) override {
    if (std::exchange(is_first_attempt_, false) && call_as_before(context)) return;
    context.erpc(context.node_name(), atom("supervisorring"), atom("place"),
                 {arguments_[0], arguments_[1]}, left(context),
                 [this](ProcessContext& own, const CallResult& place) {
                   if (!place.ok) return pass_on(own, place);
                   if (place.value.is_tagged("gate", 2) || place.value.is_tagged("pid", 2))
                     remember(own, place.value[1]);
                   if (place.value.is_tagged("gate", 2)) return call_there(own, place.value[1]);
                   if (place.value.is_tuple(2)) return call(own, place.value[1]);
                   ask_owner(own);
                 });
  }

  // Returns false unless the child has been found at its owner lately.
  bool call_as_before(ProcessContext& context) {
    SupervisorState* const sup = supervisor();
    if (sup == nullptr || !sup->runs()) return false;
    const auto owner = resolver_.owner_of(*sup, arguments_[1]).node;
    if (!owner || *owner == context.node_name() || !context.is_connected(*owner)) return false;

    // A handoff or a failover changes the owner, so the old instance gets no further call.
    const auto cached = sup->called_children.find(arguments_[1], context.time().now);
    if (!cached || (cached->is_pid() ? cached->node() : *cached) != *owner) return false;
    if (cached->is_pid()) call(context, *cached);
    else call_there(context, *owner);
    return true;
  }

  // `place` is the child's pid, or the BEAM that makes the calls.
  void remember(ProcessContext& context, const Term& place) const {
    if (SupervisorState* const sup = supervisor())
      sup->called_children.add(arguments_[1], place, context.time().now);
  }

  // Only its owner knows whether the child is in backoff.
  void ask_owner(ProcessContext& context) {
    const std::vector<Term> child{arguments_[0], arguments_[1]};
    const auto explained = [this](ProcessContext& own, const CallResult& answer) {
      const Term* const failure = answer.value.is_map() ? answer.value.find("failure") : nullptr;
      if (failure && failure->is_map() && !failure->at("state").is_atom("retrying"))
        return fail(own, tuple(failure->at("state"), failure->at("reason")));
      if (is_on_its_way(answer)) return wait_anew(own);
      conclude_if_serving(own, answer);
    };
    context.erpc(context.node_name(), atom("supervisorring"), atom("find"), child, left(context),
                 [=, this](ProcessContext& own, const CallResult& owner) {
                   if (!owner.ok || !owner.value.is_atom()) return explained(own, owner);
                   own.erpc(owner.value, atom("supervisorring"), atom("explain"), child,
                            patience(own), explained);
                 });
  }

  // An owner that hangs is given up early, though later each time, since it may just be far away.
  Duration patience(ProcessContext& context) const {
    return std::min(left(context), std::max(kLongestPause, elapsed(context) / 2));
  }

  // An owner without a quorum runs no child, and its list may be out of date.
  void conclude_if_serving(ProcessContext& context, const CallResult& explained) {
    const Term owner = explained.value.is_map() ? explained.value.at("node") : context.node_name();
    context.erpc(owner, atom("supervisorring"), atom("is_serving"), {}, patience(context),
                 [this](ProcessContext& own, const CallResult& serves) {
                   if (!serves.value.is_atom("true")) return wait_anew(own);
                   if (elapsed(own) - last_sign_ > kNoSignOfLife) return fail(own, atom("noproc"));
                   again(own);
                 });
  }

  void wait_anew(ProcessContext& context) {
    last_sign_ = elapsed(context);
    again(context);
  }

  void call_there(ProcessContext& context, const Term& node) {
    auto arguments = arguments_;
    arguments[3] =
        integer(std::chrono::duration_cast<std::chrono::milliseconds>(left(context)).count());
    context.erpc(node, atom("supervisorring"), atom("call"), std::move(arguments), left(context),
                 [this](ProcessContext& own, const CallResult& result) { pass_on(own, result); });
  }

  void call(ProcessContext& context, const Term& pid) {
    called_ = pid;
    context.call(pid, arguments_[2], {left(context)},
                 [this](ProcessContext& own, const CallResult& result) {
                   if (result.ok) return pass_on(own, result);
                   if (SupervisorState* const sup = supervisor())
                     sup->called_children.erase(arguments_[1]);
                   if (mutated(Mutation::repeat_call)) return again(own);
                   repeat_if_undelivered(own, result.value);
                 });
  }

  void pass_on(ProcessContext& context, const CallResult& result) {
    const Term& value = result.value;
    if (result.ok) finish(context, value);
    else if (value.is_tagged("erpc", 2) && value[1].is_atom("timeout")) fail(context, value[1]);
    else if (value.is_tagged("exit", 2)) finish(context, RpcError{value[0], value[1]});
    else finish(context, RpcError{atom("error"), value});
  }

  const Supervisors& supervisors_;
  OwnerResolver& resolver_;
  bool is_first_attempt_ = true;
  Duration last_sign_{};  // when there was last a reason to expect the child, as elapsed() counts
};

struct CallParts {
  const Supervisors& supervisors;
  OwnerResolver& resolver;
  RemoteSupervisors& remote;
};

void begin_call(ProcessContext&, CallParts, std::vector<Term> arguments, const CallSettings&,
                const RpcDone&);

// Only the supervisor's definition tells whether the call needs an id.
class CallAfterDefinition final : public RetriedCall {
 public:
  CallAfterDefinition(CallParts parts, std::vector<Term> arguments, const CallSettings& settings,
                      const RpcDone& done)
      : RetriedCall(std::move(arguments), settings.timeout, kFirstPause, done),
        parts_(parts),
        settings_(settings),
        answer_(done) {}

  static bool is_needed(const SupervisorState* sup) {
    return sup != nullptr && sup->phase == SupervisorPhase::reading;
  }

 private:
  void attempt(ProcessContext& context) override {
    if (is_needed(parts_.supervisors.find(arguments_[0]))) return again(context);
    settings_.timeout = std::chrono::floor<std::chrono::milliseconds>(left(context));
    begin_call(context, parts_, arguments_, settings_, answer_);
    context.exit(atom("normal"));
  }

  const CallParts parts_;
  CallSettings settings_;
  const RpcDone answer_;
};

void begin_call(ProcessContext& context, CallParts parts, std::vector<Term> arguments,
                const CallSettings& settings, const RpcDone& done) {
  arguments[3] = integer(settings.timeout.count());
  const SupervisorState* const sup = parts.supervisors.find(arguments[0]);
  std::unique_ptr<Process> call;
  if (!sup && arguments[0].is_atom())
    call = make_remote_call(
        {parts.remote, arguments[0], arguments[1], arguments[2], settings, false, done});
  else if (CallAfterDefinition::is_needed(sup))
    call = std::make_unique<CallAfterDefinition>(parts, std::move(arguments), settings, done);
  else if (sup && sup->flags.on_demand)
    call =
        make_server_call(parts.supervisors, parts.resolver, std::move(arguments), settings, done);
  else if (settings.needs_server()) return done(RpcError{atom("error"), atom("not_on_demand")});
  else
    call = std::make_unique<ChildCall>(parts.supervisors, parts.resolver, std::move(arguments),
                                       settings.timeout, done);
  spawn_request(context, std::move(call), done);
}

// In an outage, the exit has [{timeout, Ms}, {unavailable, Text}] for the timeout, as on a BEAM.
RpcDone naming_outage(const Availability& availability, Instant began, RpcDone done) {
  return [&availability, began, done = std::move(done)](std::variant<Term, RpcError> result) {
    auto* const error = std::get_if<RpcError>(&result);
    const Term exit = error ? error->reason : Term();
    if (!exit.is_tuple(2) || !exit[1].is_tagged("supervisorring", 3))
      return done(std::move(result));
    const Term& call = exit[1][2];
    const std::string cause = availability.why_not(began);
    if (!cause.empty() && call.is_proper_list() && call.size() == 4 && call[3].is_int64()) {
      const Term options =
          list({tuple(atom("timeout"), call[3]), tuple(atom("unavailable"), binary(cause))});
      error->reason =
          tuple(exit[0], tuple(exit[1][0], exit[1][1], list({call[0], call[1], call[2], options})));
    }
    done(std::move(result));
  };
}

Term may_repeat(const Supervisors& supervisors, const AmbiguousExits& ambiguous_exits,
                const Term& name, const Term& pid) {
  const SupervisorState* const sup = supervisors.find(name);
  if (sup && sup->local && sup->local->id_of(pid)) return atom("not_yet");
  return Term::boolean(!ambiguous_exits.contains(pid));
}

void at_host(ProcessContext& context, const Node& node, CallParts parts,
             const std::vector<Term>& arguments, const RpcDone& done) {
  static constexpr std::string_view kFunctions[] = {
      "find",          "start_child",  "terminate_child",
      "restart_child", "delete_child", "carry_out_removal"};
  const Term &supervisor = arguments[0], &function = arguments[1], &what = arguments[2];
  if (!function.is_atom() || std::ranges::count(kFunctions, function.atom_name()) == 0)
    return done(bad_argument());
  if (!supervisor.is_atom() || parts.supervisors.find(supervisor))
    return (*node.function(atom("supervisorring"), function, 2))(context, {supervisor, what}, done);
  spawn_request(
      context,
      make_remote_apply({parts.remote, supervisor, what, function, {kAtHostTimeout}, false, done}),
      done);
}

void begin_cast(ProcessContext& context, CallParts parts, const std::vector<Term>& arguments,
                const RpcDone& done) {
  const auto settings = CallSettings::read(arguments[3]);
  if (!settings || !arguments[0].is_atom()) return done(bad_argument());

  RemoteRequest cast{parts.remote, arguments[0], arguments[1], arguments[2],
                     *settings,    false,        done};
  const SupervisorState* const sup = parts.supervisors.find(arguments[0]);
  if (sup != nullptr && !CallAfterDefinition::is_needed(sup))
    cast.own_host = {context.node_name(), static_cast<bool>(sup->flags.on_demand)};
  spawn_request(context, make_remote_cast(std::move(cast)), done);
}

// Returns false if the child's node has taken none. A legacy node lacks the function.
void cast_all(ProcessContext& context, RemoteSupervisors& remote,
              const std::vector<Term>& arguments, const RpcDone& done) {
  const auto place = remote.place(arguments[0]);
  if (!place || !remote.is_known_up(place->pid.node(), context.time().now))
    return done(Term::boolean(false));

  const Term node = place->pid.node();
  const auto answered = [&remote, node, done](ProcessContext& own, const CallResult& answer) {
    const Term reason = exit_reason(answer.value);
    const bool is_undefined = reason.is_tagged("exception", 3) && reason[1].is_atom("undef");
    if (is_undefined || reason.is_atom("noproc")) return done(Term::boolean(false));
    if (!answer.ok) return done(RpcError{atom("exit"), reason});

    remote.note_reply(node, own.time().now);
    done(answer.value);
  };
  context.erpc(node, atom("supervisorring_gate"), atom("cast_all"), arguments, kCastAllTimeout,
               answered);
}

}  // namespace

void define_call(Node& node, const Supervisors& supervisors, OwnerResolver& resolver,
                 const AmbiguousExits& ambiguous_exits, const Availability& availability,
                 const RingView& ring) {
  node.define_function(
      "supervisorring", "may_repeat", 2,
      [&supervisors, &ambiguous_exits](ProcessContext&, std::vector<Term> arguments, RpcDone done) {
        done(may_repeat(supervisors, ambiguous_exits, arguments[0], arguments[1]));
      });
  const auto remote = std::make_shared<RemoteSupervisors>([&ring] { return ring.up(); });
  node.define_function(
      "supervisorring", "at_host", 3,
      [&node, &supervisors, &resolver, remote](
          ProcessContext& context, const std::vector<Term>& arguments, const RpcDone& done) {
        at_host(context, node, {supervisors, resolver, *remote}, arguments, done);
      });
  const auto call = [&supervisors, &resolver, &availability, remote](
                        ProcessContext& context, std::vector<Term> arguments, const RpcDone& done) {
    const auto settings = CallSettings::read(arguments[3]);
    if (!settings) return done(bad_argument());
    if (const auto warning = settings->take_warning()) context.log(LogLevel::warning, *warning);
    begin_call(context, {supervisors, resolver, *remote}, std::move(arguments), *settings,
               naming_outage(availability, context.time().now, done));
  };
  node.define_function("supervisorring", "call", 4, call);
  for (const char* const name : {"cast", "cast_in_order"})
    node.define_function(
        "supervisorring", name, 4,
        [&supervisors, &resolver, remote](ProcessContext& context,
                                          const std::vector<Term>& arguments, const RpcDone& done) {
          begin_cast(context, {supervisors, resolver, *remote}, arguments, done);
        });
  node.define_function(
      "supervisorring", "cast_all", 2,
      [remote](ProcessContext& context, const std::vector<Term>& arguments, const RpcDone& done) {
        cast_all(context, *remote, arguments, done);
      });
  define_call_outcomes(node, supervisors);
  define_relay(node, supervisors);
  node.define_function(
      "supervisorring", "is_serving", 0,
      [&availability](ProcessContext& context, const std::vector<Term>&, const RpcDone& done) {
        done(Term::boolean(availability.why_not(context.time().now).empty()));
      });
}

}  // namespace supervisorring
