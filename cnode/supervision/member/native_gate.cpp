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

void define_gate_functions(Node& node, const Supervisors& supervisors) {
  const auto cast_all = [&supervisors](ProcessContext& context, const std::vector<Term>& arguments,
                                       const RpcDone& done) {
    const Term &child = arguments[0], &casts = arguments[1];
    const SupervisorState* const sup = supervisors.find(child[0]);
    const auto view = sup != nullptr && sup->local ? sup->local->find(child[1]) : std::nullopt;
    if (!view || view->state != Supervisor::ChildState::running ||
        sup->local->is_handing_off(view->pid))
      return done(Term::boolean(false));

    for (const Term& cast : casts.elements()) {
      const Term meta = sup->flags.on_demand && cast[0].is_binary() ? cast[0] : Term();
      context.cast(view->pid, request_meta::wrap_cast(meta, cast[1]));
    }
    done(Term::boolean(true));
  };
  node.define_function("supervisorring_gate", "cast_all", 2, cast_all);
}

}  // namespace supervisorring
