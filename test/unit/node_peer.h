// NodePeer: one Node, and a peer played by the test, which sends and sees control messages.
#pragma once

#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "control_messages.h"
#include "otp/dist/connection.h"
#include "otp/node/node.h"
#include "otp/util/shared_function.h"

namespace supervisorring {

class NodePeer : public testing::Test, protected ConnectionSink {
 protected:
  static constexpr ConnectionId kConnection = 2;

  void SetUp() override {
    node.start(now);
    connect(kOurFlags);
  }
  // Opens a new connection of the peer. The last one is forgotten without a word.
  void connect(DistFlags flags, ConnectionId id = kConnection) {
    peer = std::make_unique<Connection>(caller("peer@h", "secret", flags), now.now);
    node.connection_accepted(id, "h", now);
    exchange_on(id);
  }
  void exchange_on(ConnectionId id) {
    id_ = id;
    exchange();
  }
  // Passes on all that both have to say to each other.
  void exchange() {
    for (bool more = true; more;) {
      more = false;
      peer->outbox().cut(SIZE_MAX);
      if (peer->has_output()) {
        node.bytes_received(id_, peer->take_output(now.now), now);
        more = true;
      }
      for (const Effect& effect : node.take_effects()) {
        if (const auto* close = std::get_if<CloseConnection>(&effect)) closed.push_back(close->id);
        if (const auto* pause = std::get_if<PauseReading>(&effect)) pauses.push_back(pause->paused);
        if (const auto* line = std::get_if<LogLine>(&effect)) log += line->text + "\n";
        const auto* send = std::get_if<SendBytes>(&effect);
        if (send == nullptr || send->id != id_) continue;
        sent_bytes += send->bytes.size();
        if (acknowledge_writes) node.bytes_written(id_, send->bytes.size(), now);
        if (!peer->closed()) peer->receive(send->bytes, now.now, *this);
        more = true;
      }
    }
  }
  void send(const ControlMessage& message) {
    ASSERT_TRUE(peer->send(message));
    exchange();
  }
  void run(SharedFunction<void(ProcessContext&)> what) {
    node.run(std::move(what), now);
    exchange();
  }
  // The names of the messages that came since the last time.
  std::string names() {
    std::string all;
    for (const ControlMessage& message : got)
      all += (all.empty() ? "" : " ") + std::string(name_of(message));
    return all;
  }
  template <class T>
  const T& only() {
    EXPECT_EQ(got.size(), 1u) << names();
    return std::get<T>(got.at(0));
  }
  static Term peer_pid(std::uint32_t id) { return Term::pid(atom("peer@h"), id, 0, 7); }
  static Term peer_ref(std::uint32_t n) {
    const std::uint32_t words[] = {n, 2, 3, 4, 5};
    return Term::reference(atom("peer@h"), 7, words);
  }

  void on_name(const Peer&) override {}
  void on_up(const Peer&) override { ++ups; }
  void on_control(ControlMessage&& message) override { got.push_back(std::move(message)); }
  void on_error(const Error& error) override { failure = error.text; }

  // Of somebody who connects to the node.
  static ConnectionConfig caller(const std::string& name, const std::string& cookie,
                                 DistFlags flags = kOurFlags) {
    ConnectionConfig config;
    config.role = HandshakeRole::initiator;
    config.self = {name, 7, cookie, flags};
    config.peer = "node@h";
    config.random = [] { return std::uint64_t{5}; };
    return config;
  }
  static NodeConfig config() {
    NodeConfig config;
    config.name = "node@h";
    config.cookie = "secret";
    config.epmd_port = 0;
    return config;
  }

  Time now{};
  Node node{config(), nullptr};
  std::unique_ptr<Connection> peer;
  std::vector<ControlMessage> got;
  std::vector<ConnectionId> closed;
  std::vector<bool> pauses;
  std::string failure, log;
  int ups = 0;
  std::size_t sent_bytes = 0;
  bool acknowledge_writes = true;

 private:
  ConnectionId id_ = kConnection;
};

}  // namespace supervisorring
