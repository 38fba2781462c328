#include "program/net/tls_session.h"

#include <openssl/err.h>
#include <openssl/x509v3.h>

#include "otp/dist/wire.h"
#include "program/net/limits.h"
#include "program/net/tls.h"

namespace supervisorring {
namespace {

constexpr char kHandshakeRecord = 22, kAlertRecord = 21;

std::string name_of(X509* certificate) {
  char name[128] = "";
  if (certificate != nullptr)
    X509_NAME_get_text_by_NID(X509_get_subject_name(certificate), NID_commonName, name,
                              sizeof name);
  return "its certificate \"" + detail::show_bytes(name) + "\"";
}

}  // namespace

TlsSession::TlsSession(Tls& tls, std::string host) : tls_(tls), host_(std::move(host)) {}

HandshakeThread& TlsSession::thread() { return tls_.thread(); }

bool TlsSession::begin() {
  const bool accepts = host_.empty();
  ssl_.reset(tls_.new_session(accepts));
  BIO* const bio = ssl_ ? BIO_new(bytes()) : nullptr;
  if (bio == nullptr) return false;
  BIO_set_data(bio, this);
  BIO_set_init(bio, 1);
  SSL_set_bio(ssl_.get(), bio, bio);
  SSL_set_app_data(ssl_.get(), this);
  const TlsSideOptions& side = tls_.side(accepts);
  const int demand = accepts && side.fail_if_no_peer_cert ? SSL_VERIFY_FAIL_IF_NO_PEER_CERT : 0;
  SSL_set_verify(ssl_.get(), side.verify ? SSL_VERIFY_PEER | demand : SSL_VERIFY_NONE, nullptr);
  if (accepts) {
    SSL_set_accept_state(ssl_.get());
  } else {
    SSL_set_connect_state(ssl_.get());
    SSL_set_tlsext_host_name(ssl_.get(), host_.c_str());
  }
  return true;
}

// ---- the bytes that OpenSSL takes and gives ----------------------------------------------------

BIO_METHOD* TlsSession::bytes() {
  static BIO_METHOD* const method = [] {
    BIO_METHOD* const made = BIO_meth_new(BIO_TYPE_SOURCE_SINK, "bytes");
    BIO_meth_set_read(made, take);
    BIO_meth_set_write(made, put);
    BIO_meth_set_ctrl(made, control);
    return made;
  }();
  return method;
}

int TlsSession::take(BIO* bio, char* into, int size) {
  auto& session = *static_cast<TlsSession*>(BIO_get_data(bio));
  BytesView& in = session.in_;
  BIO_clear_retry_flags(bio);
  if (in.empty() || session.is_restless()) {
    BIO_set_retry_read(bio);
    return -1;
  }
  const std::size_t count = in.copy(into, static_cast<std::size_t>(size));
  in.remove_prefix(count);
  return static_cast<int>(count);
}

int TlsSession::put(BIO* bio, const char* from, int size) {
  static_cast<TlsSession*>(BIO_get_data(bio))->out_.append(from, static_cast<std::size_t>(size));
  return size;
}

long TlsSession::control(BIO*, int command, long, void*) {
  return command == BIO_CTRL_FLUSH ? 1 : 0;
}

// OpenSSL shows what kind of record has come: in TLS 1.3 inside of it, else in its header.
void TlsSession::see(int sent, int, int what, const void* bytes, std::size_t, SSL*, void* session) {
  if (sent != 0 || (what != SSL3_RT_HEADER && what != SSL3_RT_INNER_CONTENT_TYPE)) return;
  if (*static_cast<const char*>(bytes) != SSL3_RT_APPLICATION_DATA)
    ++static_cast<TlsSession*>(session)->other_records_;
}

bool TlsSession::is_restless() const {
  return other_records_ > io_limits::kOtherRecords + data_records_ / io_limits::kDataForOther;
}

// ---- the handshake -----------------------------------------------------------------------------

Result<bool> TlsSession::shake_hands(Bytes came) {
  if (!ssl_ && !begin()) return why();
  if (received_ == 0 && !came.empty() && came[0] != kHandshakeRecord && came[0] != kAlertRecord)
    return Error{"it does not speak TLS, this node does"};
  received_ += came.size();
  first_ = std::move(came);
  in_ = first_;
  ERR_clear_error();
  const int done = SSL_do_handshake(ssl_.get());
  if (done == 1) {
    SSL_set_msg_callback(ssl_.get(), see);
    SSL_set_msg_callback_arg(ssl_.get(), this);
    return true;
  }
  if (SSL_get_error(ssl_.get(), done) == SSL_ERROR_WANT_READ) return false;
  return why();
}

int TlsSession::verify(X509_STORE_CTX* certificate, void*) {
  const void* const ssl =
      X509_STORE_CTX_get_ex_data(certificate, SSL_get_ex_data_X509_STORE_CTX_idx());
  auto& session = *static_cast<TlsSession*>(SSL_get_app_data(static_cast<const SSL*>(ssl)));
  session.refused_ = session.check(certificate);
  return session.refused_.empty() ? 1 : 0;
}

std::string TlsSession::check(X509_STORE_CTX* certificate) const {
  if (X509_verify_cert(certificate) != 1)
    return name_of(X509_STORE_CTX_get_current_cert(certificate)) +
           " is refused: " + X509_verify_cert_error_string(X509_STORE_CTX_get_error(certificate));
  if (host_.empty() || !tls_.side(false).check_host) return {};
  X509* const shown = X509_STORE_CTX_get0_cert(certificate);
  // Where the host is an address, OTP 25 looks for it among the names
  const unsigned flags = tls_.side(false).wildcards ? X509_CHECK_FLAG_NO_PARTIAL_WILDCARDS
                                                    : X509_CHECK_FLAG_NO_WILDCARDS;
  if (X509_check_host(shown, host_.data(), host_.size(), flags, nullptr) == 1 ||
      X509_check_ip_asc(shown, host_.c_str(), 0) == 1)
    return {};
  X509_STORE_CTX_set_error(certificate, X509_V_ERR_HOSTNAME_MISMATCH);
  return name_of(shown) + " is refused: it is not for the host " + host_;
}

Error TlsSession::why() const {
  if (!refused_.empty()) return Error{refused_};
  const unsigned long error = ERR_peek_error();
  const int reason = ERR_GET_LIB(error) == ERR_LIB_SSL ? ERR_GET_REASON(error) : 0;
  if (reason == SSL_R_PEER_DID_NOT_RETURN_A_CERTIFICATE)
    return Error{"it has shown no certificate"};
  if (reason >= SSL_AD_REASON_OFFSET) return Error{"it refused our TLS: " + tls_error()};
  return Error{"TLS: " + tls_error()};
}

// ---- afterwards --------------------------------------------------------------------------------

void TlsSession::write(BytesView plain) {
  if (!unsent_.empty()) {
    unsent_ += plain;
    plain = unsent_;
  }
  ERR_clear_error();
  std::size_t size = 0;
  if (SSL_write_ex(ssl_.get(), plain.data(), plain.size(), &size) == 1) unsent_ = Bytes();
  else if (unsent_.empty()) unsent_ = plain;
}

Result<std::size_t> TlsSession::read(std::span<char> plain) {
  if (!over_.empty()) return Error{over_};
  ERR_clear_error();
  std::size_t total = 0, size = 0;
  while (total < plain.size() &&
         SSL_read_ex(ssl_.get(), plain.data() + total, plain.size() - total, &size) == 1) {
    total += size;
    ++data_records_;
  }
  if (total < plain.size()) {
    const int error = SSL_get_error(ssl_.get(), 0);
    if (error == SSL_ERROR_ZERO_RETURN) over_ = "closed by the peer";
    else if (error != SSL_ERROR_WANT_READ) over_ = why().text;
    else if (is_restless()) over_ = "it asks for new keys all the time";
    if (total == 0 && !over_.empty()) return Error{over_};
  }
  received_ += total;
  if (received_ > io_limits::kBeforeNewKeys)
    SSL_set_options(ssl_.get(), SSL_OP_ALLOW_CLIENT_RENEGOTIATION);
  if (!unsent_.empty()) write({});
  return total;
}

void TlsSession::close() {
  if (ssl_) SSL_shutdown(ssl_.get());
  ERR_clear_error();
}

}  // namespace supervisorring
