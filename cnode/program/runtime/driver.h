// Driver: runs one Node: sockets, timers, files, signals, the clock.
//
// Prepare it with listen() or use_port(), then call run(). Whatever happens outside is an input to
// the Node; then its effects (otp/node/effect.h) are performed in their order. Inputs that are
// ready at once are handed over together, so that the answers to many calls leave in one write.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "otp/node/node.h"
#include "program/files/data_directory.h"
#include "program/net/limits.h"
#include "program/net/tls.h"
#include "worker/threads/thread_worker_pool.h"

namespace supervisorring {

struct DriverOptions {
  std::size_t max_connections = io_limits::kConnections;
  std::function<void(LogLevel, const std::string&)> log = [](LogLevel, const std::string&) {};
};

class Driver {
 public:
  explicit Driver(DriverOptions options);
  ~Driver();

  // ---- before run() ---------------------------------------------------------------------------
  // Returns the port. `address`: literal. `port`: 0 takes a free one.
  Result<std::uint16_t> listen(const std::string& address, std::uint16_t port);
  // With other nodes, not with epmd.
  void speak_tls(std::shared_ptr<Tls> tls);
  // SIGTERM and SIGINT call `handle` on the node's thread.
  void on_signal(std::function<void(int signal)> handle);
  // `done` runs on the node's thread after each write of a file. Without content, it has failed.
  using FileDone = std::function<void(const std::string& name, const std::optional<Bytes>&)>;
  void on_file(FileDone done);
  // In place of listen(): the link to a BEAM. `came`: what was read already. `closed`: runs on the
  // node's thread when the link has ended.
  void use_port(int in, int out, Bytes came, std::function<void(const std::string& why)> closed);

  // Blocks until the node halts; returns its status. Once. `files`: null keeps nothing on disk.
  // `pool`: where the node's C++ children run, or null.
  int run(Node& node, DataDirectory* files, ThreadWorkerPool* pool = nullptr);
  // After run(). False: code of a child has not returned within `grace`.
  bool wait_for_children(std::chrono::milliseconds grace);

  // ---- any thread -----------------------------------------------------------------------------
  // Runs `work` on the node's thread; never when the node has halted.
  void post(std::function<void()> work);
  void wake_workers();  // Node::workers_ready soon; cheap when called often
  void stop(int status, const std::string& why);

  void log(LogLevel, const std::string& text);
  static Time now();

 private:
  struct Impl;
  std::unique_ptr<Impl> impl_;
};

}  // namespace supervisorring
