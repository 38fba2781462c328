#include "worker/child/name_stand_in.h"

#include <chrono>

namespace supervisorring {

namespace {

constexpr Duration kCallerCheckTimeout = std::chrono::seconds(1);

}  // namespace

void NameStandIn::handle_message(ProcessContext& context, const Term& message) {
  if (!message.is_tagged("$gen_call", 3)) return context.send(candidate_, message);
  const Term& from = message[1];
  if (!from.is_tuple(2) || !from[0].is_pid()) return;

  const Term& caller = from[0];
  if (caller.node() == context.node_name()) return context.fail_call(from, atom("noproc"));

  const auto asked = [this, message](ProcessContext& own, const CallResult& answer) {
    const Term runner = tuple(atom("supervisorring_transfer"), atom("runner"), integer(2));
    if (answer.ok && answer.value == tuple(atom("initial_call"), runner))
      own.send(candidate_, message);
    else own.fail_call(message[1], atom("noproc"));
  };
  context.erpc(caller.node(), atom("erlang"), atom("process_info"), {caller, atom("initial_call")},
               kCallerCheckTimeout, asked);
}

}  // namespace supervisorring
