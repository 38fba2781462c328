#include "placement/manager/handoff_schedule.h"

#include <algorithm>
#include <utility>

namespace supervisorring {

void HandoffSchedule::begin_view() {
  // A member may have come back with other code.
  trials_ = {};
  for (const Term& id : std::exchange(duplicated_, {})) review(id);
}

// A member that gives all its children away is in a hurry. Its successors start as many at once as
// they would if it failed.
std::size_t HandoffSchedule::most_handoffs() const {
  const bool all_have_to_go = !members_.nobody() && !members_.ring()->has(members_.self());
  const std::size_t starts = all_have_to_go ? max_starts_ * members_.ring()->size() : 0;
  return std::max(std::clamp(starts, kMaxMovesInFlight, kMaxMovesOfLeaver),
                  source_.window().of_leaver());
}

std::size_t HandoffSchedule::room_for_moves(Instant now) const {
  if (!has_room()) return 0;
  // Handoffs that begin together share their messages, so places are not refilled one by one.
  const std::size_t most = most_handoffs();
  const bool is_wave_under_way = source_.begun_since(now - handoff::kWaveInterval, most) > most / 2;
  return is_wave_under_way ? 0 : most - source_.under_way();
}

// A leaver's whole first wave are trials. Otherwise it would try its successors one after another,
// and only then find out how many servers it can pause at once.
bool HandoffSchedule::awaits_trial(const Move& move, Instant now) const {
  if (source_.window().is_leaving() && source_.size() < kMaxMovesInFlight) return false;
  return move.trial && trials_.is_awaited(*move.trial, now);
}

void HandoffSchedule::begin_moves(Instant now, const Check& check,
                                  const SharedFunction<void(const Move&)>& begin) {
  if (awaits_ring_ || to_move_.empty()) return;
  const std::size_t limit = source_.size() + room_for_moves(now);
  while (!to_move_.empty() && source_.size() < limit) {
    const std::optional<Move> move = check(to_move_.begin()->first);
    if (move && awaits_trial(*move, now)) return;
    // The rate is asked last, because asking uses it up.
    if (move && rate_ != nullptr && !rate_->take(now)) return;
    to_move_.erase(to_move_.begin());
    if (move) begin(*move);
  }
}

void HandoffSchedule::released(const Term& id) {
  duplicated_.erase(id);
  review(id);
}

std::optional<Term> HandoffSchedule::next_review() {
  Queue& queue = !to_review_with_room_.empty() && has_room() ? to_review_with_room_ : to_review_;
  if (queue.empty()) return std::nullopt;
  Term id = queue.begin()->first;
  queue.erase(queue.begin());
  return id;
}

}  // namespace supervisorring
