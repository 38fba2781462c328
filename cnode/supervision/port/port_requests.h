// PortRequests: the application's own API beside a BEAM. {request, Id, Function, Arguments} is
// answered by {answer, Id, Result}.
//
// A request calls a function that the node defines (api/rpc/api.h). The BEAM keeps each request
// until it is answered, and makes it again to a successor of this program. The answer is then
// {again, Value} if a predecessor may have changed a child for it.
#pragma once

#include <functional>

#include "supervision/port/beam.h"

namespace supervisorring {

class PortRequests {
 public:
  using Leave = std::function<void(ProcessContext&, bool forget)>;
  PortRequests(Node& node, Beam& beam, Leave leave)
      : node_(node), beam_(beam), leave_(std::move(leave)) {}

  void handle(ProcessContext&, const Term& id, const Term& function, const Term& arguments);

 private:
  void answer(const Term& id, Term result);

  Node& node_;
  Beam& beam_;
  const Leave leave_;
};

}  // namespace supervisorring
