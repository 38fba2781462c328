// ListenAddress: where a node listens, as a user writes it: 127.0.0.1, 127.0.0.1:9100, [::1]:9100.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "program/net/node_name.h"
#include "supervisorring/result.h"

namespace supervisorring {

struct ListenAddress {
  std::string address;     // literal
  std::uint16_t port = 0;  // 0: a free one
};

Result<ListenAddress> parse_listen_address(std::string_view text);
// The name's host where it is an address, loopback for localhost, else every interface: only the
// other members know to which address they resolve it.
ListenAddress default_listen_address(const NodeName& name);

}  // namespace supervisorring
