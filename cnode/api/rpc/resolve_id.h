// resolve_id(Supervisor, Text): the child that an operator means by what they have typed.
//
// The text is an id in the spelling of Erlang or Elixir, or as a command or the dashboard has
// printed it. The result is {ok, Id}, also for a literal that is no child's id, or {error, Why} if
// the text fits several children or is no id. A server on demand counts as a child if it has a
// saved state.
#pragma once

#include <memory>

#include "api/rpc/store_proxy.h"
#include "otp/node/node.h"
#include "placement/owners/supervisors.h"
#include "storage/interface/store.h"

namespace supervisorring {

void define_resolve_id(Node&, const Supervisors&, Store&, const StoreProxy&);

}  // namespace supervisorring
