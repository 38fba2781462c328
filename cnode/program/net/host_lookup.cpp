#include "program/net/host_lookup.h"

#include <netdb.h>
#include <sys/socket.h>

#include <array>
#include <future>
#include <memory>
#include <thread>
#include <utility>

namespace supervisorring {
namespace {

Result<std::vector<std::string>> addresses_of_host(const std::string& host) {
  addrinfo hints{};
  hints.ai_socktype = SOCK_STREAM;
  addrinfo* found = nullptr;
  if (const int error = ::getaddrinfo(host.c_str(), nullptr, &hints, &found); error != 0)
    return Error{"the look-up of " + host + " has failed: " + ::gai_strerror(error)};
  const std::unique_ptr<addrinfo, void (*)(addrinfo*)> owned(found, ::freeaddrinfo);

  std::vector<std::string> addresses;
  for (const addrinfo* each = found; each != nullptr; each = each->ai_next) {
    std::array<char, NI_MAXHOST> text{};
    if (::getnameinfo(each->ai_addr, each->ai_addrlen, text.data(), text.size(), nullptr, 0,
                      NI_NUMERICHOST) == 0)
      addresses.emplace_back(text.data());
  }
  return addresses;
}

}  // namespace

Result<std::vector<std::string>> look_up_host(const std::string& host,
                                              std::chrono::milliseconds timeout) {
  // The future of std::async would wait for its thread.
  std::packaged_task<Result<std::vector<std::string>>(const std::string&)> task(addresses_of_host);
  auto addresses = task.get_future();
  std::thread(std::move(task), host).detach();

  if (addresses.wait_for(timeout) != std::future_status::ready)
    return Error{"DNS did not answer for " + host + " in time"};
  return addresses.get();
}

}  // namespace supervisorring
