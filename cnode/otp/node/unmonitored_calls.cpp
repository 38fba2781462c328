#include "otp/node/unmonitored_calls.h"

#include "otp/node/kernel.h"

namespace supervisorring {
namespace {

// The pid is the sender, so the answer keeps its order with those to monitors of that pid.
void fail_with_noproc(Kernel& kernel, const Term& node, const Term& pid, const Term& from) {
  if (!from.is_tuple(2) || !from[1].is_list()) return;
  const Term& alias = from[1].tail();
  if (!alias.is_reference()) return;

  const Term down = tuple(atom("DOWN"), alias, atom("process"), pid, atom("noproc"));
  kernel.connections.send(node, Connect::no, pid, AliasSend{pid, alias, down});
}

}  // namespace

Term accept_unmonitored_call(Kernel& kernel, const Term& node, const Term& to, Term&& message) {
  if (!message.is_tagged("$unmonitored_call", 3)) return std::move(message);

  const Term& from = message[1];
  const Term& request = message[2];
  if (kernel.processes.find_pid(to) == nullptr) fail_with_noproc(kernel, node, to, from);
  return tuple(atom("$gen_call"), from, request);
}

void offer_unmonitored_calls(Kernel& kernel, const Term& node, const Term& question) {
  const bool is_about_encoding = question.is_tagged("ask_encoded", 3);
  if (!(is_about_encoding || question.is_tagged("ask", 3)) || !question[1].is_pid()) return;

  const Term& asker = question[1];
  const Term& tag = question[2];
  const Term answer = atom(is_about_encoding ? "takes_encoded_calls" : "takes_unmonitored_calls");
  kernel.connections.send(node, Connect::no, {}, Send{asker, tuple(answer, tag)});
}

}  // namespace supervisorring
