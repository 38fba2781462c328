// Calls whose caller has encoded the arguments, and decodes the reply. No process between the two
// copies a large term then, and a typed handler needs no Term (supervisorring/direct_codec.h).
// erl/calls/supervisorring_encoded.erl is the caller, and docs/internals/protocol.md has the terms.
//
// These forms are neither stored nor passed on, since the next instance may not know them.
#pragma once

#include <optional>

#include "supervisorring/gen_server.h"

namespace supervisorring::encoded_call {

inline bool is_one(const Term& request) {
  return request.is_tagged("$encoded_call", 3) && request[1].is_atom() && request[2].is_binary();
}
// The reply to arguments that are damaged or near a limit. The caller then sends the request as it
// is, and so gets the same result or error as any other caller.
Term refusal();

// Returns the request as the caller has made it, also in a server's envelope. Any other request is
// returned as it is. Returns nullopt if it has to be refused.
std::optional<Term> plain_request(const Term& request);
// Returns the reply that the caller would decode, or any other reply as it is.
Term plain_reply(const Term& reply);

// As object.handle_call(), for any request. Returns nullopt if it has to be refused.
std::optional<GenServer::CallReaction> handle(GenServer& object, const Term& request,
                                              const GenServer::From& from);

}  // namespace supervisorring::encoded_call
