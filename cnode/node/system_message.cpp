#include "node/system_message.h"

namespace supervisorring {

Term system_status(const Term& pid, const Term& module, const Term& parent, Term data,
                   Suspended suspended) {
  const Term misc = list({tuple(atom("header"), Term::string("Status of a process in C++")),
                          tuple(atom("data"), std::move(data))});
  return tuple(atom("status"), pid, tuple(atom("module"), module),
               list({Term(), atom(suspended == Suspended::yes ? "suspended" : "running"), parent,
                     Term(), misc}));
}

// sys:get_state/1 expects {ok, State} from OTP 26.1 on, and before that the state alone. Where the
// members of the ring are old, this node writes atoms as they do.
void answer_state(ProcessContext& context, const Term& from, Term state) {
  context.erpc(context.node_name(), atom("erlang"), atom("term_to_binary"), {atom("a")},
               CallOptions{}.timeout,
               [from, state = std::move(state)](ProcessContext& later, const CallResult& written) {
                 constexpr char kAtomExt = 100;
                 const bool old = written.ok && written.value.is_binary() &&
                                  written.value.bytes().substr(1, 1) == BytesView(&kAtomExt, 1);
                 later.reply(from, old ? state : tuple(atom("ok"), state));
               });
}

void answer_system_message(ProcessContext& context, const Process& process, const Term& message) {
  const Term& from = message[1];
  const Term& request = message[2];
  if (!from.is_tuple(2) || !from[0].is_pid()) return;
  if (request.is_atom("get_state")) return answer_state(context, from, process.state_for_sys());
  if (request.is_atom("get_status")) {
    const Term data = list({tuple(Term::string("State"), process.state_for_sys())});
    return context.reply(from, system_status(context.self(), atom("supervisorring"), Term(), data));
  }
  context.reply(from, tuple(atom("error"), tuple(atom("unknown_system_msg"), request)));
}

}  // namespace supervisorring
