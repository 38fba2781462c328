// EpmdClient: keeps this node registered with its epmd.
//
// The registration lasts as long as its connection. The first one must succeed, or the node halts
// with ExitStatus::name_taken or no_epmd. Its answer gives the creation that the node keeps for its
// whole life. When the connection is lost later, the client registers again.
#pragma once

#include <optional>
#include <string>

#include "otp/dist/epmd.h"
#include "otp/node/effect.h"
#include "supervisorring/time.h"

namespace supervisorring {

class Kernel;

class EpmdClient {
 public:
  explicit EpmdClient(Kernel& kernel) : kernel_(kernel) {}

  // Without an epmd (epmd_port 0) the node is live at once. With a node_port it needs none.
  void start();
  bool owns(ConnectionId id) const { return id == connection_ && id != 0; }
  bool registered() const { return state_ == State::registered; }

  void handle_opened();
  void handle_failed(const std::string& why);
  void handle_bytes(BytesView bytes);
  void handle_closed(const std::string& why);
  void handle_timeout();
  std::optional<Instant> next_timeout() const { return deadline_; }

 private:
  enum class State { idle, opening, asking, registered, waiting };

  void open();
  Duration patience() const;
  void handle_answer(const EpmdAliveAnswer& answer);
  void try_again(const std::string& why);
  void close();
  std::string address() const;

  Kernel& kernel_;
  State state_ = State::idle;
  ConnectionId connection_ = 0;
  std::optional<Instant> deadline_;  // of epmd's answer; waiting: of the next attempt
  EpmdAliveReader reader_;
  Duration back_off_{};
  int attempts_ = 0;
  bool was_registered_ = false;
};

}  // namespace supervisorring
