// TlsSession: the TLS of one connection, without its socket.
//
// shake_hands() with what comes until it is done. Then write() what is to be sent, and feed() what
// comes and read() it until there is no more. After each of them, send what take_output() gives.
#pragma once

#include <openssl/ssl.h>

#include <memory>
#include <span>
#include <string>

#include "program/net/handshake_thread.h"
#include "supervisorring/result.h"
#include "supervisorring/term.h"

namespace supervisorring {

class Tls;

class TlsSession {
 public:
  // `host`: that is called, and that its certificate has to name. Empty: the peer calls.
  TlsSession(Tls& tls, std::string host);
  TlsSession(const TlsSession&) = delete;
  TlsSession& operator=(const TlsSession&) = delete;

  HandshakeThread& thread();
  // On that thread. Who calls begins with nothing. True: done; read() what came behind it.
  Result<bool> shake_hands(Bytes came);
  void write(BytesView plain);
  void feed(BytesView came) { in_ = came; }  // has to stay until read() gives 0
  // 0: no more for now. Error: why the connection is over.
  Result<std::size_t> read(std::span<char> plain);
  void close();  // says so to the peer
  Bytes take_output() { return std::exchange(out_, {}); }

  // For Tls: OpenSSL asks it for every session.
  static int verify(X509_STORE_CTX* certificate, void* ignored);

 private:
  struct Free {
    void operator()(SSL* ssl) const { SSL_free(ssl); }
  };

  bool begin();
  static BIO_METHOD* bytes();
  static int take(BIO* bio, char* into, int size);
  static int put(BIO* bio, const char* from, int size);
  static long control(BIO* bio, int command, long number, void* pointer);
  static void see(int sent, int version, int what, const void* bytes, std::size_t size, SSL* ssl,
                  void* session);
  bool is_restless() const;  // the peer speaks of keys, and of little else
  std::string check(X509_STORE_CTX* certificate) const;  // why it is refused; empty: it is not
  Error why() const;

  Tls& tls_;
  const std::string host_;
  std::unique_ptr<SSL, Free> ssl_;
  Bytes first_;          // what came last in the handshake
  BytesView in_;         // encrypted, not yet taken
  Bytes out_;            // encrypted
  Bytes unsent_;         // waits while keys are renewed (TLS 1.2)
  std::string refused_;  // why the peer's certificate is
  std::string over_;     // why nothing more can be read
  std::size_t received_ = 0;
  std::size_t data_records_ = 0, other_records_ = 0;  // received since the handshake
};

}  // namespace supervisorring
