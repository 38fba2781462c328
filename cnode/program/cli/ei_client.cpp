#include "program/cli/ei_client.h"

#include <ei.h>
#include <netinet/in.h>
#include <unistd.h>

#include <cerrno>
#include <csignal>
#include <cstdlib>
#include <cstring>
#include <random>

#include "api/admin/encoded_request.h"
#include "program/cli/ei_carrier.h"
#include "program/net/epmd_lookup.h"
#include "program/net/transient_name.h"
#include "supervisorring/external_format.h"

namespace supervisorring {
namespace {

using Clock = std::chrono::steady_clock;

// ei takes milliseconds; 0 would mean no limit.
unsigned left_until(Clock::time_point deadline) {
  const auto left =
      std::chrono::duration_cast<std::chrono::milliseconds>(deadline - Clock::now()).count();
  return left < 1 ? 1 : static_cast<unsigned>(left);
}

struct Buffer {
  ei_x_buff x{};
  Buffer() { ei_x_new(&x); }
  Buffer(const Buffer&) = delete;
  Buffer& operator=(const Buffer&) = delete;
  ~Buffer() { ei_x_free(&x); }
};

Result<std::uint16_t> port_of(const EiTarget& target, const std::vector<std::string>& addresses,
                              std::chrono::milliseconds timeout) {
  const auto port = look_up_node_port(addresses, target.epmd_port, target.node.alive, timeout);
  if (port && *port != 0) return *port;
  if (target.node_port != 0) return target.node_port;

  const std::string epmd = target.node.host + ":" + std::to_string(target.epmd_port);
  if (port) return Error{"no node " + target.node.whole() + " is known to the epmd at " + epmd};
  return Error{"cannot reach " + target.node.whole() + ": no epmd answers at " + epmd + ": " +
               port.error()};
}

std::string why_not_connected(int error, const std::string& name) {
  if (error == ETIMEDOUT) return name + " did not answer in time";
  if (error == EIO)
    return name +
           " closed the connection during the handshake: is the cookie the same on both sides, is "
           "--tls, and is this host among its --allow?";
  return "cannot connect to " + name + ": " + std::strerror(error);
}

// As a node of its own, which is registered nowhere.
bool initialise(ei_cnode& ec, const std::string& alive, const std::string& cookie,
                EiCarrier& carrier) {
  const std::string host = "127.0.0.1";
  const std::string full = alive + "@" + host;
  struct in_addr address {};
  address.s_addr = htonl(INADDR_LOOPBACK);
  // It tells this client from earlier ones of its name. The values below 4 are reserved.
  const unsigned creation = std::random_device()() | 4U;
  return ei_connect_xinit_ussi(&ec, host.c_str(), alive.c_str(), full.c_str(), &address,
                               cookie.c_str(), creation, ei_carrier_callbacks(),
                               sizeof(ei_socket_callbacks), &carrier) >= 0;
}

}  // namespace

struct EiClient::Impl {
  std::vector<TransientName> names;  // The last one is in use.
  bool hides_atoms = false;
  ei_cnode ec{};
  EiCarrier carrier;
  int fd = -1;
  std::string node;
  ~Impl() {
    if (fd >= 0) ei_close_connection(fd);
  }
};

EiClient::EiClient(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}
EiClient::EiClient(EiClient&&) noexcept = default;
EiClient& EiClient::operator=(EiClient&&) noexcept = default;
EiClient::~EiClient() = default;

Result<EiClient> EiClient::connect(const EiTarget& target, std::chrono::milliseconds timeout) {
  std::signal(SIGPIPE, SIG_IGN);  // ei writes without MSG_NOSIGNAL
  if (ei_init() != 0) return Error{"erl_interface cannot be initialised"};
  auto impl = std::make_unique<Impl>();
  impl->node = target.node.whole();
  const auto addresses = look_up_host(target.node.host, timeout);
  if (!addresses) return Error{"cannot reach " + impl->node + ": " + addresses.error()};
  const auto port = port_of(target, *addresses, timeout);
  if (!port) return Error{port.error()};
  // The node may not have noticed yet that the last holder of a name has gone.
  constexpr std::size_t kMostNamesTried = 64;
  do {
    impl->carrier = {target.tls, target.node.host, {}, {}};
    const TransientName& name = impl->names.emplace_back("ringnode_");
    if (!initialise(impl->ec, name.alive(), target.cookie, impl->carrier))
      return Error{"erl_interface cannot be initialised"};
    if (const int error = connect_carrier(impl->carrier, *addresses, *port, timeout))
      return Error{why_not_connected(error, impl->node)};
    erl_errno = 0;
    in_addr unused{};
    impl->fd = ei_xconnect_host_port_tmo(&impl->ec, &unused, *port,
                                         static_cast<unsigned>(timeout.count()));
  } while (impl->fd < 0 && impl->carrier.is_name_taken() && impl->names.size() < kMostNamesTried);
  if (impl->fd < 0 && !impl->carrier.failure.empty())
    return Error{"no connection to " + impl->node + ": " + impl->carrier.failure};
  if (impl->fd < 0) return Error{why_not_connected(erl_errno, impl->node)};
  return EiClient(std::move(impl));
}

Result<bool> EiClient::lacks_atoms_of(const Term& term, std::chrono::milliseconds timeout) {
  if (!has_atoms(term)) return false;
  const auto answer = call("erlang", "binary_to_term",
                           {binary(external_form(term)), list({atom("safe")})}, timeout);
  if (!answer) return Error{answer.error()};
  // A C node, which keeps no atoms, fails with `undef`.
  return *answer != term && answer->is_tagged("badrpc", 2) && (*answer)[1].is_tagged("EXIT", 2) &&
         (*answer)[1][1].is_tagged("badarg", 2);
}

void EiClient::hide_atoms(bool hides) { impl_->hides_atoms = hides; }

Result<Term> EiClient::rpc(const std::string& module, const std::string& function,
                           const std::vector<Term>& arguments, std::chrono::milliseconds timeout) {
  if (impl_->hides_atoms && module == "supervisorring") {
    auto answer = call(module, kAskEncoded, encode_request(function, arguments), timeout);
    if (!answer) return answer;
    // Otherwise the node cannot ask a member and will say why.
    if (answer->is_binary()) return decode_whole(answer->bytes());
  }
  return call(module, function, arguments, timeout);
}

Result<Term> EiClient::call(const std::string& module, const std::string& function,
                            const std::vector<Term>& arguments, std::chrono::milliseconds timeout) {
  const auto deadline = Clock::now() + timeout;
  Bytes encoded;
  encode_body(Term::list(arguments), AtomEncoding::minor_version_2, encoded);
  erl_errno = 0;
  if (ei_rpc_to(&impl_->ec, impl_->fd, const_cast<char*>(module.c_str()),
                const_cast<char*>(function.c_str()), encoded.data(),
                static_cast<int>(encoded.size())) < 0)
    return Error{"cannot send to " + impl_->node + ": " + std::strerror(erl_errno)};
  while (true) {
    Buffer answer;
    erlang_msg message{};
    const int got = ei_rpc_from(&impl_->ec, impl_->fd, static_cast<int>(left_until(deadline)),
                                &message, &answer.x);
    if (got == ERL_TICK) continue;
    if (got == ERL_TIMEOUT || (got == ERL_ERROR && erl_errno == ETIMEDOUT))
      return Error{impl_->node + " did not answer " + module + ":" + function + " in time"};
    if (got != ERL_MSG)
      return Error{impl_->node + " closed the connection before it answered " + module + ":" +
                   function};
    // This is the late answer to an earlier command of the same name.
    if (message.to.creation != ei_self(&impl_->ec)->creation) continue;
    const auto term =
        decode_whole(BytesView(answer.x.buff, static_cast<std::size_t>(answer.x.index)));
    if (!term) return Error{impl_->node + " sent what is no term: " + term.error()};
    if (term->is_tagged("rex", 2)) return (*term)[1];
    if (Clock::now() >= deadline)
      return Error{impl_->node + " did not answer " + module + ":" + function + " in time"};
  }
}

bool EiClient::wait_closed(std::chrono::milliseconds timeout) {
  const auto deadline = Clock::now() + timeout;
  while (Clock::now() < deadline) {
    Buffer ignored;
    erlang_msg message{};
    erl_errno = 0;
    const int got = ei_xreceive_msg_tmo(impl_->fd, &message, &ignored.x, left_until(deadline));
    if (got == ERL_ERROR && erl_errno != ETIMEDOUT) return true;
  }
  return false;
}

}  // namespace supervisorring
