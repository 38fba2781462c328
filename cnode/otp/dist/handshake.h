// Handshake: how two nodes exchange names and flags and prove that they know the cookie. Both
// roles.
//
// start() it, then receive() bytes until state() is `up` or `failed`. An acceptor is asked to
// decide() on the peer's name, an initiator may be asked to answer_alive(). Each call appends what
// is to be sent.
//
// See "Distribution Handshake" of OTP's Distribution Protocol chapter. Only version 6 is spoken.
#pragma once

#include <cstdint>
#include <string>

#include "otp/dist/flags.h"
#include "otp/dist/limits.h"
#include "otp/util/shared_function.h"
#include "supervisorring/result.h"
#include "supervisorring/term.h"

namespace supervisorring {

// Error unless `name` is Name@Host in printable ASCII, at most kMaxNodeName bytes.
Result<std::string> check_node_name(BytesView name);

struct LocalIdentity {
  std::string name;  // Name@Host
  std::uint32_t creation = 1;
  std::string cookie;
  DistFlags flags = kOurFlags;
  // Whether this node itself has posed that challenge, to somebody who has not answered yet. An
  // initiator refuses it: whoever sends it back wants the answer for that other connection.
  SharedFunction<bool(std::uint32_t)> has_posed = {};
};

struct Peer {
  std::string name;
  DistFlags flags = 0;  // that it offers, DFLAG_MANDATORY_25_DIGEST spelt out
  std::uint32_t creation = 0;
};

enum class HandshakeRole { initiator, acceptor };

// What the acceptor answers to a name.
enum class NameDecision {
  ok,
  ok_simultaneous,  // we are connecting to it as well, and give our attempt up
  nok,              // we are connecting to it as well, and ours goes on
  alive,            // we hold a connection to it already: does the peer want a new one?
  not_allowed,
};

// net_kernel's rule when both nodes connect at once: the one with the greater name keeps its
// attempt. `connecting`, `connected`: whether we are, to that peer.
NameDecision decide_name(BytesView self, BytesView peer, bool connecting, bool connected);

enum class HandshakeState {
  reading,   // waits for bytes
  deciding,  // acceptor: peer() has given its name; waits for decide()
  alive,     // initiator: the peer holds an old connection; waits for answer_alive()
  up,        // done: peer() is who it says
  failed,    // see error() and failure()
};

enum class HandshakeFailure {
  none,
  simultaneous,  // initiator: the peer said nok, its own connect goes on; acceptor: we said so
  not_allowed,
  given_up,  // `alive` was answered with false
  bad_cookie,
  own_challenge,  // see LocalIdentity::has_posed
  missing_flags,
  wrong_name,  // the peer is not the node that was called
  malformed,   // anything else that does not follow the protocol
};

class Handshake {
 public:
  // `expected_peer`: the node that an initiator calls; "" for an acceptor. `random`: 64 bits a
  // call. `header`: bytes of a packet's length, 2 over TCP and 4 over TLS.
  Handshake(HandshakeRole role, LocalIdentity self, std::string expected_peer,
            SharedFunction<std::uint64_t()> random, std::size_t header = 2);

  // Initiator: appends the first packet. Acceptor: nothing.
  void start(Bytes& out);
  // What it appends is to be sent also when it has failed.
  HandshakeState receive(BytesView bytes, Bytes& out);
  // REQUIRES: state() == deciding
  HandshakeState decide(NameDecision decision, Bytes& out);
  // REQUIRES: state() == alive. `goes_on`: the new connection is wanted.
  HandshakeState answer_alive(bool goes_on, Bytes& out);

  HandshakeState state() const { return state_; }
  // Complete when up.
  const Peer& peer() const { return peer_; }
  std::string who() const;  // the peer, for an error
  const Error& error() const { return error_; }
  HandshakeFailure failure() const { return failure_; }
  std::uint32_t challenge() const { return challenge_; }  // ours; 0: none yet
  // The bytes that followed the handshake: the first frames. REQUIRES: up
  Bytes take_rest();

 private:
  enum class Waiting { send_name, status, status_reply, challenge, challenge_reply, challenge_ack };

  HandshakeState go_on(Bytes& out);
  void handle_packet(BytesView body, Bytes& out);
  void handle_send_name(BytesView body, Bytes& out);
  void handle_status(BytesView body, Bytes& out);
  void handle_status_reply(BytesView body, Bytes& out);
  void handle_challenge(BytesView body, Bytes& out);
  void handle_complement(BytesView body);
  void handle_challenge_reply(BytesView body, Bytes& out);
  void handle_challenge_ack(BytesView body);
  void send_status(const char* status, Bytes& out);
  void send_challenge(Bytes& out);
  void put_packet(Bytes& out, BytesView body) const;
  void fail(HandshakeFailure failure, std::string text);
  void unexpected(const std::string& expected, BytesView body);

  HandshakeRole role_;
  LocalIdentity self_;
  SharedFunction<std::uint64_t()> random_;
  const std::size_t header_;
  HandshakeState state_ = HandshakeState::reading;
  Waiting waiting_;
  Peer peer_;
  std::uint32_t challenge_ = 0;  // ours, that the peer has to answer
  bool complemented_ = false;
  Bytes buffer_;
  HandshakeFailure failure_ = HandshakeFailure::none;
  Error error_;
};

}  // namespace supervisorring
