#include "program/net/tls_options.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <optional>
#include <set>

#include "otp/util/file_descriptor.h"
#include "program/files/typed_values.h"
#include "supervisorring/external_format.h"

namespace supervisorring {
namespace {

// They change nothing about who is let in, and nothing that the other side would notice.
constexpr std::array<std::string_view, 13> kIgnored = {"secure_renegotiate",
                                                       "client_renegotiation",
                                                       "renegotiate_at",
                                                       "key_update_at",
                                                       "reuse_sessions",
                                                       "reuse_session",
                                                       "session_tickets",
                                                       "hibernate_after",
                                                       "honor_cipher_order",
                                                       "honor_ecc_order",
                                                       "log_level",
                                                       "ktls",
                                                       "dhfile"};

// Errors show the values of these options only.
constexpr std::array<std::string_view, 11> kNoSecrets = {"certfile",
                                                         "keyfile",
                                                         "cacertfile",
                                                         "verify",
                                                         "fail_if_no_peer_cert",
                                                         "versions",
                                                         "ciphers",
                                                         "depth",
                                                         "server_name_indication",
                                                         "crl_check",
                                                         "verify_fun"};
constexpr std::size_t kMaxOptionsFile = 1 << 20;
constexpr std::string_view kHttpsMatchFun = "$https_match_fun";

using Refusal = std::optional<std::string>;  // what was expected

Refusal read_text(const Term& value, std::string& text) {
  auto read = value.is_atom() ? std::nullopt : value.as_text();
  if (!read || read->empty()) return "a string";
  text = std::move(*read);
  return std::nullopt;
}

Refusal read_choice(const Term& value, const char* yes, const char* no, bool& chosen) {
  chosen = value.is_atom(yes);
  if (chosen || value.is_atom(no)) return std::nullopt;
  return std::string(yes) + " or " + no;
}

Refusal read_versions(const Term& value, TlsSideOptions& side) {
  side.tls12 = side.tls13 = false;
  if (value.is_list())
    for (const Term& version : value.elements()) {
      if (version.is_atom("tlsv1.2")) side.tls12 = true;
      else if (version.is_atom("tlsv1.3")) side.tls13 = true;
      else return "a list of 'tlsv1.2' and 'tlsv1.3'";
    }
  if (!side.tls12 && !side.tls13) return "a list of 'tlsv1.2' and 'tlsv1.3'";
  return std::nullopt;
}

// "A:B" or ["A", "B"]
Refusal read_ciphers(const Term& value, std::string& ciphers) {
  if (!read_text(value, ciphers)) return std::nullopt;
  for (const Term& one : value.is_list() ? value.elements() : std::span<const Term>()) {
    std::string name;
    if (read_text(one, name)) return "names of ciphers";
    ciphers += (ciphers.empty() ? "" : ":") + name;
  }
  if (ciphers.empty()) return "names of ciphers";
  return std::nullopt;
}

Refusal read_depth(const Term& value, int& depth) {
  const auto number = value.as_int64();
  if (!number || *number < 0 || *number > 100) return "a number from 0 to 100";
  depth = static_cast<int>(*number);
  return std::nullopt;
}

Refusal read_certificate(std::string_view name, const Term& value, TlsCertificate& certificate) {
  if (name == "certfile") return read_text(value, certificate.certfile);
  if (name == "keyfile") return read_text(value, certificate.keyfile);
  if (name != "password") return "certfile, keyfile and password only";
  if (value.is_nil() || value == Term::binary("")) return std::nullopt;
  return read_text(value, certificate.password);
}

Refusal read_certs_keys(const Term& value, std::vector<TlsCertificate>& certificates) {
  constexpr const char* kExpected = "a list of maps with certfile, keyfile and password";
  if (!value.is_proper_list()) return kExpected;
  for (const Term& map : value.elements()) {
    if (!map.is_map() || !map.find("certfile")) return kExpected;
    TlsCertificate& certificate = certificates.emplace_back();
    for (const auto& [key, each] : map.pairs())
      if (!key.is_atom() || read_certificate(key.atom_name(), each, certificate)) return kExpected;
  }
  return std::nullopt;
}

Refusal read_hostname_check(const Term& value, bool& wildcards) {
  wildcards = value == list({tuple(atom("match_fun"), atom(kHttpsMatchFun))});
  if (wildcards || value.is_nil()) return std::nullopt;
  return "[{match_fun, public_key:pkix_verify_hostname_match_fun(https)}]";
}

std::string shown_option(const Term& option) {
  const Term name = option.is_tuple() && option.size() > 0 ? option[0] : option;
  if (!name.is_atom()) return "another term";
  if (option.is_tuple(2) && std::ranges::count(kNoSecrets, name.atom_name()) > 0)
    return to_text(option, 100);
  return option.is_atom() ? to_text(name, 100) : "{" + to_text(name, 100) + ",...}";
}

Refusal read_option(std::string_view name, const Term& value, TlsSideOptions& side) {
  bool chosen = false;
  if (name == "certs_keys") return read_certs_keys(value, side.certificates);
  if (name == "customize_hostname_check") return read_hostname_check(value, side.wildcards);
  if (name == "cacertfile") return read_text(value, side.cacertfile);
  if (name == "verify") return read_choice(value, "verify_peer", "verify_none", side.verify);
  if (name == "fail_if_no_peer_cert")
    return read_choice(value, "true", "false", side.fail_if_no_peer_cert);
  if (name == "versions") return read_versions(value, side);
  if (name == "ciphers") return read_ciphers(value, side.ciphers);
  if (name == "depth") return read_depth(value, side.depth);
  if (name == "server_name_indication") {
    side.check_host = !value.is_atom("disable");
    return side.check_host ? Refusal("disable, or nothing") : std::nullopt;
  }
  if (name == "crl_check") {
    const auto wrong = read_choice(value, "true", "false", chosen);
    return wrong || chosen ? Refusal("false, since a C node knows no revoked certificates")
                           : std::nullopt;
  }
  if (std::ranges::find(kIgnored, name) != kIgnored.end()) return std::nullopt;
  return "another option: a C node does not know it";
}

Result<TlsSideOptions> read_side(const Term& options, bool server) {
  const std::string which = server ? "server" : "client";
  TlsSideOptions side;
  side.verify = !server;  // as OTP does it from 26 on
  if (!options.is_list()) return Error{which + ": expected a list of options"};
  TlsCertificate single;
  std::set<std::string_view> given;
  for (const Term& option : options.elements()) {
    if (!option.is_tuple(2) || !option[0].is_atom())
      return Error{which + ": expected {Option, Value}, got " + shown_option(option)};
    const std::string_view name = option[0].atom_name();
    const bool of_single = name == "certfile" || name == "keyfile" || name == "password";
    if (const auto wanted = of_single ? read_certificate(name, option[1], single)
                                      : read_option(name, option[1], side))
      return Error{which + ": " + shown_option(option) + ": expected " + *wanted};
    given.insert(name);
  }
  if (side.certificates.empty() && !single.certfile.empty()) side.certificates = {single};
  for (TlsCertificate& certificate : side.certificates)
    if (certificate.keyfile.empty()) certificate.keyfile = certificate.certfile;
  if (server && side.certificates.empty()) return Error{"server: expected a certfile"};
  if (server) {
    // With either option alone, OTP lets no peer in that has no certificate.
    if (!given.contains("fail_if_no_peer_cert")) side.fail_if_no_peer_cert = side.verify;
    if (!given.contains("verify")) side.verify = side.fail_if_no_peer_cert;
    if (side.fail_if_no_peer_cert && !side.verify)
      return Error{"server: {fail_if_no_peer_cert,true}: expected {verify, verify_peer} with it"};
  }
  if (side.verify && side.cacertfile.empty())
    return Error{which + ": expected a cacertfile, by which certificates are verified, or " +
                 "{verify, verify_none}"};
  return side;
}

// A BEAM evaluates the file. This is the one call that such files usually have.
std::string without_match_fun_calls(std::string text) {
  constexpr std::string_view kFunction = "public_key:pkix_verify_hostname_match_fun";
  for (std::size_t at = 0; (at = text.find(kFunction, at)) != std::string::npos; ++at) {
    const std::size_t begin = at + kFunction.size(), end = text.find(')', begin);
    if (end == std::string::npos) break;
    std::string arguments = text.substr(begin, end - begin);
    std::erase_if(arguments, [](unsigned char c) { return c <= ' '; });
    if (arguments == "(https") text.replace(at, end + 1 - at, to_text(atom(kHttpsMatchFun)));
  }
  return text;
}

}  // namespace

Result<TlsOptions> parse_tls_options(std::string_view text) {
  const auto term = parse_term(without_match_fun_calls(std::string(text)));
  if (!term)
    return Error{term.error() + "; expected one Erlang term, in UTF-8 without a byte order mark"};
  const Term* server = nullptr;
  const Term* client = nullptr;
  for (const Term& side : term->is_list() ? term->elements() : std::span<const Term>()) {
    if (side.is_tagged("server", 2)) server = &side[1];
    else if (side.is_tagged("client", 2)) client = &side[1];
    else return Error{"expected {server, Options} or {client, Options}, got " + shown_option(side)};
  }
  if (server == nullptr || client == nullptr)
    return Error{"expected [{server, Options}, {client, Options}]"};
  auto accepts = read_side(*server, true);
  if (!accepts) return Error{accepts.error()};
  auto connects = read_side(*client, false);
  if (!connects) return Error{connects.error()};
  return TlsOptions{std::move(*accepts), std::move(*connects)};
}

Result<TlsOptions> read_tls_options(const std::string& path) {
  const FileDescriptor file(::open(typed_path(path).c_str(), O_RDONLY | O_CLOEXEC));
  if (!file) return system_error(path);
  std::string text;
  std::array<char, 4096> buffer{};
  while (const ssize_t size = ::read(file.get(), buffer.data(), buffer.size())) {
    if (size < 0) return system_error(path);
    text.append(buffer.data(), static_cast<std::size_t>(size));
    if (text.size() > kMaxOptionsFile) return Error{path + ": expected at most 1 MiB of options"};
  }
  auto options = parse_tls_options(text);
  if (!options) return Error{path + ": " + options.error()};
  return options;
}

}  // namespace supervisorring
