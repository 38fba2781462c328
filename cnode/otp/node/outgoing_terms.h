// What this node sends to a peer, according to the flags of the peer's handshake.
//
// Not every peer is a BEAM. Jinterface closes the connection at a signal that it does not know, and
// an `ei` client such as erl_call takes the first message that arrives for its reply. A BEAM closes
// the connection at a term that it cannot decode.
#pragma once

#include "otp/node/channel.h"

namespace supervisorring {

class Kernel;

// Members call functions on each other, which `ei` and Jinterface nodes do not support.
inline bool can_be_member(const Peer& peer) { return (peer.flags & DFLAG_SPAWN) != 0; }

// Rewrites `message` for `peer`. Returns false if it must not be sent. As on a BEAM, a monitor then
// fires only when the connection is lost, and a spawn request fails with `notsup`.
bool adapt_to_peer(Kernel& kernel, const Peer& peer, ControlMessage& message);

// Returns the message that a published node sends to each visible BEAM. Without it, global:sync/0
// there would wait for an exchange of names, in which a C node takes no part.
RegSend global_in_sync(const Term& sender);

// The members' protocols rely on a connection that loses nothing, so these are never dropped.
inline bool is_member_protocol(const Term& message) {
  return message.is_tagged("supervisorring_peer", 3);
}

// Sends the message if the peer can decode it. Otherwise a call or a reply fails with
// {unsupported_term, Cause}, an exit reason becomes that, and any other message is dropped.
// REQUIRES: the channel is up.
void send_if_decodable(Kernel& kernel, Channel& channel, const ControlMessage& message,
                       const Term& sender);

}  // namespace supervisorring
