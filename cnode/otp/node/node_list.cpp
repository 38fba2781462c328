#include "otp/node/node_list.h"

#include <arpa/inet.h>

#include <algorithm>
#include <charconv>

#include "otp/dist/handshake.h"

namespace supervisorring {
namespace {

constexpr unsigned kBits = 128, kBitsBeforeIpv4 = 96;

// name@host, name@ or host
bool is_name(const std::string& entry) {
  if (entry.ends_with('@')) return check_node_name(entry + "host").ok();
  return check_node_name(entry.find('@') == std::string::npos ? "name@" + entry : entry).ok();
}

bool fits(std::string_view entry, std::string_view name) {
  const std::size_t host = name.find('@') + 1;
  return entry == name || entry == name.substr(0, host) || entry == name.substr(host);
}

}  // namespace

std::optional<NodeList::Address> NodeList::read_address(std::string_view text) {
  const std::string whole(text.substr(0, text.find('%')));  // fe80::1%eth0
  Address address{0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0xff, 0xff};
  if (::inet_pton(AF_INET, whole.c_str(), &address[kBitsBeforeIpv4 / 8]) == 1 ||
      ::inet_pton(AF_INET6, whole.c_str(), address.data()) == 1)
    return address;
  return std::nullopt;
}

std::optional<NodeList::Network> NodeList::read_network(std::string_view text) {
  const std::size_t slash = text.find('/');
  const auto first = read_address(text.substr(0, slash));
  if (!first) return std::nullopt;
  if (slash == std::string_view::npos) return Network{*first, kBits};
  const bool ipv4 = text.find(':') == std::string_view::npos;
  unsigned bits = 0;
  const char* const end = text.data() + text.size();
  const auto read = std::from_chars(text.data() + slash + 1, end, bits);
  if (ipv4) bits += kBitsBeforeIpv4;
  if (read.ec != std::errc() || read.ptr != end || bits > kBits) return std::nullopt;
  return Network{*first, bits};
}

Result<NodeList> NodeList::parse(const std::vector<std::string>& entries) {
  NodeList list;
  for (const std::string& entry : entries) {
    if (const auto network = read_network(entry)) list.networks_.push_back(*network);
    else if (entry.find('/') == std::string::npos && is_name(entry)) list.names_.push_back(entry);
    else
      return Error{"'" + entry +
                   "': expected NAME@HOST, HOST, NAME@, or an address or network as 10.1.0.0/16"};
  }
  return list;
}

bool NodeList::has(std::string_view name, std::string_view address) const {
  if (address == kThisHost) return true;
  const auto from = read_address(address);
  return std::ranges::any_of(names_, [&](const auto& entry) { return fits(entry, name); }) ||
         std::ranges::any_of(networks_, [&](const Network& network) {
           if (!from) return false;
           for (unsigned bit = 0; bit < network.bits; ++bit) {
             const unsigned mask = 0x80u >> bit % 8;
             if (((network.first[bit / 8] ^ (*from)[bit / 8]) & mask) != 0) return false;
           }
           return true;
         });
}

}  // namespace supervisorring
