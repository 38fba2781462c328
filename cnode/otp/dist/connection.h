// Connection: one distribution connection from its first byte to its last, without its socket.
//
// Give it bytes by receive() and time by timeout(); write what take_output() gives. It shakes hands
// (handshake.h), then reads frames of control messages and ticks as kernel's net_kernel does.
//
// When it fails, the Sink is told once. A last take_output() may then hold a status for the peer.
#pragma once

#include <optional>
#include <string>

#include "otp/dist/control.h"
#include "otp/dist/frame.h"
#include "otp/dist/handshake.h"
#include "otp/dist/message_reader.h"
#include "otp/dist/outbox.h"
#include "otp/util/shared_function.h"
#include "supervisorring/time.h"

namespace supervisorring {

// What a connection tells its owner. A callback may call any method of the connection, but must not
// destroy it.
class ConnectionSink {
 public:
  virtual ~ConnectionSink() = default;
  // Acceptor: the peer has given its name. Answer by accept(), now or later.
  virtual void on_name(const Peer& peer) = 0;
  // Initiator: the peer holds an older connection of ours. True: it drops that one for this one.
  virtual bool on_alive(const Peer& peer) {
    (void)peer;
    return true;
  }
  // The handshake is done. What send() writes follows it.
  virtual void on_up(const Peer& peer) = 0;
  virtual void on_control(ControlMessage&& message) = 0;
  // A message has been left out. `head` is what decode_control_head() gives.
  virtual void on_refused(ControlMessage&& head, Refusal why) { (void)head, (void)why; }
  // Last. Not after close().
  virtual void on_error(const Error& error) = 0;
};

struct ConnectionConfig {
  HandshakeRole role = HandshakeRole::acceptor;
  LocalIdentity self;
  std::string peer;  // initiator: the node that is called
  SharedFunction<std::uint64_t()> random;
  std::size_t handshake_header = 2;                      // bytes; see Handshake
  Duration handshake_timeout = std::chrono::seconds(7);  // for the whole handshake: net_setuptime
  Duration tick_time = std::chrono::seconds(60);         // net_ticktime
  std::shared_ptr<MessageBudget> budget;                 // null: one of its own
  Outbox::LaneOf lane_of;                                // empty: each sender has its own
};

class Connection {
 public:
  // `now`: when the TCP connection was opened or accepted.
  Connection(ConnectionConfig config, Instant now);

  // ---- inputs -----------------------------------------------------------------------------------
  void receive(BytesView bytes, Instant now, ConnectionSink& sink);
  // Answers on_name, once. After `alive` close the older connection when this one is up: only then
  // has the peer proved that it knows the cookie.
  void accept(NameDecision decision, Instant now, ConnectionSink& sink);
  void timeout(Instant now, ConnectionSink& sink);
  // While nothing is read from the peer, it does not count as silent.
  void reading_paused(bool paused, Instant now);
  // No callback comes any more. Output written before may still be taken.
  void close() { state_ = State::closed; }

  // ---- outputs ----------------------------------------------------------------------------------
  // False, and nothing written, unless it is up.
  bool send(const ControlMessage& message, const Term& sender = {});
  // Large messages wait here, until cut() makes output of them.
  Outbox& outbox() { return outbox_; }
  bool has_output() const { return !outbox_.frames().empty(); }
  // What is to be written now.
  Bytes take_output(Instant now);
  std::optional<Instant> next_timeout() const;

  // ---- looking ----------------------------------------------------------------------------------
  bool up() const { return state_ == State::up; }
  bool closed() const { return state_ == State::closed; }
  HandshakeRole role() const { return config_.role; }
  const Peer& peer() const { return handshake_.peer(); }
  DistFlags common_flags() const { return handshake_.peer().flags & config_.self.flags; }
  HandshakeFailure handshake_failure() const { return handshake_.failure(); }
  std::uint32_t challenge() const { return handshake_.challenge(); }

 private:
  enum class State { handshaking, up, closed };

  void advance(ConnectionSink& sink);
  void go_up(ConnectionSink& sink);
  void read_frames(ConnectionSink& sink);
  void answer_tick();
  void write_tick(Instant now);
  void handle_message(ConnectionSink& sink);
  void handle_refused(Refusal why, ConnectionSink& sink);
  void handle_bad(const std::string& why, ConnectionSink& sink);
  void fail(const Error& error, ConnectionSink& sink);

  ConnectionConfig config_;
  Handshake handshake_;
  MessageReader reader_;
  Outbox outbox_;
  Dialect dialect_;
  State state_ = State::handshaking;
  bool name_told_ = false;  // on_name was called
  bool advancing_ = false;  // inside advance(), which goes on when a callback calls accept()
  bool paused_ = false;
  Instant started_;
  Instant last_received_;
  Instant last_written_;
};

}  // namespace supervisorring
