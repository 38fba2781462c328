#include "supervision/timers/suspects.h"

#include <algorithm>
#include <chrono>
#include <cstddef>

#include "supervision/timers/peer_note.h"
#include "worker/server/wall_time.h"

namespace supervisorring {
namespace {

// Of the many that may have run at a death, only so few have to take a turn alone.
constexpr std::size_t kSharedTurns = 8;
// A handler that hangs holds up the other suspects for so long.
constexpr Duration kSharedTurnLasts = std::chrono::seconds(1);
constexpr Duration kLoneTurnLasts = std::chrono::minutes(1);
// A port program that is restarted has forgotten who waits.
constexpr Duration kTurnIsAwaited = std::chrono::seconds(20);
// That is less than the default timeout of a call. Those that are open get half of it to end.
constexpr Duration kCallsAreTurnedBack = std::chrono::seconds(4);
// Each caller tries again within this time, so a series of lone turns starves none.
constexpr Duration kCallsGetThrough = std::chrono::milliseconds(400);

}  // namespace

// Nobody tells a member that starts how its previous run has ended.
void Suspects::watch_view(ProcessContext& context) {
  const View* const view = views_.view();
  if (view == nullptr || std::exchange(view_, view->number) == view->number) return;
  const auto has_died = [&](const auto& before) {
    const View::Member* const member = view->find(before.first);
    if (member != nullptr) return member->since != before.second;
    const PeerInfo* const peer = peers_.find(before.first);
    return peer != nullptr ? !peer->leaving : !peers_.left.contains(before.first);
  };
  if (members_.empty()) {
    suspects_until_ = last_death_ = context.time().now;
  } else if (std::ranges::any_of(members_, has_died)) {
    last_death_ = context.time().now;
    suspects_until_ = last_death_ + RingTime::kTolerance;
  }
  members_.clear();
  for (const View::Member& member : view->members) members_.emplace_back(member.node, member.since);
}

bool Suspects::was_due_at_death(ProcessContext& context, WallMs due) {
  watch_view(context);
  return due < wall_ms(context) + (suspects_until_ - context.time().now);
}

// A mark can also be left by a delivery that a handoff or a passivation has cut short. A
// member that was only cut off or stalled has left the view as a dead one does, but it returns in
// the same incarnation.
bool Suspects::may_have_killed(ProcessContext& context, const MessageRow& row,
                               const Term& instance) {
  watch_view(context);
  const RowNotes notes = RowNotes::in(row.body);
  const bool has_survived = notes.marked_for.is_pid() && !notes.marked_in.is_nil() &&
                            notes.marked_in == incarnation_of(notes.marked_for.node());
  return !has_survived && notes.marked_for != instance &&
         notes.marked_at <= wall_ms(context) + (last_death_ - context.time().now);
}

Term Suspects::incarnation_of(const Term& node) const {
  const View* const view = views_.view();
  return view != nullptr && view->find(node) != nullptr ? views_.peers().incarnation_of(node)
                                                        : Term();
}

std::optional<std::int64_t> Suspects::marks_of(ProcessContext& context, const MessageRow& row) {
  if (const auto marks = RowNotes::in(row.body).marks) return marks;
  if (was_due_at_death(context, row.due)) return 0;
  return std::nullopt;
}

// ---- turns -----------------------------------------------------------------------------------

// This member grants its own turns, and those on a node that it cannot ask yet.
void Suspects::send(ProcessContext& context, const Term& node, const Term& body) {
  const PeerInfo* const peer = peers_.find(node);
  if (peer != nullptr && peer->hello) send_peer_note(context, node, body);
  else handle(context, context.node_name(), body);
}

void Suspects::await_turn(ProcessContext& context, const Term& node, std::int64_t marks,
                          Granted then) {
  if (node != context.node_name() && !context.is_connected(node)) return then(context, Turn::none);
  const auto number = static_cast<std::int64_t>(context.random() >> 2) + 1;
  awaited_[Turn{number}] = {node, context.self(), context.time().now + kTurnIsAwaited,
                            std::move(then)};
  send(context, node,
       tuple(atom(marks < kMaxMarks ? "await_turn" : "await_lone_turn"), integer(number)));
}

void Suspects::end_turn(ProcessContext& context, const Term& node, Turn turn) {
  if (turn != Turn::none)
    send(context, node, tuple(atom("end_turn"), integer(static_cast<std::int64_t>(turn))));
}

bool Suspects::handle(ProcessContext& context, const Term& node, const Term& body) {
  if (!body.is_tuple(2) || !body[1].is_int64()) return false;
  const Turn turn{body[1].to_int64()};
  if (body[0].is_atom("turn")) {
    if (const auto awaited = awaited_.extract(turn))
      context.run_in(awaited.mapped().process, [turn, then = awaited.mapped().then](
                                                   ProcessContext& own) { then(own, turn); });
    return true;
  }
  if (body[0].is_atom("end_turn")) {
    const auto is_it = [turn](const Place& place) { return place.turn == turn; };
    if (const Instant now = context.time().now;
        now < calls_resume_ && std::ranges::any_of(running_, is_it) && running_.front().is_alone)
      native_.turn_back_calls(calls_resume_ = now);
    if (running_.remove_if(is_it) == 0) queued_.remove_if(is_it);
  } else if (body[0].is_atom("await_turn") || body[0].is_atom("await_lone_turn")) {
    queued_.push_back({node, turn, body[0].is_atom("await_lone_turn")});
  } else {
    return false;
  }
  grant(context);
  return true;
}

bool Suspects::clear_of_calls(Instant now) {
  if (!native_.has_children()) return true;
  if (now >= calls_resume_ + kCallsGetThrough)
    native_.turn_back_calls(calls_resume_ = now + kCallsAreTurnedBack);
  return now < calls_resume_ &&
         (!native_.has_open_calls() || calls_resume_ - now <= kCallsAreTurnedBack / 2);
}

void Suspects::grant(ProcessContext& context) {
  while (!queued_.empty() && running_.size() < kSharedTurns) {
    Place& next = queued_.front();
    if (!running_.empty() && (next.is_alone || running_.front().is_alone)) return;
    if (next.is_alone && !clear_of_calls(context.time().now)) return;
    next.until = context.time().now + (next.is_alone ? kLoneTurnLasts : kSharedTurnLasts);
    running_.splice(running_.end(), queued_, queued_.begin());
    send(context, next.node, tuple(atom("turn"), integer(static_cast<std::int64_t>(next.turn))));
  }
}

void Suspects::give_up(ProcessContext& context,
                       const SharedFunction<bool(const Awaited&)>& is_chosen) {
  std::erase_if(awaited_, [&](const auto& each) {
    if (!is_chosen(each.second)) return false;
    context.run_in(each.second.process, [this, each](ProcessContext& own) {
      end_turn(own, each.second.node, each.first);
      each.second.then(own, Turn::none);
    });
    return true;
  });
}

void Suspects::gone(ProcessContext& context, const Term& node) {
  const auto is_its = [&node](const auto& each) { return each.node == node; };
  queued_.remove_if(is_its);
  running_.remove_if(is_its);
  give_up(context, is_its);
}

void Suspects::tick(ProcessContext& context) {
  watch_view(context);
  const auto is_over = [now = context.time().now](const auto& each) { return each.until <= now; };
  running_.remove_if(is_over);
  give_up(context, is_over);
  grant(context);
}

}  // namespace supervisorring
