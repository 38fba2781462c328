#include "program/net/port_stream.h"

#include <poll.h>
#include <sys/ioctl.h>

#include "otp/node/limits.h"
#include "program/net/limits.h"
#include "program/system/system.h"

namespace supervisorring {

PortStream::PortStream(asio::io_context& io, int in, int out, std::span<char> buffer,
                       Handlers handlers)
    : in_(io, in), out_(io, out), buffer_(buffer), handlers_(std::move(handlers)) {
  in_.non_blocking(true);
  out_.non_blocking(true);
  // If the system refuses, the pipes keep their default size.
  for (const int pipe : {in, out}) os::set_pipe_size(pipe, io_limits::kPipeBytes);
}

void PortStream::start() { wait_readable(); }

void PortStream::wait_readable() {
  if (reading_ || paused_ || closed_) return;
  reading_ = true;
  in_.async_wait(asio::posix::stream_descriptor::wait_read,
                 [this](const error_code& error) { handle_readable(error); });
}

void PortStream::handle_readable(const error_code& failure) {
  reading_ = false;
  if (failure || closed_) return;
  for (int i = 0; i < io_limits::kReadsPerTurn && !paused_; ++i) {
    error_code error;
    const std::size_t size = in_.read_some(asio::buffer(buffer_.data(), buffer_.size()), error);
    if (error == asio::error::would_block || error == asio::error::try_again ||
        error == asio::error::interrupted)
      break;
    if (error)
      return close(error == asio::error::eof ? "standard input was closed" : error.message());
    handlers_.received(BytesView(buffer_.data(), size));
    if (size < buffer_.size()) break;
  }
  wait_readable();
}

void PortStream::pause(bool paused) {
  paused_ = paused;
  wait_readable();
}

void PortStream::write(Bytes bytes) {
  if (closed_) return;
  const auto now = std::chrono::steady_clock::now();
  if (waiting_.empty()) written_at_ = now;
  backlog_ += bytes.size();
  waiting_.push_back(std::move(bytes));
  if (backlog_ > kBacklogHardLimit && now - written_at_ > kLongestStall)
    return close("the BEAM does not read what this program writes");
  if (!writing_) write_some();
}

bool PortStream::write_some() {
  while (!waiting_.empty()) {
    const Bytes& first = waiting_.front();
    error_code error;
    const std::size_t size =
        out_.write_some(asio::buffer(first.data() + written_, first.size() - written_), error);
    if (error == asio::error::interrupted) continue;
    if (error == asio::error::would_block || error == asio::error::try_again) {
      if (std::exchange(writing_, true)) return false;
      out_.async_wait(asio::posix::stream_descriptor::wait_write,
                      [this](const error_code& failure) {
                        writing_ = false;
                        if (!failure && !closed_) write_some();
                      });
      return false;
    }
    if (error) {
      close("standard output: " + error.message());
      return false;
    }
    written_ += size;
    backlog_ -= size;
    if (written_ == first.size()) waiting_.pop_front(), written_ = 0;
    if (!waiting_.empty()) written_at_ = std::chrono::steady_clock::now();
    if (handlers_.written) handlers_.written(size);
  }
  return true;
}

void PortStream::drain(std::chrono::steady_clock::time_point deadline) {
  while (!closed_ && !waiting_.empty()) {
    if (write_some()) break;
    const auto left =
        std::chrono::ceil<std::chrono::milliseconds>(deadline - std::chrono::steady_clock::now())
            .count();
    if (left <= 0) return;
    pollfd out{out_.native_handle(), POLLOUT, 0};
    ::poll(&out, 1, static_cast<int>(left));
  }
  await_reader(deadline);
}

// A BEAM that writes to a program which has exited closes the port, and drops what it has not read.
// It would then take a leave for a crash. macOS reports no unread bytes to a writer.
void PortStream::await_reader(std::chrono::steady_clock::time_point deadline) {
  pollfd out{out_.native_handle(), 0, 0};
  int unread = 0;
  while (!closed_ && ::ioctl(out.fd, FIONREAD, &unread) == 0 && unread > 0) {
    const bool is_reader_gone = ::poll(&out, 1, 1) > 0;
    if (is_reader_gone || std::chrono::steady_clock::now() >= deadline) return;
  }
}

void PortStream::close(const std::string& why) {
  if (std::exchange(closed_, true)) return;
  waiting_.clear();
  handlers_.closed(why);
}

}  // namespace supervisorring
