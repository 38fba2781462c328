// NodeList: other nodes, as a user names them in --allow and --operators.
//
// An entry is the name of a node (dev1@host), its host (host) or what stands before the '@'
// (dev1@), as in net_kernel's allow/1. Or it is an address or a network from which nodes connect:
// 10.0.0.5, 10.1.0.0/16, fd00::/8.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "supervisorring/result.h"

namespace supervisorring {

// What the driver gives as the address of every connection within this host.
inline constexpr std::string_view kThisHost = "127.0.0.1";

class NodeList {
 public:
  static Result<NodeList> parse(const std::vector<std::string>& entries);

  bool empty() const { return names_.empty() && networks_.empty(); }
  // `name`: what the node says it is; `address`: where it connects from, without the port. True
  // for whoever is on this host.
  bool has(std::string_view name, std::string_view address) const;

 private:
  using Address = std::array<std::uint8_t, 16>;  // of IPv4: ::ffff:a.b.c.d
  struct Network {
    Address first;
    unsigned bits;
  };
  static std::optional<Address> read_address(std::string_view text);
  static std::optional<Network> read_network(std::string_view text);

  std::vector<std::string> names_;
  std::vector<Network> networks_;
};

}  // namespace supervisorring
