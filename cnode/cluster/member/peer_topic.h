// PeerTopic: what one part of a member tells the other members of ours, by an entry in each hello
// and by messages of its own.
//
// Add it to the member's topics before the node starts. The peer process calls it.
#pragma once

#include <optional>

#include "cluster/member/peer_messages.h"
#include "cluster/member/requests.h"
#include "otp/node/process.h"
#include "supervisorring/result.h"

namespace supervisorring {

class PeerTopic {
 public:
  virtual ~PeerTopic() = default;

  // In the hello: a key and its value; nullopt: nothing to say.
  virtual std::optional<Term::Pair> entry() const { return std::nullopt; }

  // A member has said hello. Error: its entry is malformed and does not count.
  virtual Result<bool> on_hello(ProcessContext&, const Term& /*node*/, const Term& /*entries*/) {
    return true;
  }
  // nullopt: `body` is no message of this topic. Error: it is malformed.
  virtual std::optional<Result<bool>> handle(ProcessContext&, const Term& /*node*/,
                                             const Term& /*body*/) {
    return std::nullopt;
  }
  // The connection to a member has closed.
  virtual void gone(ProcessContext&, const Term& /*node*/) {}
  // Other members are up.
  virtual void ring_changed(ProcessContext&) {}
  // Twice a second.
  virtual void tick(ProcessContext&) {}
};

// Sends a message of a topic to the peer process of that member, if it is connected.
inline void send_to_peer(ProcessContext& context, const Term& node, const Term& body) {
  context.send_noconnect(tuple(kPeerName, node), peer_message(context.self(), body));
}

}  // namespace supervisorring
