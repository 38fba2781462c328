#include "program/net/tls.h"

#include <openssl/err.h>

#include <algorithm>
#include <cstring>

#include "program/net/tls_session.h"

namespace supervisorring {
namespace {

int give_password(char* into, int size, int, void* password) {
  return static_cast<int>(
      static_cast<const std::string*>(password)->copy(into, static_cast<std::size_t>(size)));
}

// Names of TLS 1.3 and of 1.2 are set apart. A version without a name is not spoken.
bool set_ciphers(SSL_CTX* context, const TlsSideOptions& side, bool& tls12, bool& tls13) {
  if (side.ciphers.empty()) return true;
  std::string of12, of13;
  for (std::size_t at = 0; at < side.ciphers.size();) {
    const std::size_t end = std::min(side.ciphers.find(':', at), side.ciphers.size());
    std::string name = side.ciphers.substr(at, end - at);
    // An RFC name of TLS 1.2. OpenSSL skips a name that it does not know.
    if (name.find("_WITH_") != name.npos) name = OPENSSL_cipher_name(name.c_str());
    if (name == "(NONE)") name = "UNKNOWN";
    std::string& names = name.starts_with("TLS_") ? of13 : of12;
    names += (names.empty() ? "" : ":") + name;
    at = end + 1;
  }
  tls12 = tls12 && !of12.empty();
  tls13 = tls13 && !of13.empty();
  return (of12.empty() || SSL_CTX_set_cipher_list(context, of12.c_str()) == 1) &&
         (of13.empty() || SSL_CTX_set_ciphersuites(context, of13.c_str()) == 1) && (tls12 || tls13);
}

Result<std::shared_ptr<SSL_CTX>> make_context(const TlsSideOptions& side) {
  ERR_clear_error();
  std::shared_ptr<SSL_CTX> made(SSL_CTX_new(TLS_method()), SSL_CTX_free);
  SSL_CTX* const context = made.get();
  const auto fail = [](const std::string& what) { return Error{what + ": " + tls_error()}; };
  if (context == nullptr) return fail("TLS");
  bool tls12 = side.tls12, tls13 = side.tls13;
  if (!set_ciphers(context, side, tls12, tls13)) return fail("ciphers " + side.ciphers);
  SSL_CTX_set_min_proto_version(context, tls12 ? TLS1_2_VERSION : TLS1_3_VERSION);
  SSL_CTX_set_max_proto_version(context, tls13 ? TLS1_3_VERSION : TLS1_2_VERSION);
  SSL_CTX_set_mode(context, SSL_MODE_RELEASE_BUFFERS | SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER);
  SSL_CTX_set_session_cache_mode(context, SSL_SESS_CACHE_OFF);
  SSL_CTX_set_options(context, SSL_OP_NO_TICKET);
  SSL_CTX_set_num_tickets(context, 0);
  SSL_CTX_set_cert_verify_callback(context, TlsSession::verify, nullptr);
  SSL_CTX_set_verify_depth(context, side.depth);
  SSL_CTX_set_default_passwd_cb(context, give_password);
  // OpenSSL keeps the last one for each type of key, and OTP prefers the first.
  for (auto each = side.certificates.rbegin(); each != side.certificates.rend(); ++each) {
    SSL_CTX_set_default_passwd_cb_userdata(context, const_cast<std::string*>(&each->password));
    if (SSL_CTX_use_certificate_chain_file(context, each->certfile.c_str()) != 1)
      return fail("certfile " + each->certfile);
    if (SSL_CTX_use_PrivateKey_file(context, each->keyfile.c_str(), SSL_FILETYPE_PEM) != 1)
      return fail("keyfile " + each->keyfile);
  }
  if (!side.cacertfile.empty() &&
      SSL_CTX_load_verify_locations(context, side.cacertfile.c_str(), nullptr) != 1)
    return fail("cacertfile " + side.cacertfile);
  return made;
}

// The files are read again when they change, and a worker may change the working directory.
void anchor_paths(TlsSideOptions& side) {
  const auto anchor = [](std::string& file) {
    std::error_code is_empty;
    file = std::filesystem::absolute(file, is_empty);
  };
  anchor(side.cacertfile);
  for (TlsCertificate& each : side.certificates) {
    anchor(each.certfile);
    anchor(each.keyfile);
  }
}

}  // namespace

std::string tls_error() {
  const unsigned long error = ERR_peek_error();
  if (ERR_SYSTEM_ERROR(error)) return std::strerror(ERR_GET_REASON(error));
  const char* const reason = ERR_reason_error_string(error);
  return reason != nullptr ? reason : "OpenSSL's error " + std::to_string(error);
}

Result<std::shared_ptr<Tls>> Tls::open(const std::string& file,
                                       std::function<void(const std::string&)> warn) {
  auto options = read_tls_options(file);
  if (!options) return Error{options.error()};
  anchor_paths(options->server);
  anchor_paths(options->client);
  std::shared_ptr<Tls> tls(new Tls(std::move(*options), std::move(warn)));
  if (const auto read = tls->read_certificates(); !read) return Error{file + ": " + read.error()};
  return tls;
}

Result<bool> Tls::read_certificates() {
  read_ = times();
  auto server = make_context(options_.server);
  if (!server) return Error{"server: " + server.error()};
  auto client = make_context(options_.client);
  if (!client) return Error{"client: " + client.error()};
  server_ = std::move(*server);
  client_ = std::move(*client);
  return true;
}

Tls::Times Tls::times() const {
  Times times;
  const auto add = [&times](const std::string& file) {
    std::error_code missing;
    times.push_back(std::filesystem::last_write_time(file, missing));
  };
  for (const TlsSideOptions* side : {&options_.server, &options_.client}) {
    add(side->cacertfile);
    for (const TlsCertificate& each : side->certificates) add(each.certfile), add(each.keyfile);
  }
  return times;
}

SSL* Tls::new_session(bool accepts) {
  if (times() != read_) {
    if (const auto read = read_certificates(); !read)
      warn_("TLS: the new certificates cannot be used, the old ones stay: " + read.error());
  }
  return SSL_new((accepts ? server_ : client_).get());
}

}  // namespace supervisorring
