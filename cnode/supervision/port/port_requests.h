// PortRequests: the application's own API beside a BEAM. {request, Id, Function, Arguments} is
// answered by {answer, Id, Result}.
//
// A request calls a function that the node defines (api/rpc/api.h), or changes a child. Changes are
// carried out once, by the owner's local supervisor. The BEAM keeps each request until it is
// answered, and makes it again to a successor of this program.
#pragma once

#include <functional>
#include <memory>

#include "cluster/member/peers.h"
#include "placement/membership/view_driver.h"
#include "placement/owners/child_faults.h"
#include "placement/owners/owner_resolver.h"
#include "placement/owners/supervisors.h"
#include "storage/interface/store.h"
#include "supervision/port/beam.h"
#include "supervision/supervisor/make_change.h"

namespace supervisorring {

class PortRequests {
 public:
  struct Parts {
    const Peers& peers;
    const Supervisors& supervisors;
    ViewDriver& views;
    OwnerResolver& resolver;
    ChildFaults& faults;
    Store& store;
  };
  using Leave = std::function<void(ProcessContext&, bool forget)>;
  PortRequests(Node& node, Beam& beam, const Parts& parts, Leave leave)
      : node_(node), beam_(beam), parts_(parts), leave_(std::move(leave)) {}

  void handle(ProcessContext&, const Term& id, const Term& function, const Term& arguments);

 private:
  struct Attempt {
    Term id, sup, request;  // `id`: of what the application has asked
    ApiAnswer then;
  };

  // Tells no handler: the application does that, in the caller's process.
  void handle_change(ProcessContext&, const Term& id, const Term& function, const Term& arguments);
  void try_change(ProcessContext&, const Attempt&);
  // Before a change is repeated, the recovery state notes whether it may have been made already.
  ApiAnswer noting_loss(const Term& id, ApiAnswer then);
  // The local supervisor gets the request's id. By it a successor's knows what was begun before.
  void change_here(ProcessContext&, const Attempt&, const SharedSpec& started);
  // Notes the owner in the estate first, so that a successor asks the same member again.
  void change_there(ProcessContext&, const Attempt&, const Term& owner);
  void call_function(ProcessContext&, const Term& id, const Term& function, const Term& arguments);
  void answer(const Term& id, Term result);

  Node& node_;
  Beam& beam_;
  const Parts parts_;
  const Leave leave_;
};

}  // namespace supervisorring
