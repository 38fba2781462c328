// StoreProxy: has another member read or write the store while this one copies it.
//
// A copy can take minutes, in which this member has no view, so that it can neither read nor have a
// write acknowledged. Requests for a child's process take placement/owners/router.h instead.
#pragma once

#include <vector>

#include "otp/node/node.h"
#include "placement/membership/view_driver.h"
#include "placement/owners/supervisors.h"
#include "storage/stores.h"

namespace supervisorring {

struct StoreProxy {
  const Supervisors& supervisors;
  const ViewDriver& views;
  const Stores& stores;

  // Calls supervisorring:`function` there. `then` gets the result, or {error, Why}. Returns false,
  // and does nothing, if this member has to serve the supervisor's request itself.
  bool ask(ProcessContext&, const Term& supervisor, const char* function,
           const std::vector<Term>& arguments, const TermAnswer& then) const;
  // Returns a function that asks the proxy or else runs `here`. Its first argument is a
  // supervisor.
  RpcFunction or_else(const char* function, RpcFunction here) const;
};

}  // namespace supervisorring
