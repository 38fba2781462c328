#include "program/net/epmd_lookup.h"

#include <array>
#include <boost/asio/read.hpp>
#include <charconv>
#include <cstdlib>
#include <future>
#include <string_view>
#include <thread>
#include <utility>

#include "otp/dist/epmd.h"
#include "otp/util/typed_text.h"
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

Result<std::uint16_t> epmd_port(std::uint16_t given) {
  constexpr std::uint16_t kDefault = 4369;
  if (given != 0) return given;
  const char* variable = std::getenv("ERL_EPMD_PORT");
  const std::string_view text = without_padding(variable == nullptr ? "" : variable);
  if (text.empty()) return kDefault;
  std::uint16_t port = 0;
  const auto [end, problem] = std::from_chars(text.data(), text.data() + text.size(), port);
  if (problem != std::errc() || end != text.data() + text.size() || port == 0)
    return Error{"ERL_EPMD_PORT is '" + std::string(text.substr(0, 100)) +
                 "': expected a port from 1 to 65535"};
  return port;
}

Result<std::uint16_t> look_up_node_port(const std::vector<std::string>& addresses,
                                        std::uint16_t port, const std::string& alive,
                                        std::chrono::milliseconds timeout) {
  std::vector<tcp::endpoint> endpoints;
  for (const std::string& text : addresses) {
    error_code malformed;
    const auto address = asio::ip::make_address(text, malformed);
    if (!malformed) endpoints.emplace_back(address, port);
  }

  asio::io_context io;
  tcp::socket socket(io);
  std::array<char, 512> answer{};
  Bytes request;
  encode_request(EpmdPortRequest{alive}, request);
  error_code failure = asio::error::timed_out;
  std::size_t size = 0;
  asio::async_connect(socket, endpoints, [&](const error_code& unconnected, const tcp::endpoint&) {
    if ((failure = unconnected)) return;
    asio::write(socket, asio::buffer(request), failure);
    if (failure) return;
    asio::async_read(socket, asio::buffer(answer), asio::transfer_at_least(4),
                     [&](const error_code& unread, std::size_t count) {
                       failure = count >= 2 ? error_code() : unread;
                       size = count;
                     });
    failure = asio::error::timed_out;
  });
  io.run_for(timeout);

  if (failure || size < 2) return Error{failure.message()};
  if (size < 4 || answer[0] != 'w' || answer[1] != 0) return std::uint16_t{0};  // PORT2_RESP
  return static_cast<std::uint16_t>(static_cast<unsigned char>(answer[2]) << 8 |
                                    static_cast<unsigned char>(answer[3]));
}

}  // namespace supervisorring
