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

void DeliveryPause::set(ProcessContext& context, const StoreAnswer& then) {
  records_.write(context, name_, tuple(integer(kPauseRecordVersion), atom("paused")), then);
}

void DeliveryPause::clear(ProcessContext& context, const StoreAnswer& then) {
  if (!specs_.is_complete()) return then(context, StoreError::store_unavailable);
  records_.erase(context, name_, then);
}

std::optional<Term::Pair> DeliveryPause::entry() const {
  return Term::Pair{atom(kDeliveriesEntry), atom(is_set() ? "paused" : "running")};
}

Result<bool> DeliveryPause::on_hello(ProcessContext& context, const Term& /*node*/,
                                     const Term& entries) {
  const Term* const state = entries.find(kDeliveriesEntry);
  if (state != nullptr && state->is_atom("paused") && !is_set())
    expected_until_ = context.time().now + kPauseRecordArrives;
  return true;
}

void DeliveryPause::tick(ProcessContext& context) {
  if (std::exchange(was_set_, is_set()) != is_set())
    context.log(LogLevel::notice, was_set_ ? "timers and messages are paused until ringnode resume"
                                           : "timers and messages are resumed");
  if (was_set_) expected_until_ = {};
}

}  // namespace supervisorring
