#include "api/calls/relayed_call.h"

#include <algorithm>
#include <chrono>
#include <utility>
#include <vector>

#include "supervision/supervisor/sup_request.h"
#include "worker/server/call_format.h"
#include "worker/server/wall_time.h"

namespace supervisorring {
namespace {

struct RelayArguments {
  Term supervisor, id, request, caller;
  Duration timeout;

  // Takes [{Supervisor, Id}, Request, Caller, Borrower, TimeoutMs]. A C node lends no children.
  static std::optional<RelayArguments> read(const Term& given) {
    if (!given.is_proper_list() || given.size() != 5) return std::nullopt;
    const Term &child = given[0], &caller = given[2];
    const auto timeout_ms = given[4].as_int64();
    if (!child.is_tuple(2) || !caller.is_pid() || !timeout_ms) return std::nullopt;

    const auto timeout = std::clamp<std::chrono::milliseconds>(
        std::chrono::milliseconds(*timeout_ms), {}, server::kLongestTimeout);
    return RelayArguments{child[0], child[1], given[1], caller, timeout};
  }
};

Term encoded(const relay::Called& called) {
  const auto& [answer, instance] = called;
  if (!answer.ok) return tuple(atom("down"), instance->pid, answer.value);
  return tuple(atom("reply"), answer.value, tuple(atom("pid"), instance->pid));
}
Term encoded(const relay::NotStarted& failure) {
  return tuple(atom("unsent"), tuple(atom("failed"), failure.reason));
}
Term encoded(const relay::Unsent& unsent) {
  return tuple(atom("unsent"), atom(unsent.is_worth_asking_again ? "again" : "none"));
}

bool is_past_deadline(const Term& message, WallMs now) {
  const auto call = ServerCall::from(message);
  return call.id && call.id->deadline() < now;
}

void activate_and_call(ProcessContext& context, const RelayArguments& relayed,
                       const RpcDone& done) {
  // A request that a partition has held back would run after the later ones of its caller. If only
  // the clocks differ, the caller still waits, and makes the call itself.
  if (is_past_deadline(relayed.request, wall_ms(context))) return done(encoded(relay::Unsent{}));

  const Instant deadline = context.time().now + relayed.timeout;
  const auto activated = [=](ProcessContext& own, const CallResult& answer) {
    const Term value = answer.ok ? answer.value : Term();
    if (value.is_tagged("failed", 2)) return done(encoded(relay::NotStarted{value[1]}));
    if (!value.is_tagged("ok", 2) || !value[1].is_pid())
      return done(encoded(relay::Unsent{.is_worth_asking_again = true}));

    // Only the caller's own node would notice that another member has been declared down.
    const Term& pid = value[1];
    if (pid.node() != own.node_name()) return done(encoded(relay::Unsent{}));
    if (is_past_deadline(relayed.request, wall_ms(own))) return done(encoded(relay::Unsent{}));

    const Duration left = std::max(Duration{}, deadline - own.time().now);
    own.call(pid, relayed.request, {.timeout = left, .on_behalf_of = relayed.caller},
             [=](ProcessContext&, const CallResult& result) {
               done(encoded(relay::Called{result, relay::Called::Instance{pid}}));
             });
  };
  context.call(tuple(relayed.supervisor, context.node_name()),
               activation(context, relayed.id, deadline), {relayed.timeout}, activated);
}

relay::Outcome outcome_of_failed_relay(const Term& failure) {
  // A legacy node lacks the function.
  if (failure.is_tagged("exception", 3) && failure[1].is_atom("undef")) return relay::Unsent{};

  Term reason = failure.is_tuple() && failure.size() > 1 ? failure[1] : failure;
  const bool was_refused =
      failure.is_tagged("erpc", 2) && !reason.is_atom("timeout") && !reason.is_atom("noconnection");
  if (was_refused) return relay::Unsent{};

  // A node replaces a result that cannot be decoded by the reason for that.
  if (reason.is_tagged("signal", 2)) reason = Term(reason[1]);
  return relay::Called{{false, reason}};
}

}  // namespace

void define_relay(Node& node, const Supervisors& supervisors) {
  node.define_function("supervisorring_call", "relay", 1,
                       [&supervisors](ProcessContext& context, const std::vector<Term>& arguments,
                                      const RpcDone& done) {
                         const auto relayed = RelayArguments::read(arguments[0]);
                         if (!relayed) done(RpcError{atom("error"), atom("badarg")});
                         else if (supervisors.find(relayed->supervisor) == nullptr)
                           done(encoded(relay::Unsent{}));
                         else activate_and_call(context, *relayed, done);
                       });
}

void relay_call(ProcessContext& context, const Term& owner, const Term& child, const Term& request,
                Duration timeout, CallContinuation then) {
  const Term timeout_ms = integer(std::chrono::ceil<std::chrono::milliseconds>(timeout).count());
  context.erpc(owner, atom("supervisorring_call"), atom("relay"),
               {list({child, request, context.self(), atom("nobody"), timeout_ms})}, timeout,
               std::move(then));
}

relay::Outcome relay::outcome_of(const CallResult& result) {
  const Term& value = result.value;
  if (!result.ok) return outcome_of_failed_relay(value);

  if (value.is_tagged("reply", 3)) {
    const Term &reply = value[1], &way = value[2];
    if (!way.is_tuple(2) || !way[1].is_pid()) return Called{{true, reply}};
    return Called{{true, reply}, Called::Instance{way[1], way.is_tagged("go", 2)}};
  }
  if (value.is_tagged("down", 3)) return Called{{false, value[2]}};

  const Term way = value.is_tagged("unsent", 2) ? value[1] : Term();
  if (way.is_tagged("failed", 2)) return NotStarted{way[1]};
  return Unsent{way.is_atom("again")};
}

}  // namespace supervisorring
