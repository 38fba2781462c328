#include "program/net/tls.h"

#include <gtest/gtest.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>

#include <array>
#include <cstdio>
#include <future>
#include <memory>
#include <string>
#include <tuple>
#include <vector>

#include "program/net/tls_session.h"
#include "temporary_directory.h"

namespace supervisorring {
namespace {

using testing::TemporaryDirectory;

const std::string kOptions =
    "%% -*- erlang -*-\n"
    "[{server, [{certfile, \"c.pem\"}, {keyfile, \"k.pem\"}, {cacertfile, \"ca.pem\"},\n"
    "           {verify, verify_peer}, {fail_if_no_peer_cert, true},  % both\n"
    "           {secure_renegotiate, true}]},\n"
    " {client, [{cacertfile, \"ca.pem\"}, {versions, ['tlsv1.3']}, {ciphers, [\"A\", \"B\"]}]}].\n";

TEST(TlsOptions, AreReadAsABeamReadsThem) {
  const auto options = parse_tls_options(kOptions);
  ASSERT_TRUE(options) << options.error();
  EXPECT_EQ(options->server.certificates.at(0).certfile, "c.pem");
  EXPECT_EQ(options->server.certificates.at(0).keyfile, "k.pem");
  EXPECT_TRUE(options->server.verify && options->server.fail_if_no_peer_cert);
  EXPECT_TRUE(options->server.tls12 && options->server.tls13);
  EXPECT_TRUE(options->client.verify) << "also where nothing is said";
  EXPECT_TRUE(options->client.tls13 && !options->client.tls12);
  EXPECT_EQ(options->client.ciphers, "A:B");
}

TEST(TlsOptions, WhatOnlyABeamCanFollowIsRefusedWithItsName) {
  const auto refusal = [](const std::string& option) {
    const auto options = parse_tls_options("[{server, [{certfile, \"c.pem\"}, " + option +
                                           "]}, {client, [{verify, verify_none}]}]");
    return options ? "none" : options.error();
  };
  EXPECT_EQ(refusal("{hibernate_after, 5}"), "none");
  EXPECT_EQ(refusal("{verify_fun, {inet_tls_dist, verify_client}}"),
            "server: {verify_fun,{inet_tls_dist,verify_client}}: expected another option: a C node "
            "does not know it");
  EXPECT_EQ(refusal("{crl_check, peer}"),
            "server: {crl_check,peer}: expected false, since a C node knows no revoked "
            "certificates");
  EXPECT_EQ(refusal("{versions, ['tlsv1.1']}"),
            "server: {versions,['tlsv1.1']}: expected a list of 'tlsv1.2' and 'tlsv1.3'");
  EXPECT_EQ(refusal("{verify, verify_peer}"),
            "server: expected a cacertfile, by which certificates are verified, or {verify, "
            "verify_none}");
}

Result<TlsOptions> with_server(const std::string& options) {
  return parse_tls_options("[{server, [" + options + "]}, {client, [{verify, verify_none}]}].");
}

TEST(TlsOptions, APeerWithoutACertificateIsRefusedWhereOtpRefusesIt) {
  const std::string files = R"({certfile, "c.pem"}, {cacertfile, "ca.pem"}, )";
  for (const char* option : {"{verify, verify_peer}", "{fail_if_no_peer_cert, true}"}) {
    const TlsSideOptions server = with_server(files + option).value().server;
    EXPECT_TRUE(server.verify && server.fail_if_no_peer_cert) << option;
  }
  EXPECT_FALSE(with_server(files + "{verify, verify_peer}, {fail_if_no_peer_cert, false}")
                   ->server.fail_if_no_peer_cert);
  EXPECT_FALSE(with_server(files + "{verify, verify_none}, {fail_if_no_peer_cert, true}"));
}

TEST(TlsOptions, CertsKeysAndAnEmptyPasswordAreTaken) {
  const auto options =
      with_server(R"({password, ""}, {certs_keys, [#{certfile => "a.pem", password => "x"},
                                       #{certfile => <<"b.pem">>, keyfile => "k.pem"}]})");
  ASSERT_TRUE(options) << options.error();
  ASSERT_EQ(options->server.certificates.size(), 2u);
  EXPECT_EQ(options->server.certificates[0].keyfile, "a.pem");
  EXPECT_EQ(options->server.certificates[0].password, "x");
  EXPECT_EQ(options->server.certificates[1].keyfile, "k.pem");
}

TEST(TlsOptions, NoErrorShowsAPassword) {
  for (const char* option :
       {"{password, sesame}", R"({password, "sesame", 1})", R"({pasword, "sesame"})", R"("sesame")",
        R"({certs_keys, [#{password => "sesame"}]})", R"({key, {'RSAPrivateKey', <<"sesame">>}})",
        R"([{password, "sesame"}])"}) {
    const auto options = with_server(option);
    ASSERT_FALSE(options) << option;
    EXPECT_EQ(options.error().find("sesame"), std::string::npos) << options.error();
  }
  EXPECT_EQ(parse_tls_options(R"([{sever, [{password, "sesame"}]}].)").error(),
            "expected {server, Options} or {client, Options}, got {sever,...}");
}

TEST(TlsOptions, ADirectoryOrAnEndlessFileIsAnError) {
  const TemporaryDirectory directory;
  EXPECT_NE(read_tls_options(directory.path()).error().find("Is a directory"), std::string::npos);
  EXPECT_FALSE(read_tls_options("/dev/zero"));
}

// Writes cert.pem, which signs itself, and key.pem.
void write_certificate(const TemporaryDirectory& directory, const char* name) {
  EVP_PKEY* const key = EVP_EC_gen("P-256");
  X509* const made = X509_new();
  X509_set_version(made, 2);
  ASN1_INTEGER_set(X509_get_serialNumber(made), 1);
  X509_gmtime_adj(X509_getm_notBefore(made), -3600);
  X509_gmtime_adj(X509_getm_notAfter(made), 3600);
  X509_set_pubkey(made, key);
  X509_EXTENSION* const names = X509V3_EXT_conf_nid(nullptr, nullptr, NID_subject_alt_name, name);
  X509_add_ext(made, names, -1);
  X509_EXTENSION_free(names);
  X509_sign(made, key, EVP_sha256());
  std::FILE* const certificate = std::fopen(directory.path("cert.pem").c_str(), "w");
  PEM_write_X509(certificate, made);
  std::fclose(certificate);
  std::FILE* const secret = std::fopen(directory.path("key.pem").c_str(), "w");
  PEM_write_PrivateKey(secret, key, nullptr, nullptr, 0, nullptr, nullptr);
  std::fclose(secret);
  X509_free(made);
  EVP_PKEY_free(key);
}

std::shared_ptr<Tls> tls_for(const TemporaryDirectory& directory, const char* name,
                             const std::string& version, const std::string& more = "") {
  write_certificate(directory, name);
  const std::string certificate =
      "{certfile, \"" + directory.path("cert.pem") + "\"}, {keyfile, \"" +
      directory.path("key.pem") + "\"}, {cacertfile, \"" + directory.path("cert.pem") +
      "\"}, {verify, verify_peer}, " + "{versions, ['" + version + "']}" + more;
  return Tls::open(directory.file("options", "[{server, [" + certificate + "]}, {client, [" +
                                                 certificate + "]}]."),
                   [](const std::string&) {})
      .value();
}

// One side of a connection, to which bytes come in pieces.
struct Side {
  TlsSession session;
  std::size_t piece;
  bool done = false;
  std::string refused{};
  Bytes read{};

  void take(const Bytes& bytes) {
    for (std::size_t at = 0; at < bytes.size() && refused.empty(); at += piece) {
      const Bytes one = bytes.substr(at, piece);
      if (done) session.feed(one);
      else shake(one);
      if (done) receive();
    }
  }
  void shake(const Bytes& bytes) {
    const auto answer = session.shake_hands(bytes);
    if (!answer) refused = answer.error();
    else done = *answer;
  }
  void receive() {
    std::array<char, 1000> plain{};
    for (auto size = session.read(plain); size && *size > 0; size = session.read(plain))
      read.append(plain.data(), *size);
  }
};

void drive(Side& a, Side& b) {
  for (Bytes to_b = a.session.take_output(), to_a; !to_a.empty() || !to_b.empty();) {
    b.take(to_b);
    to_a = b.session.take_output();
    a.take(to_a);
    to_b = a.session.take_output();
  }
}

TEST(TlsOfTwo, WhatOneWritesTheOtherReadsWhateverThePieces) {
  const Bytes large(100'000, 'x');
  for (const char* const version : {"tlsv1.2", "tlsv1.3"}) {
    TemporaryDirectory directory;
    const auto tls = tls_for(directory, "DNS:127.0.0.1", version);
    for (const std::size_t piece : {1, 7, 1'000'000}) {
      Side a{TlsSession(*tls, "127.0.0.1"), piece}, b{TlsSession(*tls, ""), piece};
      a.shake({});
      drive(a, b);
      ASSERT_TRUE(a.done && b.done) << a.refused << b.refused;
      a.session.write(large);
      b.session.write("small");
      drive(a, b);
      a.take(b.session.take_output());
      EXPECT_EQ(b.read, large);
      EXPECT_EQ(a.read, "small");
    }
  }
}

TEST(TlsOfTwo, TheOneThatIsCalledHasToHaveTheNameOfItsHost) {
  for (const auto& [name, host, accepted] :
       {std::tuple{"DNS:dev1.example", "dev1.example", true},
        std::tuple{"DNS:dev1.example", "dev2.example", false},
        std::tuple{"DNS:*.example", "dev1.example", false},
        std::tuple{"IP:10.0.0.5", "10.0.0.5", true}, std::tuple{"DNS:10.0.0.5", "10.0.0.5", true},
        std::tuple{"IP:10.0.0.5", "10.0.0.6", false}}) {
    TemporaryDirectory directory;
    const auto tls = tls_for(directory, name, "tlsv1.3");
    Side a{TlsSession(*tls, host), 1'000'000}, b{TlsSession(*tls, ""), 1'000'000};
    a.shake({});
    drive(a, b);
    EXPECT_EQ(a.done, accepted) << name << " " << host << ": " << a.refused;
    EXPECT_EQ(b.done, accepted) << b.refused;
  }
}

TEST(TlsOfTwo, TheUsualMatchFunTakesAWildcardAndCiphersHaveTheirRfcNames) {
  const std::string more = R"(,
      {ciphers, ["TLS_ECDHE_ECDSA_WITH_NO_SUCH", "TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256"]},
      {customize_hostname_check, [{match_fun, public_key:pkix_verify_hostname_match_fun(https)}]})";
  for (const auto& [host, accepted] :
       {std::pair{"a.ring.example", true}, std::pair{"a.b.ring.example", false}}) {
    TemporaryDirectory directory;
    const auto tls = tls_for(directory, "DNS:*.ring.example", "tlsv1.2", more);
    Side a{TlsSession(*tls, host), 1'000'000}, b{TlsSession(*tls, ""), 1'000'000};
    a.shake({});
    drive(a, b);
    EXPECT_EQ(a.done, accepted) << host << ": " << a.refused;
  }
}

// Whoever called 4,000 times a second delayed all others by seconds.
TEST(HandshakeThread, HostsHaveTheirTurnsAndOfOneTheNewestComesFirst) {
  HandshakeThread thread;
  std::promise<void> begun, all_wait, done;
  thread.compute("a", [&] {
    begun.set_value();
    all_wait.get_future().wait();
  });
  begun.get_future().wait();
  const std::vector<std::string> all = {"a1", "a2", "a3", "b1", "c1", "c2", "c3"};
  std::string order;
  for (const std::string& one : all)
    thread.compute(one.substr(0, 1), [&] {
      order += one;
      if (order.size() == 2 * all.size()) done.set_value();
    });
  all_wait.set_value();
  done.get_future().wait();
  EXPECT_EQ(order, "b1c3a3c2a2c1a1");
}

// What nobody waited for any more was kept for as long as new ones came: 4 MB a second.
TEST(HandshakeThread, OfOneHostOnlySoManyWait) {
  const auto kept = std::make_shared<int>();
  std::promise<void> all_wait;
  HandshakeThread thread;
  thread.compute("a", [&] { all_wait.get_future().wait(); });
  for (std::size_t i = 0; i < 2 * HandshakeThread::kMostWaiting; ++i)
    thread.compute("b", [kept] {});
  EXPECT_EQ(kept.use_count(), 1 + static_cast<long>(HandshakeThread::kMostWaiting));
  all_wait.set_value();
}

TEST(TlsOfTwo, WhoSpeaksNoTlsIsToldNothing) {
  TemporaryDirectory directory;
  const auto tls = tls_for(directory, "DNS:a", "tlsv1.3");
  Side called{TlsSession(*tls, ""), 1'000'000};
  called.shake({});
  called.take(Bytes("\0\x15N", 3));
  EXPECT_EQ(called.refused, "it does not speak TLS, this node does");
  EXPECT_EQ(called.session.take_output(), "");
}

}  // namespace
}  // namespace supervisorring
