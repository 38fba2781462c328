// Keeps terms from a BEAM that could not decode them, and would close the connection.
#pragma once

#include "otp/node/channel.h"

namespace supervisorring {

class Kernel;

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
