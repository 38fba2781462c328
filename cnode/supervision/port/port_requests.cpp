#include "supervision/port/port_requests.h"

#include "otp/term/answer.h"
#include "supervision/supervisor/change_request.h"
#include "supervision/supervisor/failing_children.h"
#include "supervision/supervisor/local_sup.h"

namespace supervisorring {

namespace {

constexpr const char* kChanges[] = {"start_child", "terminate_child", "delete_child",
                                    "restart_child"};

// The value is the member that has been asked, or [] if one was lost after it had been asked.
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
  // Then a predecessor has asked before, and the change may have been made.
  const bool again = beam_.kept(sent_key(id)) != nullptr;
  const auto attempt = [=, this](ProcessContext& in, const std::vector<Term>& given,
                                 ApiAnswer then) {
    try_change(in, {id, given[0], tuple(function, given[1]), noting_loss(id, std::move(then))});
  };
  const auto done = [=, this](const std::variant<Term, RpcError>& result) {
    const Term* const value = std::get_if<Term>(&result);
    answer(id, again && value ? tuple(atom("again"), *value)
                              : answer_term(result, function, arguments));
    beam_.unkeep(sent_key(id));
  };
  make_change(std::string(function.atom_name()), attempt)(context, {arguments[0], arguments[1]},
                                                          done);
}

ApiAnswer PortRequests::noting_loss(const Term& id, ApiAnswer then) {
  const Term key = sent_key(id);
  return [this, key, in_doubt = beam_.kept(key) != nullptr, then = std::move(then)](
             ProcessContext& in, const std::variant<Term, RpcError>& result) {
    if (const Term* const value = std::get_if<Term>(&result)) {
      const bool has_left = *value == member_has_left();
      if (*value == member_is_gone() || (has_left && in_doubt)) beam_.keep(key, Term());
      else if (has_left) beam_.unkeep(key);
    }
    then(in, result);
  };
}

void PortRequests::try_change(ProcessContext& context, const Attempt& change) {
  const Term& subject = change.request[1];
  SupervisorState* const sup = parts_.supervisors.find(change.sup);
  SharedSpec started;
  if (change.request[0].is_atom("start_child")) {
    auto checked = sup ? sup->list->parse(subject) : check_child_spec(subject, std::nullopt);
    if (const auto* reason = std::get_if<Term>(&checked))
      return change.then(context, error_answer(*reason));
    started = std::get<ChildSpec>(std::move(checked));
  }
  if (!sup) return change.then(context, RpcError{atom("exit"), tuple(atom("noproc"), change.sup)});
  const Term* const sent = beam_.kept(sent_key(change.id));
  if (sent && sent->is_atom()) return change_there(context, change, *sent);
  const auto owner =
      started ? parts_.resolver.owner_of(*sup, *started) : parts_.resolver.owner_of(*sup, subject);
  if (change_without_owner(context, parts_.resolver, parts_.views, parts_.faults, parts_.store,
                           *sup, change.request, change.then))
    return;
  if (!owner.node && owner.why.is_tuple()) return change.then(context, error_answer(owner.why));
  if (!owner.node) return change.then(context, RpcError{atom("error"), owner.why});
  if (*owner.node == context.node_name()) change_here(context, change, started);
  else change_there(context, change, *owner.node);
}

void PortRequests::change_here(ProcessContext& context, const Attempt& change,
                               const SharedSpec& started) {
  SupervisorState* sup = parts_.supervisors.find(change.sup);
  if (!sup->local_box.is_open()) return change.then(context, error_answer(atom("noproc")));
  sup->local_box.put(context, [this, sup, change, started](ProcessContext& own) {
    const Term request =
        asked_by_user(parts_.peers, parts_.views.view(), own.node_name(), change.request);
    sup->local_process->requests().request(own, change.id, request, change.then, started);
  });
}

void PortRequests::change_there(ProcessContext& context, const Attempt& change, const Term& owner) {
  beam_.keep(sent_key(change.id), owner);
  const Term request = asked_by_user(parts_.peers, parts_.views.view(), owner, change.request);
  request_change(context, parts_.peers, parts_.views.view(), change.sup, owner, request,
                 change.then);
}

}  // namespace supervisorring
