#include "program/cli/ei_carrier.h"

#include <fcntl.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/socket.h>

#include <array>
#include <cerrno>
#include <chrono>

#include "program/net/asio.h"
#include "program/net/tls_session.h"
#include "program/system/system.h"

namespace supervisorring {
namespace {

using Clock = std::chrono::steady_clock;

int wait_for(int fd, short event, Clock::time_point until) {
  const auto left = std::chrono::ceil<std::chrono::milliseconds>(until - Clock::now()).count();
  pollfd poll{fd, event, 0};
  const int ready = ::poll(&poll, 1, left > 0 ? static_cast<int>(left) : 0);
  return ready > 0 ? 0 : ready == 0 ? ETIMEDOUT : errno;
}

int connect_socket(int fd, const tcp::endpoint& address, Clock::time_point until) {
  // A request is written in parts, and the last would wait 40 ms for a delayed acknowledgement.
  const int on = 1;
  ::setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);

  if (::connect(fd, address.data(), static_cast<socklen_t>(address.size())) == 0) return 0;
  if (errno != EINPROGRESS) return errno;
  if (const int error = wait_for(fd, POLLOUT, until)) return error;
  int error = 0;
  socklen_t length = sizeof error;
  ::getsockopt(fd, SOL_SOCKET, SO_ERROR, &error, &length);
  return error;
}

// Every method returns 0 or an errno, as ei wants it.
class Socket {
 public:
  explicit Socket(EiCarrier& given)
      : given_(given),
        fd_(std::move(given.socket)),
        tls_(given.tls ? std::make_unique<TlsSession>(*given.tls, given.host) : nullptr) {}

  int fd() const { return fd_.get(); }
  int handshake_header() const { return tls_ ? static_cast<int>(kTlsHandshakeHeader) : 2; }

  int shake_hands(Clock::time_point until) {
    if (!tls_) return 0;
    for (std::size_t size_came = 0;;) {
      const auto done = tls_->shake_hands(Bytes(in_.data(), size_came));
      if (const int error = send(until)) return error;
      if (!done) return fail(done.error());
      if (*done) return 0;
      const int error = receive(in_, size_came, until);
      if (error == ETIMEDOUT) return fail("it has not answered our TLS: does it speak TLS?");
      if (error != 0) return error;
      if (size_came == 0) return fail("it has ended the TLS handshake: does it speak TLS?");
    }
  }

  int write(BytesView bytes, Clock::time_point until) {
    if (!tls_) return send(bytes, until);
    tls_->write(bytes);
    return send(until);
  }

  int read(std::span<char> into, std::size_t& size, Clock::time_point until) {
    if (!tls_) return receive(into, size, until);
    while (true) {
      const auto read = tls_->read(into);
      if (const int error = send(until)) return error;
      if (!read) given_.failure = read.error();
      size = read ? *read : 0;
      if (!read || size > 0) return 0;
      if (const int error = receive(in_, size, until)) return error;
      if (size == 0) return 0;
      tls_->feed(BytesView(in_.data(), size));
    }
  }

  void note_greeting(BytesView bytes) {
    constexpr std::size_t kLongestStatus = 20;
    given_.greeting += bytes.substr(0, kLongestStatus - given_.greeting.size());
  }

 private:
  int fail(const std::string& why) {
    given_.failure = why;
    return EPROTO;
  }

  int send(Clock::time_point until) { return send(tls_->take_output(), until); }

  int send(BytesView bytes, Clock::time_point until) const {
    for (std::size_t sent = 0; sent < bytes.size();) {
      const ssize_t count = ::send(fd(), bytes.data() + sent, bytes.size() - sent, MSG_NOSIGNAL);
      if (count > 0) sent += static_cast<std::size_t>(count);
      else if (errno != EAGAIN) return errno;
      else if (const int error = wait_for(fd(), POLLOUT, until)) return error;
    }
    return 0;
  }

  int receive(std::span<char> into, std::size_t& size, Clock::time_point until) const {
    if (const int error = wait_for(fd(), POLLIN, until)) return error;
    const ssize_t count = ::recv(fd(), into.data(), into.size(), 0);
    if (count < 0) return errno;
    size = static_cast<std::size_t>(count);
    return 0;
  }

  EiCarrier& given_;
  FileDescriptor fd_;
  std::unique_ptr<TlsSession> tls_;  // null: none
  std::array<char, 16 * 1024> in_{};
};

Clock::time_point after(unsigned limit) {
  constexpr std::chrono::hours kNoLimit{1};
  return Clock::now() + (limit == EI_SCLBK_INF_TMO ? kNoLimit : std::chrono::milliseconds(limit));
}

Socket& of(void* context) { return *static_cast<Socket*>(context); }

}  // namespace

bool EiCarrier::is_name_taken() const {
  return greeting.ends_with("salive") || greeting.ends_with("snok") ||
         greeting.ends_with("sok_simultaneous");
}

int connect_carrier(EiCarrier& carrier, const std::vector<std::string>& addresses,
                    std::uint16_t port, std::chrono::milliseconds timeout) {
  const auto until = Clock::now() + timeout;
  int error = EHOSTUNREACH;
  for (const std::string& text : addresses) {
    const tcp::endpoint address(asio::ip::make_address(text), port);
    carrier.socket = FileDescriptor(os::private_socket(address.protocol().family(), SOCK_STREAM));
    if (carrier.socket) ::fcntl(carrier.socket.get(), F_SETFL, O_NONBLOCK);
    error = carrier.socket ? connect_socket(carrier.socket.get(), address, until) : errno;
    if (error == 0) break;
  }
  return error;
}

ei_socket_callbacks* ei_carrier_callbacks() {
  static ei_socket_callbacks callbacks = {
      .flags = EI_SCLBK_FLG_FULL_IMPL,  // with time limits
      .socket =
          [](void** context, void* setup) {
            auto* const made = new Socket(*static_cast<EiCarrier*>(setup));
            *context = made;
            return made->fd() < 0 ? EMFILE : 0;
          },
      .close =
          [](void* context) {
            delete &of(context);
            return 0;
          },
      .listen = [](void*, void*, int*, int) { return ENOTSUP; },
      .accept = [](void**, void*, int*, unsigned) { return ENOTSUP; },
      .connect = [](void* context, void*, int,
                    unsigned limit) { return of(context).shake_hands(after(limit)); },
      .writev = nullptr,
      .write =
          [](void* context, const char* bytes, ssize_t* size, unsigned limit) {
            return of(context).write(BytesView(bytes, static_cast<std::size_t>(*size)),
                                     after(limit));
          },
      .read =
          [](void* context, char* into, ssize_t* size, unsigned limit) {
            std::size_t count = 0;
            const int error =
                of(context).read({into, static_cast<std::size_t>(*size)}, count, after(limit));
            of(context).note_greeting({into, count});
            *size = static_cast<ssize_t>(count);
            return error;
          },
      .handshake_packet_header_size =
          [](void* context, int* size) {
            *size = of(context).handshake_header();
            return 0;
          },
      .connect_handshake_complete = [](void*) { return 0; },
      .accept_handshake_complete = [](void*) { return 0; },
      .get_fd =
          [](void* context, int* fd) {
            *fd = of(context).fd();
            return 0;
          },
  };
  return &callbacks;
}

}  // namespace supervisorring
