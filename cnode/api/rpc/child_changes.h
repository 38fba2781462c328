// The functions of `supervisorring` that change a child, or the list of added children.
//
// start_child/2, terminate_child/2, restart_child/2 and delete_child/2 answer as the legacy library
// does, on a C node and beside a BEAM. carry_out_removal/2 terminates a child and deletes it.
// keep_child/3, forget_child/2 and copy_list/1 write the list.
#pragma once

#include "api/data/store_proxy.h"
#include "cluster/member/peers.h"
#include "cluster/member/settings.h"
#include "otp/node/node.h"
#include "placement/owners/child_faults.h"
#include "placement/owners/owner_resolver.h"
#include "supervision/supervisor/spec_writer.h"

namespace supervisorring {

struct ChangeParts {
  const MemberSettings& settings;
  const Peers& peers;
  const ViewDriver& views;
  const Supervisors& supervisors;
  OwnerResolver& resolver;
  ChildFaults& faults;
  SpecWriter& spec_writer;
  SpecStore& children;
  Store& store;
  StoreProxy proxy;
};
void define_child_changes(Node&, const ChangeParts&);

}  // namespace supervisorring
