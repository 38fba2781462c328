#include "api/data/delivery_pause.h"

#include <algorithm>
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
  return is_set() || !specs_.is_complete() || now < expected_until_ || bars_calls();
}

bool DeliveryPause::bars_calls() const {
  const auto is_ours = [this](const Term& node) {
    return ring_.is_member(node) && views_.kinship_of(node) != Kinship::foreign;
  };
  return bar_ == Bar::wanted || bar_ == Bar::writing || specs_.keeps(key_, founding_name_) ||
         std::ranges::any_of(founders_, is_ours);
}

void DeliveryPause::bar_calls(ProcessContext& context) {
  if (bar_ != Bar::none) return;
  bar_ = Bar::wanted;
  context.send(kPeerName, atom("$announce"));
  store_bar(context);
}

void DeliveryPause::store_bar(ProcessContext& context) {
  if (!specs_.is_complete()) return;
  bar_ = Bar::writing;
  write(context, founding_name_, [this](ProcessContext&, const StoreResult& result) {
    bar_ = result ? Bar::stored : Bar::wanted;
  });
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
  const StoreAnswer end_pause = [this, then](ProcessContext& in, const StoreResult& result) {
    if (result) records_.erase(in, name_, disowning(then));
    else then(in, result);
  };
  if (specs_.keeps(key_, founding_name_)) records_.erase(context, founding_name_, end_pause);
  else end_pause(context, StoreResult::ok());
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
  else if (specs_.keeps(key_, founding_name_)) records_.erase(context, founding_name_, then);
  else then(context, StoreResult::ok());
}

std::optional<Term::Pair> DeliveryPause::entry() const {
  if (bar_ != Bar::none) return Term::Pair{atom(kDeliveriesEntry), atom("founding")};
  return Term::Pair{atom(kDeliveriesEntry), atom(is_set() ? "paused" : "running")};
}

Result<bool> DeliveryPause::on_hello(ProcessContext& context, const Term& node,
                                     const Term& entries) {
  const Term* const state = entries.find(kDeliveriesEntry);
  if (state != nullptr && state->is_atom("founding")) founders_.insert(node);
  else founders_.erase(node);

  if (state != nullptr && state->is_atom("paused") && !is_set() &&
      views_.kinship_of(node) != Kinship::foreign)
    expected_until_ = context.time().now + kPauseRecordArrives;
  return true;
}

void DeliveryPause::tick(ProcessContext& context) {
  if (bar_ == Bar::wanted) store_bar(context);
  // Any member may have erased the record.
  if (bar_ == Bar::stored && !specs_.keeps(key_, founding_name_)) {
    bar_ = Bar::none;
    context.send(kPeerName, atom("$announce"));
  }

  if (std::exchange(was_set_, is_set()) != is_set())
    context.log(LogLevel::notice, is_of_restore() ? "timers and messages are paused for a restore"
                                  : was_set_
                                      ? "timers and messages are paused until ringnode resume"
                                      : "timers and messages are resumed");
  if (was_set_) expected_until_ = {};
}

}  // namespace supervisorring
