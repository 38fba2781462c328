// A relayed call: the owner of a server on demand activates it and makes the call, for a caller on
// another node that knows no instance. The caller would need a round trip for each.
//
// This is supervisorring_call:relay/1 on a C node, and the caller's side of it in C++.
// erl/calls/supervisorring_first_call.erl is the same on a BEAM. docs/internals/protocol.md has the
// grammar.
#pragma once

#include <optional>
#include <variant>

#include "otp/node/node.h"
#include "placement/owners/supervisors.h"

namespace supervisorring {

void define_relay(Node&, const Supervisors&);

// `child` is {Supervisor, Id}. The request must be one that can be repeated.
void relay_call(ProcessContext&, const Term& owner, const Term& child, const Term& request,
                Duration timeout, CallContinuation then);

namespace relay {

// The owner has called that instance. A caller learns the instance only from a reply.
struct Called {
  struct Instance {
    Term pid;
    bool needs_ticket = false;  // of its member's gate
  };
  CallResult answer;  // as if the caller had called it
  std::optional<Instance> instance = {};
};
// The server cannot start.
struct NotStarted {
  Term reason;
};
// The caller has to find the instance itself.
struct Unsent {
  bool is_worth_asking_again = false;  // Otherwise this member does not have the server.
};
using Outcome = std::variant<Called, NotStarted, Unsent>;

// Reads the result of relay_call().
Outcome outcome_of(const CallResult&);

}  // namespace relay
}  // namespace supervisorring
