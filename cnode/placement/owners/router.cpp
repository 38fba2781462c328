#include "placement/owners/router.h"

#include <utility>

#include "cluster/member/requests.h"
#include "placement/owners/supervisors.h"

namespace supervisorring {

namespace {

// Two members name each other only for as long as a message is on its way between them.
constexpr std::int64_t kMaxHops = 100;

Duration patience_for(Need need) {
  return need == Need::process || need == Need::name ? kLookupTimeout : kRouteTimeout;
}

bool is_repeatable(const Term& request) {
  return request.is_tagged("activate", 2) || request.is_tagged("locate", 2) ||
         request.is_tagged("whereis", 2);
}

}  // namespace

void RepeatableCalls::call(ProcessContext& context, const Term& to, const Term& request,
                           Duration timeout, CallContinuation then) {
  const Term node = to.is_pid() ? to.node() : to.is_tuple(2) ? to[1] : context.node_name();
  context.call(to, request, {timeout}, guard(context, node, std::move(then)));
}

CallContinuation RepeatableCalls::guard(ProcessContext& context, const Term& node,
                                        CallContinuation then) {
  if (node == context.node_name()) return then;
  const auto place = open_->insert(open_->end(), {context.self(), node, std::move(then)});
  // The entry also goes when the caller ends, and with it the call.
  const std::shared_ptr<Call> entry(&*place, [open = open_, place](Call*) { open->erase(place); });
  return [entry](ProcessContext& own, CallResult result) {
    if (const auto once = std::exchange(entry->then, nullptr)) once(own, std::move(result));
  };
}

void RepeatableCalls::fail_unless_member(ProcessContext& context, const RingView& ring,
                                         const View& view) {
  for (Call& each : *open_) {
    if (!each.then || ring.is_up(each.node) || view.find(each.node) != nullptr) continue;
    context.run_in(each.caller, [then = std::exchange(each.then, nullptr)](ProcessContext& own) {
      then(own, {false, atom("noconnection")});
    });
  }
}

Router::Router(SupervisorState& sup) : sup_(sup) {}

Router::Routed Router::unwrap(const Term& request) {
  if (!request.is_tagged("routed", 3)) return {request};
  return {request[2], request[1].as_int64().value_or(kMaxHops)};
}

Route Router::route_now(const Waiting& request, Instant now) const {
  if (sup_.manager_is_starting) return {Route::Kind::wait};
  if (!sup_.manager || !sup_.manager_box.is_open()) return {Route::Kind::here};
  Route route = sup_.manager->routes().route(request.id, request.need, now);
  if (route.kind == Route::Kind::wait && request.may_go_to_proxy && !proxy_.is_nil())
    route = {Route::Kind::there, proxy_};

  const bool would_start = route.kind == Route::Kind::here && request.need == Need::start;
  if (would_start && awaits_state_ && awaits_state_(request.id, now) &&
      !sup_.manager->children().view(request.id))
    return {Route::Kind::wait};
  return route;
}

void Router::route(ProcessContext& context, const Term& id, Need need, Then then) {
  decide(context,
         {context.self(), id, need, context.time().now + patience_for(need), std::move(then)});
}

void Router::route(ProcessContext& context, const Routed& routed, const Term& id, Need need,
                   Then then) {
  const bool is_for_here = need == Need::start_here || need == Need::start_placed;
  decide(context, {context.self(), id, need, context.time().now + patience_for(need),
                   std::move(then), routed.hops == 0 && !is_for_here});
}

void Router::decide(ProcessContext& context, Waiting request) {
  const Instant now = context.time().now;
  const Route route = route_now(request, now);
  if (route.kind != Route::Kind::wait || now >= request.until ||
      waiting_.size() >= kMaxWaitingCalls)
    return request.then(context, route);
  waiting_.push_back(std::move(request));
  // The manager's process sets its timer.
  if (waiting_.size() == 1) sup_.manager_box.notify(context, MemberEvent::request_queued);
}

void Router::retry(ProcessContext& context) {
  const Instant now = context.time().now;
  std::erase_if(waiting_, [&](Waiting& request) {
    if (now < request.until && route_now(request, now).kind == Route::Kind::wait) return false;
    const Term asker = request.asker;
    context.run_in(
        asker, [this, request = std::move(request)](ProcessContext& own) { decide(own, request); });
    return true;
  });
}

void Router::forward(ProcessContext& context, const RingView& ring, const CurrentView& views,
                     const Term& name, const Term& node, const Routed& routed,
                     CallContinuation then) {
  if (routed.hops >= kMaxHops)
    return then(context, {false, tuple(atom("placement_disagreement"), Term::list(ring.up()))});
  const Term request = views.knows_views(node)
                           ? tuple(atom("routed"), integer(routed.hops + 1), routed.request)
                           : routed.request;
  // The count also falls when the asking process ends, and with it the call.
  ++*forwarded_;
  const std::shared_ptr<void> open(nullptr, [count = forwarded_](void*) { --*count; });
  auto answered = [open, then = std::move(then)](ProcessContext& own, CallResult answer) {
    then(own, std::move(answer));
  };
  const Term to = tuple(name, node);
  if (is_repeatable(routed.request))
    sup_.repeatable_calls.call(context, to, request, kChangeTimeout, std::move(answered));
  else context.call(to, request, {kChangeTimeout}, std::move(answered));
}

}  // namespace supervisorring
