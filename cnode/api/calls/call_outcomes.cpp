#include "api/calls/call_outcomes.h"

#include <vector>

#include "supervisorring/external_format.h"

namespace supervisorring {
namespace {

// Throws BadTerm.
void take_outcomes(ServerFailures& failures, const Term& report, Instant now) {
  const Term &answered = report[0], &entries = report[1];
  for (const Term& entry : entries.elements()) {
    const Result<Term> id = decode_whole(entry[0].bytes()), reason = decode_whole(entry[2].bytes());
    const std::int64_t count = entry[1].to_int64();
    if (!id || !reason) continue;

    if (count > 0) failures.calls_failed(*id, *reason, static_cast<std::uint64_t>(count), now);
    if (entry[3].is_atom("true")) failures.has_answered(*id);
  }
  failures.calls_answered(static_cast<std::uint64_t>(answered.to_int64()), now);
}

}  // namespace

void define_call_outcomes(Node& node, const Supervisors& supervisors) {
  const auto take = [&supervisors](ProcessContext& context, const std::vector<Term>& arguments,
                                   const RpcDone& done) {
    const SupervisorState* const sup = supervisors.find(arguments[0]);
    if (sup == nullptr) return done(RpcError{atom("exit"), tuple(atom("noproc"), arguments[0])});
    try {
      take_outcomes(sup->servers->failures(), arguments[1], context.time().now);
    } catch (const BadTerm&) { return done(RpcError{atom("error"), atom("badarg")}); }
    done(atom("ok"));
  };
  node.define_function("supervisorring", "call_outcomes", 2, take);
}

void note_outcome(ServerFailures& failures, const Term& id,
                  const std::variant<Term, RpcError>& result, Instant now) {
  if (const auto* const error = std::get_if<RpcError>(&result)) {
    const Term& exit = error->reason;
    return failures.calls_failed(id, exit.is_tuple(2) ? exit[0] : exit, 1, now);
  }
  failures.calls_answered(1, now);
  failures.has_answered(id);
}

}  // namespace supervisorring
