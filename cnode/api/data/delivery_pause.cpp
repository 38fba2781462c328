#include "api/data/delivery_pause.h"

#include <chrono>
#include <utility>

#include "api/data/backup_steps.h"

namespace supervisorring {
namespace {

constexpr std::int64_t kPauseRecordVersion = 1;
constexpr const char* kDeliveriesEntry = "deliveries";
constexpr Duration kPauseRecordArrives = std::chrono::seconds(5);

// A member of release 0.5 that joins later pauses for this message, as it does during a restore.
void keep_older_member_paused(ProcessContext& context, const Term& node) {
  BackupSteps::send_step(context, node, 0, BackupSteps::Step::stay_paused, 0);
}

}  // namespace

bool DeliveryPause::is_set() const { return specs_.keeps(key_, name_); }

bool DeliveryPause::bars_deliveries(Instant now) const {
  return is_set() || !specs_.is_complete() || now < expected_until_;
}

std::optional<StoreResult> DeliveryPause::refusal_for_older_member() const {
  for (const Term& node : older_)
    if (ring_.is_up(node))
      return StoreResult::permanent(to_text(node) + " runs an older release: upgrade it first");
  return std::nullopt;
}

void DeliveryPause::set(ProcessContext& context, const StoreAnswer& then) {
  if (const auto refusal = refusal_for_older_member()) return then(context, *refusal);
  records_.write(context, name_, tuple(integer(kPauseRecordVersion), atom("paused")), then);
}

void DeliveryPause::clear(ProcessContext& context, const StoreAnswer& then) {
  if (!specs_.is_complete()) return then(context, StoreError::store_unavailable);
  records_.erase(context, name_, then);
}

std::optional<Term::Pair> DeliveryPause::entry() const {
  return Term::Pair{atom(kDeliveriesEntry), atom(is_set() ? "paused" : "running")};
}

Result<bool> DeliveryPause::on_hello(ProcessContext& context, const Term& node,
                                     const Term& entries) {
  const Term* const state = entries.find(kDeliveriesEntry);
  if (state == nullptr) older_.insert(node);
  if (state == nullptr && is_set()) keep_older_member_paused(context, node);
  if (state != nullptr && state->is_atom("paused") && !is_set())
    expected_until_ = context.time().now + kPauseRecordArrives;
  return true;
}

void DeliveryPause::tick(ProcessContext& context) {
  if (std::exchange(was_set_, is_set()) != is_set())
    context.log(LogLevel::notice, was_set_ ? "timers and messages are paused until ringnode resume"
                                           : "timers and messages are resumed");
  if (!was_set_) return;
  expected_until_ = {};
  for (const Term& node : older_)
    if (ring_.is_up(node)) keep_older_member_paused(context, node);
}

}  // namespace supervisorring
