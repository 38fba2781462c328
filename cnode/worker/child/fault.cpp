#include "worker/child/fault.h"

#include "otp/supervisor/lost_child.h"
#include "worker/child/child_strand.h"
#include "worker/child/encoded_call.h"
#include "worker/child/strand_reports.h"
#include "worker/server/call_format.h"

namespace supervisorring {
namespace {

CodeFault::Cause cause_of_fault(const ChildStrand& strand, std::string_view callback) {
  using enum CodeFault::Cause;
  if (strand.server() != nullptr && strand.server()->is_delivery()) return delivery;
  if (strand.request().is_tagged("$gen_call", 3)) return call;
  if (!strand.request().is_nil() || callback == "handle_info") return message;
  return callback == "init" && strand.is_first_start() ? first_start : other;
}

// The tag of a request names the handler of an Actor.
Term handler_of(const ChildStrand& strand) {
  const Term request = strand.request();
  if (request.is_nil()) return {};

  // A server has taken the user's term out of its envelope, or out of a saved row.
  Term message = strand.server() != nullptr ? strand.server()->message() : request;
  if (message.is_tagged("$gen_call", 3) || message.is_tagged("$gen_cast", 2))
    message = Term(message[message.size() - 1]);
  if (encoded_call::is_one(message)) message = Term(message[1]);

  const Term& tag = message.is_tuple() && message.size() > 0 ? message[0] : message;
  return tag.is_atom() ? tag : Term();
}

}  // namespace

CodeFault CodeFault::in(const ChildStrand& strand, const char* signal, const char* callback) {
  CodeFault fault{.signal = signal,
                  .callback = callback,
                  .mangled_class = strand.mangled_class(),
                  .pid = strand.pid(),
                  .name = strand.worker().name,
                  .module = strand.worker().module,
                  .child = strand.child(),
                  .is_server = strand.is_server(),
                  .cause = cause_of_fault(strand, callback),
                  .handler = handler_of(strand)};
  if (fault.cause != Cause::call) return fault;

  const Term request = strand.request();
  fault.from = request[1];
  if (!fault.is_server) return fault;

  const auto call = ServerCall::from(request[2]);
  fault.is_repeated_after_exit = call.id.has_value();
  fault.waiting = call.blocked.value_or(Term());
  return fault;
}

std::string CodeFault::text() const {
  return std::string(signal) + " in " + std::string(callback) + " on " +
         std::string(pid.node().atom_name());
}

std::string CodeFault::line(const std::string& what_ends, const std::string& stack) const {
  const std::string place = pid.is_pid()
                                ? " in " + describe_callback(module, mangled_class, callback, child)
                                : " outside of any callback";
  std::string text = std::string(signal) + place + ": " + what_ends + " ends";
  if (handler.is_atom()) text += ". Handler: " + to_text(handler, 100);
  return stack.empty() ? text : text + ". Stack: " + stack;
}

void visit_last_lines(const ChildStrand& strand, const char* callback,
                      const std::function<void(LogLevel, const std::string&)>& visit) {
  // The strand of an offloaded function has ended its turn, and may begin another.
  if (std::string_view(callback) == kOffloadCallback) return;
  for (const ChildAction& any : strand.turn_actions())
    if (const auto* const line = std::get_if<child_action::Log>(&any))
      visit(line->level, line->text);
}

// A caller without an alias waits for the monitor that its tag names.
void fail_any_call(ProcessContext& context, const Term& from, const Term& pid, const Term& reason) {
  const Term &caller = from[0], &tag = from[1];
  if (!tag.is_reference()) return context.fail_call(from, reason);
  context.send(caller, tuple(atom("DOWN"), tag, atom("process"), pid, reason));
}

void fail_faulting_call(ProcessContext& context, const CodeFault& fault) {
  if (fault.from.is_nil()) return;
  const Term reason = lost::by_own_fault(fault.text());
  if (!fault.is_repeated_after_exit) return fail_any_call(context, fault.from, fault.pid, reason);
  context.reply(fault.from, tuple(atom("$served"), atom("none"), server::failed(reason)));
}

}  // namespace supervisorring
