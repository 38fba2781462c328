// Connections: the other nodes that this one talks to, or is about to.
//
// Give send() the signals for a node. The first one starts an attempt: epmd, TCP, handshake.
// Signals are kept until it is done. When a connection fails or is lost,
// settle() tells those who hold links and monitors there, between two callbacks.
//
// Whoever connects may give any name. So a connection that was accepted is nothing to the node of
// that name before its handshake is done: it ends no attempt of ours and no connection, and its end
// is told to nobody.
//
// When two nodes connect to each other at once, and when a node connects a second time, the rules
// of kernel's net_kernel and dist_util decide (decide()).
#pragma once

#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "otp/dist/connection.h"
#include "otp/dist/epmd.h"
#include "otp/node/channel.h"
#include "otp/node/effect.h"
#include "otp/node/login_limit.h"
#include "otp/node/node.h"
#include "otp/node/process_table.h"

namespace supervisorring {

class Kernel;

enum class Connect : bool { no, yes };

// Another node, by name, to which we are connected or want to be.
struct Remote {
  enum class State {
    waiting,      // for its turn: kMaxAttempts are under way
    yielding,     // somebody connects who says that he is it: our attempt gives him kYield
    looking_up,   // asking its epmd; `attempt` is that connection
    opening,      // TCP; `attempt` is that connection
    handshaking,  // `channel`, ours
    awaiting,     // the peer said nok: its own connect is on its way
    up,           // `channel`, ours or theirs
  };
  Term node;
  std::string name;
  State state = State::waiting;
  ConnectionId attempt = 0;
  Channel* channel = nullptr;                           // not owned
  std::vector<std::pair<Term, ControlMessage>> queued;  // with their senders, until it is up
  Instant deadline{};   // of every state but waiting, handshaking and up
  bool doomed = false;  // lost or failed: settle() removes it
};

class Connections final : public ChannelOwner {
 public:
  explicit Connections(Kernel& kernel);

  // ---- for the rest of the node -------------------------------------------------------------
  // False: there is no connection to `node` and none is wanted, or it was just lost.
  bool send(const Term& node, Connect connect, const Term& sender, ControlMessage&& message);
  bool is_connected(const Term& node) const;
  bool offers(const Term& node, DistFlags flag) const;  // connected, and both sides offer it
  void connect(const Term& node) { find_or_begin(node, Connect::yes); }
  // nullopt: this node does for `node`, or for itself ([]), what it does for operators only.
  std::optional<std::string> why_no_operator(const Term& node) const;
  std::vector<Term> connected() const;  // in the order of terms
  std::vector<Traffic> traffic() const;
  ConnectionId new_id() { return last_id_ += 2; }
  bool has_lost() const { return !doomed_.empty(); }
  void settle();
  void limit_reading(bool limited);  // true: read from nobody, too many signals wait

  // ---- inputs, of the connections that are known here ---------------------------------------
  void handle_accepted(ConnectionId id, const std::string& address);
  void handle_opened(ConnectionId id, const std::string& address);
  void handle_failed(ConnectionId id, const std::string& why);
  void handle_bytes(ConnectionId id, BytesView bytes);
  void handle_written(ConnectionId id, std::size_t count);
  void handle_closed(ConnectionId id, const std::string& why);
  void handle_timeout();

  // ---- outputs ------------------------------------------------------------------------------
  // Gives each connection's output to the driver. Closes those that take nothing.
  void flush();
  std::optional<Instant> next_timeout() const;

  // ---- ChannelOwner -------------------------------------------------------------------------
  void channel_named(Channel& channel, const Peer& peer) override;
  bool channel_still_wanted(Channel& channel) override;
  void channel_up(Channel& channel, const Peer& peer) override;
  void channel_control(Channel& channel, ControlMessage&& message) override;
  void channel_refused(Channel& channel, ControlMessage&& head, Refusal why) override;
  void channel_failed(Channel& channel, const Error& error) override;

 private:
  struct Lookup {
    Term node;
    EpmdPortReader reader;
  };

  Remote* find(const Term& node) const;
  Remote* find_or_begin(const Term& node, Connect connect);  // null unless it takes signals
  Remote& add(const Term& node, const std::string& name);
  void begin_attempt(const Term& node);
  void begin_or_yield(Remote& remote);
  bool somebody_connects_as(const Term& node) const;
  void begin_lookup(Remote& remote);
  void begin_waiting_attempts();
  std::size_t attempts() const {
    return lookups_.size() + openings_.size() + own_handshakes_.size();
  }
  void unknown_to_epmd(Remote& remote, const std::string& why);
  void begin_opening(Remote& remote, std::uint16_t port);
  void open(Remote& remote, std::uint16_t port);  // TCP to the remote's host
  void begin_handshake(Remote& remote, ConnectionId id, const std::string& address);
  void abandon_attempt(Remote& remote);
  void doom(Remote& remote, const std::string& why);
  bool may_connect(const std::string& name, const std::string& address) const;
  NameDecision decide(const Term& node, const std::string& name) const;
  void take_over(Channel& channel, const std::string& name);
  void handle_epmd_answer(ConnectionId id, Remote& remote, BytesView bytes);

  Channel* open_channel(ConnectionId id, ConnectionConfig config, Term node);
  ConnectionConfig channel_config(HandshakeRole role) const;
  void mark_dirty(Channel& channel);
  void flush(Channel& channel);
  void fail_if_stalled(Channel& channel);
  void update_pause(Channel& channel);
  void close_channel(Channel& channel);  // when its output has been written
  void give_up_handshake(std::string_view newcomer);
  void log_stranger(const Channel& channel, const std::string& what);
  void count_failed_login(const Channel& channel);
  void after_input(Channel& channel);
  void check(Channel& channel);
  void time_attempt(Remote& remote, Duration limit);
  void check_channels();
  void check_attempts();
  void log_end(const Remote&, const std::string& why);

  Kernel& kernel_;
  ConnectionId last_id_ = static_cast<ConnectionId>(-1);  // ours are odd
  std::unordered_map<Term, std::unique_ptr<Remote>> remotes_;
  static constexpr std::size_t kMostFailed = 10'000;  // as there can be members
  std::unordered_map<Term, std::string> failed_;  // why the last attempt did not come to anything
  mutable Remote* recent_ = nullptr;  // the one found last: frames for one node come in a row
  std::unordered_map<ConnectionId, std::unique_ptr<Channel>> channels_;
  std::unordered_map<ConnectionId, Lookup> lookups_;
  std::unordered_map<ConnectionId, Term> openings_;
  std::vector<std::unique_ptr<Channel>> closed_;  // not freed at once: one may be on the stack
  std::vector<ConnectionId> dirty_;               // have output, in the order of their first
  std::vector<ConnectionId> refills_;  // have room for more fragments, after the next inputs
  std::vector<std::pair<Term, std::string>> doomed_;  // node, why
  std::set<ConnectionId> handshakes_;                 // accepted, not up yet, the oldest first
  std::set<ConnectionId> own_handshakes_;             // of our own attempts
  std::deque<Term> waiting_;                          // nodes in State::waiting, and some that were
  struct Check {
    Instant at;
    ConnectionId id;
  };
  static bool later(const Check& a, const Check& b) {
    return a.at != b.at ? a.at > b.at : a.id > b.id;
  }
  std::vector<Check> checks_;  // a min-heap; void unless it is the channel's checked_at
  std::multimap<Instant, Term> attempt_deadlines_;  // some are over
  const std::shared_ptr<MessageBudget> budget_;
  LoginLimit logins_;
  bool reading_limited_ = false;
};

}  // namespace supervisorring
