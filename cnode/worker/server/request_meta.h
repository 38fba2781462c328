// The small map that a request to a server on demand can carry, such as the context of a trace.
// erl/calls/supervisorring_meta.erl is the same on a BEAM, and docs/internals/protocol.md has the
// formats.
//
// A `meta` is that map in the external format, as a binary, or [] if there is none. Only a reader
// decodes it, so a map that a node cannot decode costs no request.
//
// The after_save functions of a callback have the map of its request, and so does a handle_continue
// on a BEAM. The map is saved with a timer or message, and stays through retries and in a dead
// letter. It is no part of an idempotency check. Children that are not on demand ignore it.
#pragma once

#include <cstddef>

#include "supervisorring/result.h"
#include "supervisorring/term.h"

namespace supervisorring::request_meta {

// It holds a W3C trace context with some baggage. Each saved message has a copy.
inline constexpr std::size_t kMaxBytes = 4096;

Result<Term> of_map(const Term& map);
// The map is empty if the bytes are none.
Term to_map(const Term& meta);
// Returns the meta in {Usual, Meta}, which stands in the place of a field's usual value.
inline Term in_field(const Term& field) {
  return field.is_tuple(2) && field[1].is_binary() ? field[1] : Term();
}
inline Term field(const Term& usual, const Term& meta) {
  return meta.is_nil() ? usual : tuple(usual, meta);
}

// The request of a cast has this form only on its way through one node.
inline Term wrap_cast(const Term& meta, const Term& request) {
  return meta.is_nil() ? request : tuple(atom("$meta"), meta, request);
}
inline bool is_wrapped(const Term& request) {
  return request.is_tagged("$meta", 3) && request[1].is_binary();
}
// These two require is_wrapped().
inline const Term& of_cast(const Term& wrapped) { return wrapped[1]; }
inline const Term& request_in(const Term& wrapped) { return wrapped[2]; }

// Both take a whole message, such as {'$gen_cast', Request}.
inline bool is_wrapped_cast(const Term& message) {
  return message.is_tagged("$gen_cast", 2) && is_wrapped(message[1]);
}
inline Term bare_message(const Term& message) {
  return is_wrapped_cast(message) ? tuple(message[0], request_in(message[1])) : message;
}

}  // namespace supervisorring::request_meta
