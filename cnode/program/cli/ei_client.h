// EiClient: asks a running node as any C program with erl_interface would.
//
// connect(), then rpc(). Each client has a node name of its own, is hidden, and is registered
// nowhere. Every step has a time limit.
#pragma once

#include <chrono>
#include <memory>
#include <string>
#include <vector>

#include "program/net/node_name.h"
#include "program/net/tls.h"
#include "supervisorring/result.h"
#include "supervisorring/term.h"

namespace supervisorring {

// How a node is reached.
struct EiTarget {
  NodeName node;
  std::string cookie;
  std::uint16_t epmd_port = 0;
  std::uint16_t node_port = 0;    // where it listens when no epmd knows it; 0: unknown
  std::shared_ptr<Tls> tls = {};  // null: none
};

class EiClient {
 public:
  static Result<EiClient> connect(const EiTarget& target, std::chrono::milliseconds timeout);
  EiClient(EiClient&&) noexcept;
  EiClient& operator=(EiClient&&) noexcept;
  ~EiClient();

  // rpc:call(Node, Module, Function, Arguments): the value, {badrpc, Reason} included.
  Result<Term> rpc(const std::string& module, const std::string& function,
                   const std::vector<Term>& arguments, std::chrono::milliseconds timeout);
  // Tells whether sending the term would add to the node's atom table.
  Result<bool> lacks_atoms_of(const Term&, std::chrono::milliseconds timeout);
  // While this is set, requests to `supervisorring` are sent as in api/admin/encoded_request.h.
  void hide_atoms(bool hides);
  // Waits until the node closes the connection. False: it did not within the time.
  bool wait_closed(std::chrono::milliseconds timeout);

 private:
  struct Impl;
  explicit EiClient(std::unique_ptr<Impl>);
  Result<Term> call(const std::string& module, const std::string& function,
                    const std::vector<Term>& arguments, std::chrono::milliseconds timeout);
  std::unique_ptr<Impl> impl_;
};

}  // namespace supervisorring
