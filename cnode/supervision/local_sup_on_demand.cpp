// Activation and passivation of children on demand.
//
// The call {activate, Id} is answered with {ok, Pid}, with {failed, Reason}, or with anything else
// if the caller should try again. An idle instance sends {passivate, Id, Pid}.
#include <algorithm>

#include "rules/start_answer.h"
#include "supervision/local_sup.h"
#include "term/answer.h"

namespace supervisorring {

namespace {

constexpr Duration kRoomPatience = std::chrono::seconds(5);
constexpr Duration kLookForRoom = std::chrono::milliseconds(50);
// After the open calls, which may take `migrate_timeout`.
constexpr Duration kLastWords = std::chrono::seconds(5);

// The start of a C++ child gives the store's errors as text.
bool is_no_fault_of_the_child(const Term& reason) {
  const auto text = reason.is_atom() || reason.is_binary() ? reason.as_text() : std::nullopt;
  static constexpr const char* kPassing[] = {"no_quorum",      "superseded", "store_unavailable",
                                             "not_replicated", "killed",     "noproc"};
  return (text && std::ranges::count(kPassing, *text) > 0) || reason.is_tagged("held_by", 2) ||
         reason.is_tagged("already_started", 2) || reason.is_tagged("no_program", 2) ||
         (reason.is_tuple(2) && reason[0].is_tagged("no_program", 2));
}

Term activation_answer(const Term& started) {
  if (started.is_tagged("ok", 2)) return started;
  const Term why = started.is_tagged("error", 2) ? started[1] : Term();
  if (why.is_tagged("already_started", 2)) return ok_answer(why[1]);
  const bool has_failed = why.is_tuple(2) && why[1].is_tagged("child", 9);
  return has_failed && !is_no_fault_of_the_child(why[0]) ? tuple(atom("failed"), why[0]) : started;
}

}  // namespace

bool LocalSup::is_passive(const Term& id) const {
  return sup_->is_unlisted(id) && !sup_->local->find(id) && !parts_.ring.minority() &&
         !parts_.ring.leaving() && sup_->manager && sup_->manager->knows_holders();
}

void LocalSup::activate(ProcessContext& context, const Term& from, const Term& id) {
  const auto& on_demand = sup_->flags.on_demand;
  if (!on_demand) return context.reply(from, tuple(atom("failed"), atom("not_on_demand")));
  const auto view = sup_->local->find(id);
  if (view && view->state == Supervisor::ChildState::running)
    return context.reply(from, ok_answer(view->pid));
  if (const auto failing = sup_->local->failing(id))
    return context.reply(from, tuple(atom("failed"), tuple(atom("backoff"), failing->reason)));
  // Only the owner in a view knows that nobody else holds the child.
  const auto owner = sup_->manager ? sup_->manager->owner_of(id) : Error{"there is no manager"};
  if (!owner || *owner != context.node_name() || !parts_.views.view() ||
      !sup_->manager->knows_holders())
    return context.reply(from, error_answer(atom("not_ready")));
  const bool is_new = !view || view->state == Supervisor::ChildState::down;
  if (is_new && on_demand->max_active &&
      sup_->local->active() + sup_->local->starting() >= *on_demand->max_active) {
    if (awaiting_room_.size() >= kMaxWaitingCalls)
      return context.reply(from, tuple(atom("failed"), atom("max_active")));
    awaiting_room_.push_back({from, id, context.time().now + kRoomPatience});
    return make_room(context);
  }
  if (view && is_new)
    sup_->local->call(next_call_++, tuple(atom("delete_child"), id), context.time().now);
  request_here(context, atom("none"), tuple(atom("start_child"), to_wire(on_demand->spec_for(id))),
               [from](ProcessContext& own, const Term& started) {
                 own.reply(from, activation_answer(started));
               });
}

// Each activation is routed again, since the ring may have changed while it has waited.
void LocalSup::make_room(ProcessContext& context) {
  if (awaiting_room_.empty()) return;
  const std::uint64_t most = *sup_->flags.on_demand->max_active;
  const std::uint64_t used = sup_->local->active() + sup_->local->starting();
  std::uint64_t room = most - std::min(most, used);
  for (; !awaiting_room_.empty(); awaiting_room_.pop_front()) {
    const Activation& first = awaiting_room_.front();
    if (room > 0) {
      --room;
      context.send(context.self(),
                   tuple(atom("$gen_call"), first.from, tuple(atom("activate"), first.id)));
    } else if (first.until <= context.time().now) {
      context.reply(first.from, tuple(atom("failed"), atom("max_active")));
    } else {
      break;
    }
  }
  if (awaiting_room_.empty()) return;
  // Half of the instances stay, so that each gets to serve the request that has activated it.
  const std::uint64_t wanted = std::min<std::uint64_t>(awaiting_room_.size(), (most + 1) / 2);
  if (used >= most)
    to_manager(context, [keep = most - wanted](ChildManager& manager, Instant now) {
      manager.evict_down_to(keep, now);
    });
  if (!std::exchange(room_timer_is_set_, true))
    context.send_after(kLookForRoom, context.self(), atom("$look_for_room"));
}

bool LocalSup::handle_on_demand_message(ProcessContext& context, const Term& message) {
  if (message.is_atom("$look_for_room")) {
    room_timer_is_set_ = false;
    make_room(context);
  } else if (message.is_tagged("passivate", 3)) {
    to_manager(context, [message](ChildManager& manager, Instant now) {
      manager.passivate(message[1], message[2], now);
    });
  } else if (message.is_tagged("$passivation_is_late", 2)) {
    if (sup_->local->id_of(message[1])) context.exit_signal(message[1], atom("kill"));
  } else {
    return false;
  }
  return true;
}

// The instance ends itself, so that the messages before this one are handled. Beside a BEAM the
// gate sends it, when no other request is on its way.
void LocalSup::passivate(ProcessContext& context, const Term& id, const Term& pid) {
  const auto patience =
      std::chrono::duration_cast<std::chrono::milliseconds>(parts_.settings.migrate_timeout);
  if (parts_.settings.host->kind() == MemberKind::native) context.cast(pid, atom("$passivate"));
  else host_->instruct(id, atom("none"), tuple(atom("passivate"), pid, integer(patience.count())));
  context.send_after(patience + kLastWords, context.self(),
                     tuple(atom("$passivation_is_late"), pid));
}

// Unlike any other child that has ended for good, it keeps its saved state.
void LocalSup::forget_passivated(ProcessContext& context, const Term& id) {
  sup_->local->call(next_call_++, tuple(atom("delete_child"), id), context.time().now);
  forget_holding(id);
  make_room(context);
}

}  // namespace supervisorring
