#include "supervision/timers/delivery.h"

#include "supervision/timers/row_times.h"
#include "worker/server/wall_time.h"

namespace supervisorring {

void Delivery::start(ProcessContext& context, WallMs /*confirmed*/) {
  conclude(context, {table::update(rows_.front(), kParked, rows_.front().body)});
}

std::optional<table::Update> Delivery::correction_of(ProcessContext& context,
                                                     const MessageRow& row) const {
  const WallMs now = wall_ms(context);
  const auto due = corrected_due(row, parts_.history, now);
  if (!due || *due <= now) return std::nullopt;
  return wait_until(row, *due, now);
}

// A server may have been passivated or moved while the delivery has waited for another one. Giving
// up would lose the outcome of an attempt, so that the handler would run once more than it may.
void Delivery::ask(ProcessContext& context, const Party& party, const TableChange& request,
                   const ServerAccess::Then& then, int activations) {
  const auto again = [=, this](ProcessContext& own, const ServerAnswer& activated) {
    if (is_abandoned() || activated.kind != ServerAnswer::Kind::replied)
      return then(own, activated);
    *party.pid = activated.value;
    ask(own, party, request, then, activations + 1);
  };
  access_.ask(context, *party.pid, request, party.as_of.value_or(wall_ms(context)),
              [=, this](ProcessContext& own, const ServerAnswer& answer) {
                if (answer.kind != ServerAnswer::Kind::unavailable || is_abandoned() ||
                    activations == kMaxReactivations)
                  then(own, answer);
                else access_.activate(own, party.server, again);
              });
}

void Delivery::ask_own(ProcessContext& context, const TableGuard& guard,
                       std::vector<TableOperation> operations, const ServerAccess::Then& then) {
  if (is_abandoned()) return;
  ask(context, {server_, &pid_}, {guard, std::move(operations)}, then);
}

void Delivery::conclude(ProcessContext& context, std::vector<TableOperation> operations) {
  ask_own(context, table::has(rows_.front()), std::move(operations), next(&Delivery::concluded));
}

void Delivery::concluded(ProcessContext& context, const ServerAnswer& answer) {
  end_turn(context);
  done_(context, answer.is("done") ? end_ : answer.is("stale") ? End::changed : End::lost);
}

}  // namespace supervisorring
