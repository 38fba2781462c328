#include "placement/owners/repeatable_calls.h"

#include <utility>

namespace supervisorring {

void RepeatableCalls::call(ProcessContext& context, const Term& to, const Term& request,
                           Duration timeout, CallContinuation then) {
  const Term node = to.is_pid() ? to.node() : to.is_tuple(2) ? to[1] : context.node_name();
  if (node == context.node_name()) return context.call(to, request, {timeout}, std::move(then));
  const auto place = open_->insert(open_->end(), {context.self(), node, std::move(then)});
  // The entry also goes when the caller ends, and with it the call.
  const std::shared_ptr<Call> entry(&*place, [open = open_, place](Call*) { open->erase(place); });
  context.call(to, request, {timeout}, [entry](ProcessContext& own, CallResult result) {
    if (const auto once = std::exchange(entry->then, nullptr)) once(own, std::move(result));
  });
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
