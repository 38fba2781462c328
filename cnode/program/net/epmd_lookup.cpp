#include "program/net/epmd_lookup.h"

#include <array>
#include <boost/asio/read.hpp>

#include "otp/dist/epmd.h"
#include "program/net/asio.h"

namespace supervisorring {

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
