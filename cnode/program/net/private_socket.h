// Sockets that the processes which a worker starts do not inherit.
//
// Asio opens its sockets without SOCK_CLOEXEC, and another thread may fork before fcntl() adds it.
#pragma once

#include <sys/socket.h>
#include <unistd.h>

#include <cerrno>

#include "program/net/asio.h"
#include "program/system/system.h"

namespace supervisorring {

template <class Socket>
error_code adopt_descriptor(Socket& socket, tcp protocol, int descriptor) {
  if (descriptor < 0) return {errno, boost::system::system_category()};
  error_code error;
  socket.assign(protocol, descriptor, error);
  if (error) ::close(descriptor);
  return error;
}

template <class Socket>
error_code open_privately(Socket& socket, tcp protocol) {
  return adopt_descriptor(socket, protocol, os::private_socket(protocol.family(), SOCK_STREAM));
}

// Leaves the acceptor closed if it fails.
inline error_code listen_privately(tcp::acceptor& acceptor, const tcp::endpoint& endpoint) {
  error_code error = open_privately(acceptor, endpoint.protocol()), ignored;
  if (!error) acceptor.non_blocking(true, error);
  if (!error) acceptor.set_option(tcp::acceptor::reuse_address(true), error);
  if (!error) acceptor.bind(endpoint, error);
  if (!error) acceptor.listen(tcp::acceptor::max_listen_connections, error);
  if (error) acceptor.close(ignored);
  return error;
}

// Returns `would_block` if no connection waits.
inline error_code accept_privately(tcp::acceptor& acceptor, tcp::socket& socket) {
  tcp::endpoint peer;
  auto size = static_cast<socklen_t>(peer.capacity());
  const int descriptor = os::private_accept(acceptor.native_handle(), peer.data(), &size);
  return adopt_descriptor(socket, peer.protocol(), descriptor);
}

}  // namespace supervisorring
