// The functions that other nodes call over erpc. status/0 and leave/0,1 are in composition.h.
//
//   supervisorring        find/2, start_child/2, terminate_child/2, delete_child/2,
//                         restart_child/2, which_children/1, count_children/1: as in the original
//                         whereis/2, place/2: where a child runs, and where requests for it go
//                         keep_child/3, forget_child/2, copy_list/1: the list of added children
//                         definition/1: what the supervisor's init/1 gave
//                         call/4 (call.h), exec/3,4,5 (exec.h), explain/2, plan/1 (explain.h),
//                         overview/0, find_children/1 (overview.h),
//                         drain/0,1, undrain/0 (drain.h), carry_out_removal/2 (removal.h)
//   'Elixir.Supervisor'   the changes and lists above, of this node's own local supervisor
#pragma once

#include <memory>

#include "cluster/gossip/ring_view.h"
#include "otp/node/node.h"

namespace supervisorring {

struct SupervisionState;

// Before the node starts.
void define_api(Node&, std::shared_ptr<SupervisionState>);

// The same functions for C++ children and the embedding program. `then` is called once, in the
// caller's process.
using ApiAnswer = std::function<void(ProcessContext&, std::variant<Term, RpcError>)>;
void api_find(ProcessContext&, SupervisionState&, const Term& sup, const Term& id, ApiAnswer then);
// Asks the local supervisors of all up members at once. `then` gets the lists that came in time.
void ask_everybody(ProcessContext&, const RingView&, const Term& sup, const Term& request,
                   std::function<void(ProcessContext&, std::vector<Term>)> then);
void api_start_child(ProcessContext&, std::shared_ptr<SupervisionState>, const Term& sup,
                     const Term& spec, ApiAnswer then);

}  // namespace supervisorring
