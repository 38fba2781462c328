#include "placement/owners/repeatable_calls.h"

#include <utility>

namespace supervisorring {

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

}  // namespace supervisorring
