#include "otp/node/system_message.h"

namespace supervisorring {
namespace {

Term not_supported(const Term& what) { return tuple(atom("error"), tuple(atom("notsup"), what)); }

// No debug option can be switched on, so these are the answers of a process that has none.
Term debug_answer(const Term& command) {
  if (command.is_atom("no_debug") || command.is_tagged("remove", 2)) return atom("ok");
  if (!command.is_tuple(2)) return atom("unknown_debug");
  if (command[1].is_atom("false") || command[1].is_atom("print")) return atom("ok");
  if (!command[1].is_atom("get")) return not_supported(command[0]);
  return tuple(atom("ok"), command[0].is_atom("statistics") ? atom("no_statistics") : Term());
}

}  // namespace

void answer_status(ProcessContext& context, const Term& from, const SystemStatus& status) {
  const Term mode = atom(status.suspended == Suspended::yes ? "suspended" : "running");
  const auto row = [](const char* name, const Term& value) {
    return tuple(Term::string(name), value);
  };
  const Term general =
      list({row("Status", mode), row("Parent", status.parent), row("Logged events", Term())});
  const Term misc =
      list({tuple(atom("header"), Term::string(status.header)), tuple(atom("data"), general),
            tuple(atom("data"), list({row("State", status.state)}))});
  context.reply(from,
                tuple(atom("status"), context.self(), tuple(atom("module"), atom("gen_server")),
                      list({status.dictionary, mode, status.parent, Term(), misc})));
}

// sys:get_state/1 expects {ok, State} from OTP 26.1 on, and before that the state alone. The way in
// which the caller's node writes atoms tells its release.
void answer_state(ProcessContext& context, const Term& from, Term state) {
  context.erpc(from[0].node(), atom("erlang"), atom("term_to_binary"), {atom("a")},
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
  if (request.is_atom("get_status"))
    return answer_status(
        context, from,
        {"Status for a process of a C node", Term(), context.self(), process.state_for_sys()});
  if (request.is_atom("resume")) return context.reply(from, atom("ok"));
  if (request.is_tagged("debug", 2)) return context.reply(from, debug_answer(request[1]));
  if (request.is_atom("suspend")) return context.reply(from, not_supported(request));
  if (request.is_tagged("replace_state", 2)) return context.reply(from, not_supported(request[0]));
  // proc_lib:stop/3 would ignore an error reply, and wait for the process to terminate.
  if (request.is_tagged("terminate", 2))
    return context.fail_call(from, tuple(atom("notsup"), request[0]));
  context.reply(from, tuple(atom("error"), tuple(atom("unknown_system_msg"), request)));
}

}  // namespace supervisorring
