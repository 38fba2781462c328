// A change of a child outlives the member that was to make it: the child's next owner makes it.
//
// The member that is lost may have made the change. So if the next one finds nothing left to do,
// that is success. But a child that runs may be another caller's, which only its owner can tell
// (spec_writer.h), or the caller's member for an older owner. A C node and a port program both
// repeat their changes here.
#pragma once

#include "otp/node/node.h"
#include "otp/util/shared_function.h"

namespace supervisorring {

using ApiResult = std::variant<Term, RpcError>;
// It is called once, in the caller's process.
using ApiAnswer = SharedFunction<void(ProcessContext&, ApiResult)>;
using Change =
    SharedFunction<void(ProcessContext&, const std::vector<Term>& arguments, ApiAnswer then)>;

// The function of the API that has `change` make it, and make it again as long as the member that
// was to do it is gone. `name`: start_child, terminate_child, delete_child or restart_child.
RpcFunction make_change(std::string name, Change change);

}  // namespace supervisorring
