#include "program/net/tcp_connection.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "otp/node/node_list.h"
#include "program/net/limits.h"
#include "program/net/private_socket.h"
#include "program/system/system.h"

namespace supervisorring {
namespace {

std::span<char> encrypted_buffer() {
  thread_local std::vector<char> buffer(io_limits::kReadBuffer);
  return buffer;
}

}  // namespace

TcpConnection::TcpConnection(Owner& owner, asio::io_context& io, ConnectionId id,
                             std::unique_ptr<TlsSession> tls)
    : owner_(owner),
      socket_(io),
      resolver_(io),
      timer_(io),
      id_(id),
      tls_(std::move(tls)),
      accepted_(false),
      state_(State::opening) {}

TcpConnection::TcpConnection(Owner& owner, tcp::socket socket, ConnectionId id,
                             std::unique_ptr<TlsSession> tls)
    : owner_(owner),
      socket_(std::move(socket)),
      resolver_(socket_.get_executor()),
      timer_(socket_.get_executor()),
      id_(id),
      tls_(std::move(tls)),
      accepted_(true),
      state_(tls_ ? State::securing : State::open) {}

// ---- opening -----------------------------------------------------------------------------------

void TcpConnection::open(const std::string& host, std::uint16_t port) {
  error_code error;
  const auto address = asio::ip::make_address(host, error);
  if (!error)
    return connect_to(tcp::resolver::results_type::create(tcp::endpoint(address, port), host,
                                                          std::to_string(port))
                          .begin());
  resolver_.async_resolve(
      host, std::to_string(port), tcp::resolver::numeric_service,
      [self = shared_from_this(), host](const error_code& failure,
                                        const tcp::resolver::results_type& found) {
        if (self->state_ != State::opening) return;
        if (failure)
          return self->fail("cannot resolve the host " + host + ": " + failure.message());
        self->connect_to(found.begin());
      });
}

// Tries the further addresses if this one fails. The iterator keeps them alive.
void TcpConnection::connect_to(const tcp::resolver::results_type::iterator& address) {
  const auto done = [self = shared_from_this(),
                     next = std::next(address)](const error_code& failure) {
    if (self->state_ != State::opening) return;
    if (failure && next != tcp::resolver::results_type::iterator()) return self->connect_to(next);
    if (failure) return self->fail(failure.message());
    self->state_ = self->tls_ ? State::securing : State::open;
    if (!self->tls_) self->owner_.opened(self->id_);
    self->start();
  };
  error_code error;
  socket_.close(error);
  error = open_privately(socket_, address->endpoint().protocol());
  if (error) asio::post(socket_.get_executor(), [done, error] { done(error); });
  else socket_.async_connect(address->endpoint(), done);
}

std::string TcpConnection::peer() const {
  error_code error;
  const auto other = socket_.remote_endpoint(error);
  if (error) return "";
  const auto own = socket_.local_endpoint(error);
  const bool here = other.address().is_loopback() || other.address() == own.address();
  return (here ? std::string(kThisHost) : other.address().to_string()) + ":" +
         std::to_string(other.port());
}

void TcpConnection::start() {
  set_options();
  if (state_ == State::securing && !accepted_) return secure({});
  if (state_ == State::securing || state_ == State::open) wait_readable();
}

void TcpConnection::set_options() {
  error_code error;
  socket_.non_blocking(true, error);
  if (error) return fail("cannot make the socket non-blocking: " + error.message());
  // These fail when the peer has gone; reading will tell
  socket_.set_option(tcp::no_delay(true), error);
  socket_.set_option(asio::socket_base::keep_alive(true), error);
  os::limit_backoff(socket_.native_handle());
}

// ---- the TLS handshake -------------------------------------------------------------------------

// Its computing is done on a thread of its own. Nothing is read meanwhile.
void TcpConnection::secure(Bytes came) {
  computing_ = true;
  if (came.empty()) limit_silence();
  error_code gone;
  const std::string host = socket_.remote_endpoint(gone).address().to_string();
  tls_->thread().compute(host, [self = shared_from_this(), came = std::move(came)]() mutable {
    if (self->state_ == State::over) return;
    Result<bool> done = self->tls_->shake_hands(std::move(came));
    const auto executor = self->socket_.get_executor();
    asio::post(executor, [self = std::move(self), done = std::move(done)] { self->secured(done); });
  });
}

void TcpConnection::limit_silence() {
  timer_.expires_after(io_limits::kTlsAnswer);
  timer_.async_wait([self = shared_from_this()](const error_code& error) {
    if (!error && self->state_ == State::securing)
      self->fail("it has not answered our TLS: does it speak TLS?");
  });
}

void TcpConnection::secured(const Result<bool>& done) {
  computing_ = false;
  if (state_ != State::securing) return;
  queue_encrypted(0);
  flush();
  if (state_ != State::securing) return;
  if (!done) return fail(done.error());
  if (!*done) return wait_readable();
  timer_.cancel();
  state_ = State::open;
  if (!accepted_) owner_.opened(id_);
  read_decrypted();
  wait_readable();
}

// ---- reading -----------------------------------------------------------------------------------

void TcpConnection::wait_readable() {
  if (reading_ || computing_ || state_ == State::over || (paused_ && state_ == State::open)) return;
  reading_ = true;
  socket_.async_wait(tcp::socket::wait_read, [self = shared_from_this()](const error_code& error) {
    self->handle_readable(error);
  });
}

void TcpConnection::handle_readable(const error_code& error) {
  reading_ = false;
  if (state_ == State::over) return;
  if (error) return fail(error.message());
  for (int i = 0; i < io_limits::kReadsPerTurn; ++i)
    if (!read_once()) break;
  wait_readable();
}

void TcpConnection::read_now() {
  if (state_ != State::open || shut_) return;
  for (int i = 0; i < io_limits::kReadsPerTurn; ++i)
    if (!read_once()) break;
}

bool TcpConnection::read_once() {
  if (state_ == State::over || (paused_ && state_ == State::open)) return false;
  const std::span<char> buffer = tls_ ? encrypted_buffer() : owner_.read_buffer();
  error_code error;
  const std::size_t size = socket_.read_some(asio::buffer(buffer.data(), buffer.size()), error);
  if (error == asio::error::would_block || error == asio::error::try_again ||
      error == asio::error::interrupted)
    return false;
  if (error) {
    fail(error != asio::error::eof   ? error.message()
         : state_ == State::securing ? "it has ended the TLS handshake"
                                     : "closed by the peer");
    return false;
  }
  const BytesView came(buffer.data(), size);
  if (state_ == State::securing) {
    secure(Bytes(came));
    return false;
  }
  if (state_ == State::open && !tls_) {
    owner_.received(id_, came);
  } else if (state_ == State::open) {
    tls_->feed(came);
    read_decrypted();
  }
  return size == buffer.size();
}

void TcpConnection::read_decrypted() {
  while (state_ == State::open) {
    const std::span<char> plain = owner_.read_buffer();
    const Result<std::size_t> size = tls_->read(plain);
    queue_encrypted(0);
    if (!size) return fail(size.error());
    if (*size == 0) return flush();
    owner_.received(id_, BytesView(plain.data(), *size));
  }
}

void TcpConnection::pause(bool paused) {
  paused_ = paused;
  if (!paused_ && state_ == State::open) wait_readable();
}

// ---- writing -----------------------------------------------------------------------------------

void TcpConnection::queue(Bytes bytes) {
  if (state_ != State::open || bytes.empty()) return;
  if (!tls_) return queue_.push_back(std::move(bytes));
  tls_->write(bytes);
  queue_encrypted(bytes.size());
}

// What TLS has to send, for `plain` bytes of the owner.
void TcpConnection::queue_encrypted(std::size_t plain) {
  Bytes bytes = tls_->take_output();
  overhead_ += static_cast<std::ptrdiff_t>(bytes.size()) - static_cast<std::ptrdiff_t>(plain);
  if (!bytes.empty()) queue_.push_back(std::move(bytes));
}

void TcpConnection::flush() {
  if (state_ == State::opening || state_ == State::over || writing_) return;
  write_queued();
}

void TcpConnection::write_queued() {
  while (!queue_.empty()) {
    std::vector<asio::const_buffer> buffers;
    buffers.reserve(std::min(queue_.size(), io_limits::kGatheredBuffers));
    for (const Bytes& bytes : queue_) {
      if (buffers.size() == io_limits::kGatheredBuffers) break;
      const std::size_t skip = buffers.empty() ? front_offset_ : 0;
      buffers.emplace_back(bytes.data() + skip, bytes.size() - skip);
    }
    error_code error;
    const std::size_t count = socket_.write_some(buffers, error);
    if (error == asio::error::would_block || error == asio::error::try_again)
      return wait_writable();
    if (error == asio::error::interrupted) continue;
    if (error) return fail(error.message());
    drop_written(count);
    const auto written = static_cast<std::ptrdiff_t>(count);
    const std::ptrdiff_t overhead = std::min(overhead_, written);
    overhead_ -= overhead;
    if (state_ == State::open) owner_.written(id_, static_cast<std::size_t>(written - overhead));
  }
  if (state_ == State::closing) begin_shutdown();
}

void TcpConnection::drop_written(std::size_t count) {
  while (count > 0) {
    const std::size_t left = queue_.front().size() - front_offset_;
    if (count < left) {
      front_offset_ += count;
      return;
    }
    count -= left;
    front_offset_ = 0;
    queue_.pop_front();
  }
}

void TcpConnection::wait_writable() {
  writing_ = true;
  socket_.async_wait(tcp::socket::wait_write, [self = shared_from_this()](const error_code& error) {
    self->writing_ = false;
    if (self->state_ == State::over) return;
    if (error) return self->fail(error.message());
    self->write_queued();
  });
}

// ---- ending ------------------------------------------------------------------------------------

void TcpConnection::close(std::chrono::milliseconds linger) {
  if (state_ == State::over || state_ == State::closing) return;
  if (state_ == State::opening || state_ == State::securing) return finish();
  if (tls_) {
    tls_->close();
    queue_encrypted(0);
  }
  state_ = State::closing;
  timer_.expires_after(linger);
  timer_.async_wait([self = shared_from_this()](const error_code& error) {
    if (!error && self->state_ != State::over) self->finish();
  });
  if (queue_.empty()) return begin_shutdown();
  flush();
}

void TcpConnection::begin_shutdown() {
  if (shut_) return;
  shut_ = true;
  error_code error;
  socket_.shutdown(tcp::socket::shutdown_send, error);
  if (error) return finish();
  wait_readable();  // until the peer shuts its side
}

void TcpConnection::fail(const std::string& why) {
  if (state_ == State::over) return;
  if (state_ == State::closing) return finish();
  abort();
  owner_.failed(id_, why);
}

void TcpConnection::finish() {
  abort();
  owner_.closed(id_);
}

void TcpConnection::abort() {
  state_ = State::over;
  error_code ignored;
  resolver_.cancel();
  timer_.cancel();
  socket_.close(ignored);
  queue_.clear();
}

}  // namespace supervisorring
