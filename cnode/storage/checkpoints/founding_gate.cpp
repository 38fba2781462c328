#include "storage/checkpoints/founding_gate.h"

#include <utility>

#include "storage/checkpoints/replica_driver.h"

namespace supervisorring {

void FoundingGate::hold(ProcessContext& context, StoreAnswer then, Run run) {
  waiting_.push_back({context.time().now, std::move(then), std::move(run)});
  settings_.founder->want_founding(context);
}

void FoundingGate::release(ProcessContext& context) {
  if (waiting_.empty() || is_releasing_) return;

  const Founder& founder = *settings_.founder;
  if (!founder.awaits_founding()) {
    is_releasing_ = true;
    for (Waiting& each : std::exchange(waiting_, {})) each.run(context, std::move(each.then));
    is_releasing_ = false;
    return;
  }

  while (!waiting_.empty() && context.time().now - waiting_.front().since >= kStoreTimeout) {
    const StoreAnswer then = std::move(waiting_.front().then);
    waiting_.pop_front();
    then(context, StoreResult::not_founded(founder.why_unfounded()));
  }
}

}  // namespace supervisorring
