// Sends a message of a topic to the peer process of another member.
#pragma once

#include "cluster/member/peer_messages.h"
#include "cluster/member/requests.h"
#include "otp/node/process.h"

namespace supervisorring {

inline void send_peer_note(ProcessContext& context, const Term& node, const Term& body) {
  const Term sender = context.whereis(kPeerName).value_or(context.self());
  context.send_noconnect(tuple(kPeerName, node), peer_message(sender, body));
}

}  // namespace supervisorring
