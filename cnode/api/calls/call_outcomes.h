// Lets a member's health know what its callers have seen (placement/stats/server_failures.h).
//
// A BEAM, whether member or client, reports each second while calls fail:
//
//   call_outcomes(Supervisor, {Answered, [{EncodedId, Failures, Reason, HasAnswered}]})
//
// `Answered` counts the calls to all ids. Ids and reasons come as binaries, so that those of a
// client do not become atoms of a member. The calls of a client count on a member that it asks.
//
// A cast counts as a failed call if it comes from a BEAM and the child's node does not take it in
// time, or if the full mailbox of a C++ child drops it.
#pragma once

#include "otp/node/node.h"
#include "placement/owners/supervisors.h"

namespace supervisorring {

void define_call_outcomes(Node&, const Supervisors&);

// Takes the result of a call that was made on this node.
void note_outcome(ServerFailures&, const Term& id, const std::variant<Term, RpcError>& result,
                  Instant now);

}  // namespace supervisorring
