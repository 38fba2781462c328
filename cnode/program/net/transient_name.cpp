#include "program/net/transient_name.h"

#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>

#include <cerrno>
#include <cstddef>
#include <fstream>
#include <random>

namespace supervisorring {
namespace {

// Linux gives the number of a namespace that has ended to the next one, so containers that come and
// go on a host share a few. Returns "" where /proc does not tell.
std::string network_namespace_id() {
  std::string boot;
  std::ifstream("/proc/sys/kernel/random/boot_id") >> boot;
  struct stat network {};
  if (boot.empty() || ::stat("/proc/self/ns/net", &network) != 0) return {};
  return boot.substr(boot.rfind('-') + 1) + "_" + std::to_string(network.st_ino);
}

// An abstract address needs no writable directory, and is free again however its holder ends.
bool bind_abstract(const FileDescriptor& socket, const std::string& name) {
  sockaddr_un address{.sun_family = AF_UNIX};
  const std::size_t length = name.copy(&address.sun_path[1], sizeof address.sun_path - 1);
  return ::bind(socket.get(), reinterpret_cast<const sockaddr*>(&address),
                static_cast<socklen_t>(offsetof(sockaddr_un, sun_path) + 1 + length)) == 0;
}

}  // namespace

TransientName::TransientName(const std::string& prefix)
    : lock_(::socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0)) {
  const std::string place = network_namespace_id();
  for (int number = 1; !place.empty(); ++number) {
    alive_ = prefix + place + "_" + std::to_string(number);
    if (bind_abstract(lock_, alive_)) return;
    if (errno != EADDRINUSE) break;
  }
  // In a sandbox, a new atom is better than the name of another node.
  std::random_device random;
  alive_ = prefix + std::to_string(random()) + "_" + std::to_string(random());
}

}  // namespace supervisorring
