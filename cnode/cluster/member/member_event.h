// MemberEvent: the changes for which one process of a member wakes another (PostBox::notify).
//
// The peer process and the managers' processes are level-triggered. They compare the ring and the
// view with those that they last saw, because a request may arrive ahead of the event. So an event
// carries no data, and one pass serves all pending events.
#pragma once

#include <cstdint>

namespace supervisorring {

enum class MemberEvent : std::uint8_t {
  // Both kinds of process get this event.
  ring_changed,

  // The peer process checks whether the member can take part in a view.
  member_started,
  manager_started,
  spec_store_changed,  // The specs in PostgreSQL have been loaded, or are no longer loaded.

  // A manager's process follows the ring and the view, performs the effects and sets its timer.
  view_changed,    // A view has been installed or given up.
  view_activated,  // The replicas have caught up with the installed view.
  owners_changed,  // Other members may be eligible, or have other weights.
  drain_changed,   // This member's drain or cordon has changed.
  request_queued,  // A request waits for its route, and has a deadline.
  end_requested,   // A child is about to be terminated or deleted.
  passivation_requested,
};

constexpr const char* event_name(MemberEvent event) {
  switch (event) {
    case MemberEvent::ring_changed: return "ring_changed";
    case MemberEvent::member_started: return "member_started";
    case MemberEvent::manager_started: return "manager_started";
    case MemberEvent::spec_store_changed: return "spec_store_changed";
    case MemberEvent::view_changed: return "view_changed";
    case MemberEvent::view_activated: return "view_activated";
    case MemberEvent::owners_changed: return "owners_changed";
    case MemberEvent::drain_changed: return "drain_changed";
    case MemberEvent::request_queued: return "request_queued";
    case MemberEvent::end_requested: return "end_requested";
    case MemberEvent::passivation_requested: return "passivation_requested";
  }
  return "";
}

}  // namespace supervisorring
