#include "supervision/port/port_requests.h"

#include "otp/term/answer.h"
#include "supervision/processes/change_request.h"
#include "supervision/processes/failing_children.h"
#include "supervision/processes/local_sup.h"

namespace supervisorring {

namespace {

constexpr const char* kChanges[] = {"start_child", "terminate_child", "delete_child",
                                    "restart_child"};

Term sent_key(const Term& id) { return tuple(atom("sent"), id); }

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
  for (const char* change : kChanges)
    if (function.is_atom(change) && arguments.size() == 2)
      return handle_change(context, id, function, arguments);
  if (function.is_atom("leave") && arguments.size() == 1) {
    answer(id, ok_answer(atom("ok")));
    return leave_(context, arguments[0].is_atom("true"));
  }
  call_function(context, id, function, arguments);
}

void PortRequests::call_function(ProcessContext& context, const Term& id, const Term& function,
                                 const Term& arguments) {
  const Term module = atom(of_the_ring(function) ? "Elixir.NanoRing" : "supervisorring");
  const RpcFunction* const body = node_.function(module, name_in_table(function), arguments.size());
  if (body == nullptr) return answer(id, error_answer(atom("undef")));
  const auto elements = arguments.elements();
  (*body)(context, {elements.begin(), elements.end()},
          [this, id, function, arguments](std::variant<Term, RpcError> result) {
            answer(id, answer_term(result, function, arguments));
          });
}

void PortRequests::handle_change(ProcessContext& context, const Term& id, const Term& function,
                                 const Term& arguments) {
  const Change change{id, arguments[0], tuple(function, arguments[1])};
  SupervisorState* const sup = parts_.supervisors.find(change.sup);
  SharedSpec started;
  if (function.is_atom("start_child")) {
    auto checked =
        sup ? sup->list->parse(arguments[1]) : check_child_spec(arguments[1], std::nullopt);
    if (const auto* reason = std::get_if<Term>(&checked))
      return answer(id, ok_answer(error_answer(*reason)));
    started = std::get<ChildSpec>(std::move(checked));
  }
  if (!sup) return answer(id, noproc(function, arguments));
  const Term* const sent = beam_.kept(sent_key(id));
  if (sent) return change_there(context, change, *sent);
  const auto owner = started ? parts_.resolver.owner_of(*sup, *started)
                             : parts_.resolver.owner_of(*sup, arguments[1]);
  const auto changed = [this, id](ProcessContext&, const Term& result) {
    answer(id, ok_answer(result));
  };
  if (change_without_owner(context, parts_.resolver, parts_.views, parts_.faults, parts_.store,
                           *sup, change.request, changed))
    return;
  if (!owner.node)
    return answer(
        id, owner.why.is_tuple() ? ok_answer(error_answer(owner.why)) : error_answer(owner.why));
  if (*owner.node == context.node_name()) change_here(context, change, started);
  else change_there(context, change, *owner.node);
}

void PortRequests::change_here(ProcessContext& context, const Change& change,
                               const SharedSpec& started) {
  SupervisorState* sup = parts_.supervisors.find(change.sup);
  if (!sup->local_box.is_open()) return answer(change.id, ok_answer(error_answer(atom("noproc"))));
  sup->local_box.put(context, [this, sup, change, started](ProcessContext& own) {
    const Term request =
        asked_by_user(parts_.peers, parts_.views.view(), own.node_name(), change.request);
    sup->local_process->request(
        own, change.id, request,
        [this, id = change.id](ProcessContext&, const Term& result) {
          answer(id, ok_answer(result));
        },
        started);
  });
}

void PortRequests::change_there(ProcessContext& context, const Change& change, const Term& owner) {
  // Then a predecessor has asked before, and the change may have been made.
  const bool again = beam_.kept(sent_key(change.id)) != nullptr;
  beam_.keep(sent_key(change.id), owner);
  const Term request = asked_by_user(parts_.peers, parts_.views.view(), owner, change.request);
  request_change(context, parts_.peers, parts_.views.view(), change.sup, owner, request,
                 [this, id = change.id, again](ProcessContext&, const Term& result) {
                   answer(id, tuple(atom(again ? "again" : "ok"), result));
                   beam_.unkeep(sent_key(id));
                 });
}

}  // namespace supervisorring
