// Channel: one dist Connection with its socket's number, its state on the way out, and its owner.
//
// It passes on to its owner what the Connection tells, with itself as the first argument.
#pragma once

#include <string>
#include <string_view>

#include "otp/dist/connection.h"
#include "otp/node/effect.h"
#include "otp/node/limits.h"
#include "supervisorring/term.h"

namespace supervisorring {

class Channel;

class ChannelOwner {
 public:
  virtual ~ChannelOwner() = default;
  virtual void channel_named(Channel& channel, const Peer& peer) = 0;
  virtual bool channel_still_wanted(Channel& channel) = 0;
  virtual void channel_up(Channel& channel, const Peer& peer) = 0;
  virtual void channel_control(Channel& channel, ControlMessage&& message) = 0;
  virtual void channel_refused(Channel& channel, ControlMessage&& head, Refusal why) = 0;
  virtual void channel_failed(Channel& channel, const Error& error) = 0;
};

class Channel final : public ConnectionSink {
 public:
  Channel(ChannelOwner& owner_in, ConnectionId id_in, ConnectionConfig config, Instant now)
      : owner(owner_in), id(id_in), connection(std::move(config), now) {}

  void on_name(const Peer& peer) override { owner.channel_named(*this, peer); }
  bool on_alive(const Peer&) override { return owner.channel_still_wanted(*this); }
  void on_up(const Peer& peer) override { owner.channel_up(*this, peer); }
  void on_control(ControlMessage&& message) override {
    owner.channel_control(*this, std::move(message));
  }
  void on_refused(ControlMessage&& head, Refusal why) override {
    owner.channel_refused(*this, std::move(head), why);
  }
  void on_error(const Error& error) override { owner.channel_failed(*this, error); }

  ChannelOwner& owner;
  const ConnectionId id;
  Connection connection;
  Term node;                              // [] until the peer has given its name
  std::string address;                    // host:port of the peer; see kThisHost
  std::uint64_t received = 0, sent = 0;   // bytes, those of the handshake too
  std::size_t unwritten = 0;              // bytes that the driver has and the peer has not
  std::size_t room = kFragmentsInFlight;  // for fragments: it grows by what is written
  Instant written_at{};                   // or when `unwritten` last rose from 0
  std::optional<Instant> checked_at;      // when Connections looks at its time-outs next
  bool slow = false;                      // too much is unwritten, until little is
  bool paused = false;                    // the driver was told not to read
  bool dirty = false;                     // in Connections' list of those with output
  bool socket_gone = false;               // closed by the peer or a fault
};

// Without the port, which is another one each time.
inline std::string_view host_of(std::string_view address) {
  return address.substr(0, address.rfind(':'));
}

}  // namespace supervisorring
