#include "program/net/transient_name.h"

#include <sys/socket.h>
#include <sys/un.h>

#include <cerrno>
#include <cstddef>
#include <random>

#include "program/system/system.h"

namespace supervisorring {
namespace {

// An abstract address needs no writable directory, and is free again however its holder ends.
bool bind_abstract(const FileDescriptor& socket, const std::string& name) {
  sockaddr_un address{.sun_family = AF_UNIX};
  const std::size_t length = name.copy(&address.sun_path[1], sizeof address.sun_path - 1);
  return ::bind(socket.get(), reinterpret_cast<const sockaddr*>(&address),
                static_cast<socklen_t>(offsetof(sockaddr_un, sun_path) + 1 + length)) == 0;
}

}  // namespace

TransientName::TransientName(const std::string& prefix)
    : lock_(os::private_socket(AF_UNIX, SOCK_STREAM)) {
  const std::string place = os::network_namespace_id();
  for (int number = 1; !place.empty(); ++number) {
    alive_ = prefix + place + "_" + std::to_string(number);
    if (bind_abstract(lock_, alive_)) return;
    if (errno != EADDRINUSE) break;
  }
  // In a sandbox or on macOS, a new atom is better than the name of another node.
  std::random_device random;
  alive_ = prefix + std::to_string(random()) + "_" + std::to_string(random());
}

}  // namespace supervisorring
