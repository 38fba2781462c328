// PortStream: the two pipes between this program and the BEAM that started it.
//
// start() it, write() to it. Handlers tell what came and, once, that either pipe has ended. The
// BEAM always reads; if it stalls under a large backlog, the pipe counts as ended.
#pragma once

#include <deque>
#include <functional>
#include <span>
#include <string>

#include "program/net/asio.h"
#include "supervisorring/term.h"

namespace supervisorring {

class PortStream {
 public:
  struct Handlers {
    std::function<void(BytesView)> received;
    std::function<void(const std::string& why)> closed;
    std::function<void(std::size_t count)> written = {};
  };
  // Owns both descriptors. `buffer`: what is read goes through it; outlives this.
  PortStream(asio::io_context& io, int in, int out, std::span<char> buffer, Handlers handlers);

  void start();  // begins to read
  void write(Bytes bytes);
  void pause(bool paused);
  // Writes what waits, and returns when the BEAM has read it, or at the deadline.
  void drain(std::chrono::steady_clock::time_point deadline);

 private:
  void wait_readable();
  void handle_readable(const error_code& error);
  bool write_some();  // false: the pipe is full, or gone
  void await_reader(std::chrono::steady_clock::time_point deadline);
  void close(const std::string& why);

  asio::posix::stream_descriptor in_, out_;
  const std::span<char> buffer_;
  const Handlers handlers_;
  std::deque<Bytes> waiting_;
  std::size_t written_ = 0;  // of the first of them
  std::size_t backlog_ = 0;  // bytes
  std::chrono::steady_clock::time_point written_at_;
  bool reading_ = false, writing_ = false, paused_ = false, closed_ = false;
};

}  // namespace supervisorring
