// TcpConnection: one TCP connection, from resolving the host or being accepted to its end.
//
// open() or start() it, queue() bytes and flush() them together; it tells its Owner what happens.
// All connections read into one buffer, so an idle one costs no memory.
//
// With a TlsSession the same bytes travel encrypted. opened() then comes after its handshake; an
// accepted connection that fails in it has received nothing.
#pragma once

#include <atomic>
#include <deque>
#include <memory>
#include <span>
#include <string>

#include "otp/node/effect.h"
#include "program/net/asio.h"
#include "program/net/tls_session.h"

namespace supervisorring {

class TcpConnection : public std::enable_shared_from_this<TcpConnection> {
 public:
  class Owner {
   public:
    virtual ~Owner() = default;
    virtual std::span<char> read_buffer() = 0;
    virtual void opened(ConnectionId) = 0;
    virtual void received(ConnectionId, BytesView) = 0;
    virtual void written(ConnectionId, std::size_t count) = 0;
    // The last call is one of these two: closed() after close(), else failed(). None after abort().
    virtual void failed(ConnectionId, const std::string& why) = 0;
    virtual void closed(ConnectionId) = 0;
  };

  // To be opened. `tls`: null for none.
  TcpConnection(Owner& owner, asio::io_context& io, ConnectionId id,
                std::unique_ptr<TlsSession> tls);
  // Accepted.
  TcpConnection(Owner& owner, tcp::socket socket, ConnectionId id, std::unique_ptr<TlsSession> tls);

  ConnectionId id() const { return id_; }
  // ADDRESS:PORT of the other side, with the address kThisHost for this host; "": it has gone.
  std::string peer() const;
  void open(const std::string& host, std::uint16_t port);
  void start();  // accepted: begins to read
  void queue(Bytes bytes);
  void flush();  // writes what is queued
  // What has come, without asking the io_context first
  void read_now();
  void pause(bool paused);
  // Writes what is queued, then waits up to `linger` for the peer to close its side. Closing
  // earlier, with bytes unread, could destroy what was sent last.
  void close(std::chrono::milliseconds linger);
  void abort();  // at once; tells nobody

 private:
  enum class State { opening, securing, open, closing, over };  // securing: the TLS handshake

  void set_options();
  void secure(Bytes came);
  void secured(const Result<bool>& done);
  void limit_silence();
  void read_decrypted();
  void queue_encrypted(std::size_t plain);
  void connect_to(const tcp::resolver::results_type::iterator& address);
  void wait_readable();
  void handle_readable(const error_code&);
  bool read_once();  // false: nothing more for now
  void wait_writable();
  void write_queued();
  void drop_written(std::size_t count);
  void begin_shutdown();
  void fail(const std::string& why);
  void finish();

  Owner& owner_;
  tcp::socket socket_;
  tcp::resolver resolver_;
  asio::steady_timer timer_;  // of the answer to our TLS; closing: of the peer's end
  const ConnectionId id_;
  const std::unique_ptr<TlsSession> tls_;
  const bool accepted_;
  std::atomic<State> state_;  // the thread of handshakes looks whether it is over
  bool paused_ = false;
  bool reading_ = false;    // a wait for readability is pending
  bool writing_ = false;    // a wait for writability is pending
  bool shut_ = false;       // our side is shut
  bool computing_ = false;  // a step of the TLS handshake
  std::deque<Bytes> queue_;
  std::size_t front_offset_ = 0;  // of the first queued buffer: written already
  std::ptrdiff_t overhead_ = 0;   // of the queue: bytes of TLS, which the owner does not count
};

}  // namespace supervisorring
