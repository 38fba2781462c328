#include "supervision/member/caller_drain.h"

#include <utility>

namespace supervisorring {

void CallerDrain::ask(ProcessContext& context, const std::vector<Asked>& nodes) {
  ++round_;
  const Term& self = context.node_name();
  const auto limit = std::chrono::duration_cast<std::chrono::milliseconds>(kLastCallsTimeout);
  for (const Asked& asked : nodes) {
    if (asked.node != self && !context.is_connected(asked.node)) continue;
    ++open_;
    const auto then = [weak = weak_from_this(), asked](ProcessContext& own,
                                                       const CallResult& answer) {
      if (const auto calls = weak.lock()) calls->take_answer(own, asked, answer);
    };
    // A C node sends a request as soon as it has the pid, so a ping comes back behind it.
    if (asked.kind == Kind::c_node)
      context.call(tuple(atom("net_kernel"), asked.node), tuple(atom("is_auth"), self),
                   {kLastCallsTimeout}, then);
    else
      context.erpc(asked.node, atom("supervisorring_last_calls"), atom("await"),
                   {self, integer(limit.count())}, kLastCallsTimeout, then);
  }
}

void CallerDrain::take_answer(ProcessContext& context, const Asked& asked,
                              const CallResult& answer) {
  const bool lacks_function = !answer.ok && answer.value.is_tagged("exception", 3);
  if (lacks_function && asked.kind == Kind::beam_member)
    not_before_ = context.time().now + kLastCallsOfLegacyMember;
  else if ((answer.ok && !answer.value.is_atom("timeout")) || lacks_function)
    acknowledged_.push_back(asked);
  if (--open_ > 0) return;
  if (round_ == 1) ask(context, std::exchange(acknowledged_, {}));
  if (open_ == 0) answered_(context);
}

}  // namespace supervisorring
