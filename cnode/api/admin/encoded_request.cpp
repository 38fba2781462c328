#include "api/admin/encoded_request.h"

#include <algorithm>

#include "supervisorring/external_format.h"

namespace supervisorring {
namespace {

constexpr const char* kCallSupervisor = "call_supervisor";

void call_own_supervisor(ProcessContext& context, const std::vector<Term>& arguments,
                         const RpcDone& done) {
  if (!arguments[0].is_atom()) return done(RpcError{atom("error"), atom("badarg")});
  context.call(tuple(arguments[0], context.node_name()), arguments[1], {},
               [done](ProcessContext&, const CallResult& answer) { done(answer.value); });
}

Term as_rpc_answer(const std::variant<Term, RpcError>& result) {
  const auto* const failure = std::get_if<RpcError>(&result);
  if (failure == nullptr) return std::get<Term>(result);
  const bool has_stack = failure->kind.is_atom("error");
  return tuple(atom("badrpc"),
               tuple(atom("EXIT"), has_stack ? tuple(failure->reason, Term()) : failure->reason));
}

}  // namespace

bool has_atoms(const Term& term) {
  if (term.is_tuple() || term.is_proper_list())
    return std::ranges::any_of(term.elements(), has_atoms);
  return !term.is_binary() && !term.is_integer() && !term.is_real();
}

std::vector<Term> encode_request(const std::string& function, const std::vector<Term>& arguments) {
  const bool names_supervisor = !arguments.empty() && arguments[0].is_atom();
  return {binary(names_supervisor ? arguments[0].atom_name() : ""),
          binary(external_form(tuple(atom(function), Term::list(arguments))))};
}

void ask_about_id(ProcessContext& context, const IdQuestion& question, Duration timeout,
                  const TermAnswer& then) {
  const Term request = tuple(atom(question.what), question.id);
  const auto ask_plainly = [=](ProcessContext& in) {
    in.call(tuple(question.supervisor, question.node), request, {timeout},
            [then](ProcessContext& own, const CallResult& answer) { then(own, answer.value); });
  };
  if (question.node == context.node_name() || !has_atoms(question.id)) return ask_plainly(context);
  const auto answered = [=](ProcessContext& own, const CallResult& answer) {
    if (answer.value == tuple(atom("erpc"), atom("timeout"))) return then(own, atom("timeout"));
    const Result<Term> reply = decode_whole(answer.value.is_binary() ? answer.value.bytes() : "");
    if (reply) then(own, *reply);
    else ask_plainly(own);  // That member is a legacy node, or serves only its operators.
  };
  context.erpc(question.node, atom("supervisorring"), atom(kAskEncoded),
               encode_request(kCallSupervisor, {question.supervisor, request}), timeout, answered);
}

void define_encoded_requests(Node& node) {
  node.define_function("supervisorring", kCallSupervisor, 2, call_own_supervisor,
                       Callers::operators);
  const auto serve = [&node](ProcessContext& context, const std::vector<Term>& arguments,
                             const RpcDone& done) {
    const Result<Term> request = decode_whole(arguments[1].is_binary() ? arguments[1].bytes() : "");
    if (!request || !request->is_tuple(2) || !(*request)[1].is_proper_list() ||
        (*request)[0].is_atom(kAskEncoded))
      return done(RpcError{atom("error"), atom("badarg")});
    const auto inner = (*request)[1].elements();
    const RpcFunction* const body =
        node.function(atom("supervisorring"), (*request)[0], inner.size());
    if (body == nullptr) return done(RpcError{atom("error"), atom("undef")});
    (*body)(context, {inner.begin(), inner.end()},
            [done](const auto& result) { done(binary(external_form(as_rpc_answer(result)))); });
  };
  // It reaches the functions that are only for operators.
  node.define_function("supervisorring", kAskEncoded, 2, serve, Callers::operators);
}

}  // namespace supervisorring
