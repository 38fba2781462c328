#include "supervision/port/port_requests.h"

#include <algorithm>

#include "otp/supervisor/start_attempt.h"
#include "otp/term/answer.h"

namespace supervisorring {

namespace {

constexpr const char* kChanges[] = {"start_child", "terminate_child", "delete_child",
                                    "restart_child"};
// One program repeats a change fewer times than this (supervision/supervisor/make_change.cpp).
constexpr std::int64_t kAttemptsOfAProgram = 8;

Term noproc(const Term& function, const Term& arguments) {
  return tuple(atom("exit"),
               tuple(atom("noproc"), tuple(atom("supervisorring"), function, arguments)));
}

Term answer_term(const std::variant<Term, RpcError>& result, const Term& function,
                 const Term& arguments) {
  if (const auto* value = std::get_if<Term>(&result)) return ok_answer(*value);
  const RpcError& failure = std::get<RpcError>(result);
  if (failure.reason.is_tagged("noproc", 2)) return noproc(function, arguments);
  return tuple(failure.kind, failure.reason);
}

// The functions of 'Elixir.NanoRing'. All others are those of `supervisorring`.
bool of_the_ring(const Term& function) {
  return function.is_atom("get_all") || function.is_atom("get_up") ||
         function.is_atom("add_node") || function.is_atom("del_node");
}

Term name_in_table(const Term& function) {
  if (function.is_atom("get_all")) return atom("all");
  return function.is_atom("get_up") ? atom("up") : function;
}

}  // namespace

void PortRequests::answer(const Term& id, Term result) {
  beam_.order(tuple(atom("answer"), id, std::move(result)));
}

void PortRequests::handle(ProcessContext& context, const Term& id, const Term& function,
                          const Term& arguments) {
  if (!function.is_atom() || !arguments.is_proper_list())
    return answer(id, error_answer(atom("badarg")));
  if (function.is_atom("leave") && arguments.size() == 1) {
    answer(id, ok_answer(atom("ok")));
    return leave_(context, arguments[0].is_atom("true"));
  }

  const Term module = atom(of_the_ring(function) ? "Elixir.NanoRing" : "supervisorring");
  const RpcFunction* const body = node_.function(module, name_in_table(function), arguments.size());
  if (body == nullptr) return answer(id, error_answer(atom("undef")));

  const Term sent = tuple(atom("sent"), id);
  const bool is_change =
      std::ranges::any_of(kChanges, [&](const char* name) { return function.is_atom(name); });
  const bool is_repeated = is_change && beam_.kept(sent) != nullptr;
  if (is_change) beam_.keep(sent, Term());
  std::vector<Term> given(arguments.elements().begin(), arguments.elements().end());
  if (is_repeated && function.is_atom("start_child"))
    given[1] = next_attempt(given[1], context.make_ref(), kAttemptsOfAProgram);

  (*body)(context, std::move(given), [=, this](const std::variant<Term, RpcError>& result) {
    const Term* const value = std::get_if<Term>(&result);
    answer(id, is_repeated && value ? tuple(atom("again"), *value)
                                    : answer_term(result, function, arguments));
    if (is_change) beam_.unkeep(sent);
  });
}

}  // namespace supervisorring
