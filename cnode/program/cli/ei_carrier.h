// Lets erl_interface talk to a node over IPv6 and TLS too, by the callbacks that it has for other
// carriers. Call connect_carrier(), and then have ei connect to any address.
#pragma once

#include <ei.h>

#include <chrono>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "otp/util/file_descriptor.h"
#include "program/net/tls.h"

namespace supervisorring {

// What ei calls the setup context. It has to outlive the connection.
struct EiCarrier {
  std::shared_ptr<Tls> tls;  // null: none
  std::string host;          // that is called
  std::string failure;       // what ei has no error for
  FileDescriptor socket;     // until ei takes it
  // The first bytes from the node have the status of the handshake, which ei does not report.
  std::string greeting = {};

  // Tells whether the node has turned the handshake down because it knows one of the same name.
  bool is_name_taken() const;
};

// Opens the TCP connection, to the first of the host's addresses that accepts. Returns 0 or an
// errno.
int connect_carrier(EiCarrier&, const std::vector<std::string>& addresses, std::uint16_t port,
                    std::chrono::milliseconds timeout);

ei_socket_callbacks* ei_carrier_callbacks();

}  // namespace supervisorring
