// The functions that other nodes call over erpc. status/0 and leave/0,1 are in composition.h.
//
//   supervisorring        lookups.h, child_changes.h, store_requests.h,
//                         call/4 (call.h), exec/3,4,5 (exec.h), explain/2, plan/1 (explain.h),
//                         overview/0, find_children/1 (overview.h),
//                         drain/0,1, undrain/0 (drain.h)
//   'Elixir.Supervisor'   the changes and lists of this node's own local supervisor
#pragma once

#include <memory>

#include "otp/node/node.h"

namespace supervisorring {

struct SupervisionState;

// Before the node starts.
void define_api(Node&, std::shared_ptr<SupervisionState>);

}  // namespace supervisorring
