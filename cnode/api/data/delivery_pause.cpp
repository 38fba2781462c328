#include "api/data/delivery_pause.h"

#include <chrono>
#include <utility>

namespace supervisorring {
namespace {

constexpr std::int64_t kPauseRecordVersion = 1;
constexpr const char* kDeliveriesEntry = "deliveries";
constexpr Duration kPauseRecordArrives = std::chrono::seconds(5);

}  // namespace

bool DeliveryPause::is_set() const { return specs_.keeps(key_, name_); }

bool DeliveryPause::bars_deliveries(Instant now) const {
  return is_set() || !specs_.is_complete() || now < expected_until_;
}

void DeliveryPause::write(ProcessContext& context, const Term& name, const StoreAnswer& then) {
  records_.write(context, name, tuple(integer(kPauseRecordVersion), atom("paused")), then);
}

// Erases the record of the restore after a successful step.
StoreAnswer DeliveryPause::disowning(StoreAnswer then) {
  return [this, then = std::move(then)](ProcessContext& in, const StoreResult& result) {
    if (result) records_.erase(in, restore_name_, then);
    else then(in, result);
  };
}

void DeliveryPause::set(ProcessContext& context, const StoreAnswer& then) {
  write(context, name_, disowning(then));
}

void DeliveryPause::clear(ProcessContext& context, const StoreAnswer& then) {
  if (!specs_.is_complete()) return then(context, StoreError::store_unavailable);
  records_.erase(context, name_, disowning(then));
}

void DeliveryPause::begin_restore(ProcessContext& context, const StoreAnswer& then) {
  if (!specs_.is_complete()) return then(context, StoreError::store_unavailable);
  if (is_set()) return then(context, StoreResult::ok());

  write(context, restore_name_, [this, then](ProcessContext& in, const StoreResult& result) {
    if (result) write(in, name_, then);
    else then(in, result);
  });
}

void DeliveryPause::end_restore(ProcessContext& context, const StoreAnswer& then) {
  if (is_of_restore()) clear(context, then);
  else then(context, StoreResult::ok());
}

std::optional<Term::Pair> DeliveryPause::entry() const {
  return Term::Pair{atom(kDeliveriesEntry), atom(is_set() ? "paused" : "running")};
}

Result<bool> DeliveryPause::on_hello(ProcessContext& context, const Term& node,
                                     const Term& entries) {
  const Term* const state = entries.find(kDeliveriesEntry);
  if (state != nullptr && state->is_atom("paused") && !is_set() &&
      views_.kinship_of(node) != Kinship::foreign)
    expected_until_ = context.time().now + kPauseRecordArrives;
  return true;
}

void DeliveryPause::tick(ProcessContext& context) {
  if (std::exchange(was_set_, is_set()) != is_set())
    context.log(LogLevel::notice, is_of_restore() ? "timers and messages are paused for a restore"
                                  : was_set_
                                      ? "timers and messages are paused until ringnode resume"
                                      : "timers and messages are resumed");
  if (was_set_) expected_until_ = {};
}

}  // namespace supervisorring
