#include "worker/child/fault.h"

#include <string_view>

#include "otp/supervisor/lost_child.h"
#include "worker/child/child_strand.h"
#include "worker/child/encoded_call.h"
#include "worker/server/call_format.h"

namespace supervisorring {
namespace {

struct FaultField {
  static constexpr std::size_t kPid = 0, kSupervisor = 1, kId = 2, kIsServer = 3, kCause = 4,
                               kText = 5, kWaiting = 6;
};

CodeFault::Cause cause_of_fault(const ChildStrand& strand, std::string_view callback) {
  if (strand.server() != nullptr && strand.server()->is_delivery())
    return CodeFault::Cause::delivery;
  if (!strand.request().is_nil()) return CodeFault::Cause::request;
  return callback == "init" && strand.is_first_start() ? CodeFault::Cause::first_start
                                                       : CodeFault::Cause::other;
}

}  // namespace

CodeFault CodeFault::in(const ChildStrand& strand, const std::string& signal,
                        const char* callback) {
  CodeFault fault{strand.pid(), strand.child(), strand.is_server(),
                  cause_of_fault(strand, callback),
                  signal + " in " + callback + " on " + std::string(strand.node().atom_name())};
  const Term request = strand.request();
  if (fault.cause != Cause::request || !request.is_tagged("$gen_call", 3)) return fault;

  fault.call = request;
  if (fault.is_server) fault.waiting = ServerCall::from(request[2]).blocked.value_or(Term());
  return fault;
}

Term CodeFault::term() const {
  return tuple(pid, child.supervisor, child.id, Term::boolean(is_server),
               integer(static_cast<int>(cause)), binary(text), waiting);
}

CodeFault CodeFault::from(const Term& term) {
  return {.pid = term[FaultField::kPid],
          .child = {term[FaultField::kSupervisor], term[FaultField::kId]},
          .is_server = term[FaultField::kIsServer].is_atom("true"),
          .cause = static_cast<Cause>(term[FaultField::kCause].to_int64()),
          .text = std::string(term[FaultField::kText].bytes()),
          .waiting = term[FaultField::kWaiting]};
}

// A caller without an alias waits for the monitor that its tag names.
void fail_any_call(ProcessContext& context, const Term& from, const Term& pid, const Term& reason) {
  const Term &caller = from[0], &tag = from[1];
  if (!tag.is_reference()) return context.fail_call(from, reason);
  context.send(caller, tuple(atom("DOWN"), tag, atom("process"), pid, reason));
}

void fail_faulting_call(ProcessContext& context, const CodeFault& fault) {
  if (fault.call.is_nil()) return;
  const Term &from = fault.call[1], reason = lost::by_own_fault(fault.text);

  // The caller of a server repeats its call after every exit, but not after a result.
  if (fault.is_server && ServerCall::from(fault.call[2]).id)
    return context.reply(from, tuple(atom("$served"), atom("none"), server::failed(reason)));
  fail_any_call(context, from, fault.pid, reason);
}

std::optional<std::string> handler_of(const ChildStrand& strand) {
  const Term request = strand.request();
  if (request.is_nil()) return std::nullopt;

  // A server has taken the user's term out of its envelope, or out of a saved row.
  Term message = strand.server() != nullptr ? strand.server()->message() : request;
  if (message.is_tagged("$gen_call", 3) || message.is_tagged("$gen_cast", 2))
    message = Term(message[message.size() - 1]);
  if (encoded_call::is_one(message)) message = Term(message[1]);

  const Term& tag = message.is_tuple() && message.size() > 0 ? message[0] : message;
  return tag.is_atom() ? std::optional(to_text(tag, 100)) : std::nullopt;
}

}  // namespace supervisorring
