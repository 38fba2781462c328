// Tls: lets a node speak TLS, by the options and certificates that a file names (tls_options.h).
//
// open() it once, and give each connection a TlsSession (tls_session.h). A session that begins
// after certificates have changed uses the new ones. If they cannot be used, the old ones stay.
#pragma once

#include <openssl/ssl.h>

#include <filesystem>
#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "program/net/handshake_thread.h"
#include "program/net/tls_options.h"

namespace supervisorring {

// What OpenSSL says about the call that has just failed on this thread.
std::string tls_error();

// Of a packet's length in a node's handshake over TLS: see otp/dist/handshake.h.
inline constexpr std::size_t kTlsHandshakeHeader = 4;

class Tls {
 public:
  // `warn`: runs on the thread of handshakes.
  static Result<std::shared_ptr<Tls>> open(const std::string& file,
                                           std::function<void(const std::string&)> warn);

  HandshakeThread& thread() { return thread_; }

  // For TlsSession, on the thread of handshakes. Looks whether certificates have changed.
  SSL* new_session(bool accepts);
  const TlsSideOptions& side(bool accepts) const {
    return accepts ? options_.server : options_.client;
  }

 private:
  using Context = std::shared_ptr<SSL_CTX>;
  using Times = std::vector<std::filesystem::file_time_type>;

  Tls(TlsOptions options, std::function<void(const std::string&)> warn)
      : options_(std::move(options)), warn_(std::move(warn)) {}
  Result<bool> read_certificates();
  Times times() const;

  const TlsOptions options_;
  const std::function<void(const std::string&)> warn_;
  Context server_, client_;
  Times read_;  // of the files, when they were read last
  HandshakeThread thread_;
};

}  // namespace supervisorring
