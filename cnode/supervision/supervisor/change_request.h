// The requests by which a member asks another one's supervisor to change a child, and the answers.
//
// The supervisor may end before the caller hears of that, as it does after its member has left. The
// answer is then one on which callers ask the child's next owner (make_change.h).
#pragma once

#include "cluster/member/peers.h"
#include "cluster/member/requests.h"
#include "otp/term/answer.h"

namespace supervisorring {

// A legacy member owns children whether or not it runs their supervisor, so its errors are final.
inline bool has_next_owner(const Peers& peers, const View* view, const Term& node) {
  return node != peers.ring.self() && peers.is_ours(node, view);
}

// What a user asks of a supervisor on `node`. `max_children` holds for what users start, not for
// what members hand over: they send {start_child, Spec}, as legacy members do.
inline Term asked_by_user(const Peers& peers, const View* view, const Term& node,
                          const Term& request) {
  return peers.is_ours(node, view) && request.is_tagged("start_child", 2)
             ? tuple(atom("start_new_child"), request[1])
             : request;
}

// A member that has left has refused the change. One that is gone may have made it.
inline Term member_has_left() { return error_answer(tuple(atom("no_program"), atom("left"))); }
inline Term member_is_gone() { return error_answer(atom("noconnection")); }

inline Term answer_of_member(const CallResult& result, bool may_retry) {
  if (result.ok || !may_retry) return answer_to_change(result);
  if (result.value.is_atom("noproc")) return member_has_left();
  if (result.value.is_atom("shutdown")) return member_is_gone();
  return answer_to_change(result);
}

}  // namespace supervisorring
