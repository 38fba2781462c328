#include "supervision/member/native_gate.h"

#include "otp/term/answer.h"
#include "worker/server/request_meta.h"

namespace supervisorring {

// Answers of other gates and {leave, _, _} come too, and need nothing.
void NativeGate::handle_message(ProcessContext& context, const Term& message) {
  if (message.is_tagged("$gen_call", 3)) handle_call(context, message[1], message[2]);
}

void NativeGate::handle_call(ProcessContext& context, const Term& from, const Term& request) {
  const bool is_cast = request.is_tagged("cast", 4);
  if (!is_cast && !request.is_tagged("enter", 3))
    return context.reply(from, error_answer(tuple(atom("unknown_call"), request)));
  SupervisorState* const sup = request[1].is_tuple(2) ? supervisors_.find(request[1][0]) : nullptr;
  if (!sup) return context.reply(from, atom("again"));
  const Term id = request[1][1];
  sup->router.route(context, id, Need::process, [=](ProcessContext& own, const Route&) {
    const auto view = sup->local ? sup->local->find(id) : std::nullopt;
    if (!view || view->state != Supervisor::ChildState::running)
      return own.reply(from, atom("again"));
    if (is_cast) {
      const Term meta = sup->flags.on_demand ? request_meta::in_field(request[3]) : Term();
      own.cast(view->pid, request_meta::wrap_cast(meta, request[2]));
    }
    own.reply(from, is_cast ? atom("ok") : tuple(atom("pid"), view->pid));
  });
}

}  // namespace supervisorring
