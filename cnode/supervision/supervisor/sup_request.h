// SupRequest: a call to the process `<Sup>`, parsed. OTP's own requests reach the Supervisor as
// their terms, since it checks their arguments as OTP does.
//
// On a C node that does not run the supervisor, a remote supervisor:which_children/1 or
// count_children/1 reports no children instead of failing, since legacy nodes ask every node.
#pragma once

#include <cstdint>
#include <optional>

#include "otp/supervisor/supervisor.h"
#include "placement/owners/router.h"
#include "worker/server/wall_time.h"

namespace supervisorring {

struct SupRequest {
  enum class Kind : std::uint8_t {
    start_child,
    start_new_child,  // start_child at the child's owner
    add_child,        // start_new_child, and the child is added to the supervisor's list
    add_child_here,   // add_child at this member, whoever owns the child
    terminate_child,
    restart_child,
    delete_child,
    get_childspec,
    which_child,
    which_children,
    count_children,
    activate,
    activate_for,
    fall_back,  // one of the first three, from an owner that declines the child
    edit_messages,
    server_load,
    other,
  };

  static SupRequest parse(const Term&);

  template <class... Kinds>
  bool is(Kinds... kinds) const {
    return ((kind == kinds) || ...);
  }
  const Term& term() const { return routed.request; }
  const Term& argument() const { return routed.request[1]; }

  Kind kind = Kind::other;
  Router::Routed routed;
  Term id;                         // of the child, if the request names one
  std::optional<Need> need;        // If it is set, the request belongs to the child's holder.
  SharedSpec spec;                 // of a start, if its sender has parsed it already
  std::optional<WallMs> deadline;  // of an activation's caller, who is on this member
};

// Returns {activate, Id, Deadline}, which only a member's own supervisor is sent. Members send each
// other {activate, Id}, since release 0.10 knows no other form.
Term activation(ProcessContext&, const Term& id, Instant until);
// Returns when the caller of an activation gives up.
Instant patience_of(const SupRequest&, ProcessContext&);

}  // namespace supervisorring
