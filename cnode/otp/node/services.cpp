#include "otp/node/services.h"

#include "otp/node/kernel.h"

namespace supervisorring {

void NetKernel::handle_message(ProcessContext& context, const Term& message) {
  if (message.is_tagged("$gen_call", 3) && message[2].is_tagged("is_auth", 2))
    context.reply(message[1], atom("yes"));
}

void Rex::handle_message(ProcessContext& context, const Term& message) {
  if (message.is_tagged("$gen_call", 3) && message[1].is_tuple(2) && message[1][0].is_pid())
    return handle_gen_call(context, message[1], message[2]);
  if (message.is_tagged("$gen_cast", 2) && message[1].is_tagged("cast", 5))
    run(RpcMode::spawned, message[1], Term());
  if (message.is_tuple(2) && message[0].is_pid())
    return handle_plain(context, message[0], message[1]);
}

void Rex::handle_gen_call(ProcessContext& context, const Term& from, const Term& request) {
  if (!request.is_tagged("call", 5) && !request.is_tagged("block_call", 5)) return;
  if (run(RpcMode::rex_call, request, from)) return;
  context.reply(from, tuple(atom("badrpc"), tuple(atom("EXIT"), atom("system_limit"))));
}

bool Rex::run(RpcMode mode, const Term& request, const Term& mark) {
  auto process = std::make_unique<RpcProcess>(kernel_, kernel_.asking, mode, request[1], request[2],
                                              request[3], mark);
  return kernel_.spawn(std::move(process), {}).has_value();
}

void Rex::handle_plain(ProcessContext& context, const Term& from, const Term& request) {
  if (request.is_atom("features_request")) {
    context.send(from, tuple(atom("features_reply"), context.node_name(), list({atom("erpc")})));
  } else if (request.is_tagged("sbcast", 3) && request[1].is_atom()) {
    const bool known = context.whereis(request[1]).has_value();
    if (known) context.send(request[1], request[2]);
    const Term& node = context.node_name();
    context.send(
        from, tuple(atom("rex"), node, known ? node : tuple(atom("nonexisting_name"), request[1])));
  } else if (request.is_tagged("call", 5)) {
    run(RpcMode::rex_plain, request, from);
  }
}

}  // namespace supervisorring
