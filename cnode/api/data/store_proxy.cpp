#include "api/data/store_proxy.h"

#include <utility>

#include "cluster/member/requests.h"
#include "otp/term/answer.h"

namespace supervisorring {

bool StoreProxy::ask(ProcessContext& context, const Term& supervisor, const char* function,
                     const std::vector<Term>& arguments, const TermAnswer& then) const {
  const SupervisorState* const sup = supervisors.find(supervisor);
  if (sup == nullptr || stores.database || views.has_older_members()) return false;
  const Term node = views.peers().proxy(*sup);
  if (node.is_nil()) return false;
  context.erpc(node, atom("supervisorring"), atom(function), arguments, kChangeTimeout,
               [then](ProcessContext& own, const CallResult& answer) {
                 then(own, answer.ok ? answer.value : error_answer(answer.value));
               });
  return true;
}

RpcFunction StoreProxy::or_else(const char* function, RpcFunction here) const {
  return [*this, function, here = std::move(here)](ProcessContext& context,
                                                   std::vector<Term> arguments, RpcDone done) {
    const auto answer = [done](ProcessContext&, const Term& result) { done(result); };
    if (!ask(context, arguments[0], function, arguments, answer))
      here(context, std::move(arguments), std::move(done));
  };
}

}  // namespace supervisorring
