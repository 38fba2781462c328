#include "program/net/host_lookup.h"

#include <future>
#include <thread>
#include <utility>

#include "program/net/asio.h"

namespace supervisorring {
namespace {

Result<std::vector<std::string>> addresses_of_host(const std::string& host) {
  asio::io_context io;
  error_code error;
  const auto found = tcp::resolver(io).resolve(host, "", error);
  if (error) return Error{"the look-up of " + host + " has failed: " + error.message()};

  std::vector<std::string> addresses;
  for (const auto& each : found) addresses.push_back(each.endpoint().address().to_string());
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
