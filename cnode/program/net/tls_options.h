// TlsOptions: what a node does to speak TLS, as the file of a BEAM's -ssl_dist_optfile says it:
//
//     [{server, [{certfile, "cert.pem"}, {keyfile, "key.pem"}, {cacertfile, "ca.pem"},
//                {verify, verify_peer}, {fail_if_no_peer_cert, true}]},
//      {client, [{certfile, "cert.pem"}, {keyfile, "key.pem"}, {cacertfile, "ca.pem"},
//                {verify, verify_peer}]}].
//
// An option that changes who is let in, and that only a BEAM can follow, is refused. No error
// shows a value that may hold a secret.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "supervisorring/result.h"

namespace supervisorring {

struct TlsCertificate {
  std::string certfile, keyfile, password;
};

// Of the side that accepts (server) or connects (client).
struct TlsSideOptions {
  std::vector<TlsCertificate> certificates;  // of certs_keys, or the one of certfile
  std::string cacertfile;
  bool verify = false;                // verify_peer
  bool fail_if_no_peer_cert = false;  // server
  bool check_host = true;             // client: server_name_indication is not `disable`
  bool wildcards = false;             // client: a name in a certificate may begin with `*.`
  int depth = 10;                     // certificates between the peer's and that of the CA
  bool tls12 = true, tls13 = true;
  std::string ciphers;  // as OpenSSL takes them, split by colons; empty: its own
};

struct TlsOptions {
  TlsSideOptions server, client;
};

Result<TlsOptions> parse_tls_options(std::string_view text);
Result<TlsOptions> read_tls_options(const std::string& path);

}  // namespace supervisorring
