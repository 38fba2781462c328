#include "storage/libpq/postgres_url.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <cstdlib>
#include <filesystem>
#include <optional>

#include "otp/util/typed_text.h"
#include "storage/libpq/libpq.h"

namespace supervisorring {
namespace {

using UrlParameters = std::map<std::string, std::string>;

constexpr std::array<std::string_view, 8> kPoolParameters{
    "pool_size",    "pool_count",     "timeout", "idle_interval",
    "queue_target", "queue_interval", "prepare", "pgbouncer"};
constexpr const char* kExpectedUrl =
    "expected postgres://user:password@host:port/database?parameter=value, with special "
    "characters percent-encoded";

std::vector<std::string> separated_by(char separator, std::string_view text) {
  std::vector<std::string> parts(1);
  for (const char each : text)
    if (each == separator) parts.emplace_back();
    else parts.back() += each;
  return parts;
}

std::optional<UrlParameters> parsed_by_libpq(const Libpq& pq, const std::string& url) {
  PQconninfoOption* const options = pq.PQconninfoParse(url.c_str(), nullptr);
  if (options == nullptr) return std::nullopt;
  UrlParameters parameters;
  for (const PQconninfoOption* option = options; option->keyword != nullptr; ++option)
    if (option->val != nullptr) parameters[option->keyword] = option->val;
  pq.PQconninfoFree(options);
  return parameters;
}

std::string take_parameter(UrlParameters& parameters, const char* key) {
  const auto found = parameters.extract(key);
  return found ? found.mapped() : "";
}

std::optional<Error> take_hosts(PostgresUrl& url) {
  const std::string name = take_parameter(url.parameters, "host");
  const std::string address = take_parameter(url.parameters, "hostaddr");
  const std::string port = take_parameter(url.parameters, "port");
  // An `@` or `/` in the password shifts a part of it into a field that libpq's errors quote.
  if (port.find_first_not_of("0123456789,") != std::string::npos ||
      (name + url.parameters["dbname"]).contains('@'))
    return Error{kExpectedUrl};
  auto names = separated_by(',', name), addresses = separated_by(',', address);
  auto ports = separated_by(',', port);
  if (name.empty()) names.resize(addresses.size());
  if (address.empty()) addresses.resize(names.size());
  if (ports.size() == 1) ports.resize(names.size(), port);
  if (addresses.size() != names.size() || ports.size() != names.size())
    return Error{"host, hostaddr and port have different numbers of entries"};
  for (std::size_t i = 0; i < names.size(); ++i)
    url.hosts.push_back({names[i], addresses[i], ports[i]});
  return std::nullopt;
}

// libpq ignores this parameter for asynchronous connections. Its least value there is 2.
std::optional<Error> take_connect_timeout(PostgresUrl& url) {
  const std::string text = take_parameter(url.parameters, "connect_timeout");
  int seconds = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), seconds);
  if (!text.empty() && (error != std::errc() || *end != '\0'))
    return Error{"connect_timeout: expected a number of seconds"};
  if (seconds > 0) url.connect_timeout = std::chrono::seconds(std::max(seconds, 2));
  return std::nullopt;
}

// As in Postgrex, the server is verified. Only a mode that also requires TLS can say otherwise.
std::optional<Error> require_tls(PostgresUrl& url) {
  std::string& mode = url.parameters["sslmode"];
  if (mode == "disable") return Error{"ssl=true contradicts sslmode=disable"};
  if (std::ranges::any_of(url.hosts, [](const auto& host) { return host.name.starts_with('/'); }))
    return Error{"ssl=true cannot be honoured on a Unix socket"};
  if (const char* const inherited = std::getenv("PGSSLMODE"); mode.empty() && inherited != nullptr)
    mode = inherited;
  if (!mode.starts_with("verify") && mode != "require") mode = "verify-full";
  return std::nullopt;
}

// libpq knows `sslrootcert=system` only from version 16 on, and the OpenSSL of a static binary does
// not know where this system has its authorities.
void choose_authorities(UrlParameters& parameters) {
  const auto variable = [](const char* name) {
    const char* const value = std::getenv(name);
    return std::string(value != nullptr ? value : "");
  };
  const auto exists = [](const std::string& path) {
    std::error_code ignored;
    return std::filesystem::is_regular_file(path, ignored);
  };
  const std::string chosen =
      parameters.contains("sslrootcert") ? parameters["sslrootcert"] : variable("PGSSLROOTCERT");
  const bool is_full = parameters.contains("sslmode") && parameters["sslmode"] == "verify-full";
  const bool has_own = !chosen.empty() || exists(variable("HOME") + "/.postgresql/root.crt");
  if (chosen != "system" && (!is_full || has_own)) return;

  parameters.try_emplace("sslmode", "verify-full");
  const std::array<std::string, 5> bundles{
      variable("SSL_CERT_FILE"), "/etc/ssl/certs/ca-certificates.crt",
      "/etc/pki/tls/certs/ca-bundle.crt", "/etc/ssl/ca-bundle.pem", "/etc/ssl/cert.pem"};
  if (const auto* const found = std::ranges::find_if(bundles, exists); found != bundles.end())
    parameters["sslrootcert"] = *found;
}

struct UrlQuery {
  std::string for_libpq;
  std::vector<std::string> ignored;
  bool wants_tls = false;
};

Result<UrlQuery> translate_query(const Libpq& pq, std::string_view text) {
  UrlQuery query;
  for (std::string pair : separated_by('&', text)) {
    if (pair.empty()) continue;
    const std::string key = pair.substr(0, pair.find('='));
    if (key == "socket_dir") pair.replace(0, key.size(), "host");
    if (key == "ssl") {
      if (pair != "ssl=true" && pair != "ssl=false") return Error{"ssl: expected true or false"};
      query.wants_tls = query.wants_tls || pair == "ssl=true";
    } else if (std::ranges::contains(kPoolParameters, key)) {
      query.ignored.push_back(key);
    } else if (parsed_by_libpq(pq, "postgres://?" + pair)) {
      query.for_libpq += (query.for_libpq.empty() ? "?" : "&") + pair;
    } else if (text.contains('@') || text.find("password=") < text.find(pair)) {
      return Error{kExpectedUrl};  // The key may be a part of the password.
    } else {
      return Error{"the parameter " + key + " cannot be honoured, since libpq does not take it"};
    }
  }
  return query;
}

}  // namespace

std::string PostgresUrl::location() const {
  std::string text;
  for (const Host& host : hosts)
    text += (text.empty() ? "" : ",") + (host.name.empty() ? host.address : host.name) + ":" +
            host.port;
  return text + "/" + parameters.at("dbname");
}

bool is_postgres_url(std::string_view store) {
  store = typed_text(store);
  return store.starts_with("postgres://") || store.starts_with("postgresql://") ||
         store.starts_with("ecto://");
}

Result<PostgresUrl> parse_postgres_url(std::string_view text) {
  if (!is_postgres_url(text)) return Error{kExpectedUrl};
  const Result<Libpq> pq = load_libpq();
  if (!pq) return Error{pq.error()};
  text = typed_text(text);
  text.remove_prefix(text.find("://") + 3);
  // As in libpq, a password may contain a question mark.
  const std::size_t at = text.substr(0, text.find('/')).find('@');
  const std::size_t mark = text.find('?', at == text.npos ? 0 : at);
  const Result<UrlQuery> query =
      translate_query(*pq, mark == text.npos ? "" : text.substr(mark + 1));
  if (!query) return Error{query.error()};
  const auto parameters =
      parsed_by_libpq(*pq, "postgres://" + std::string(text.substr(0, mark)) + query->for_libpq);
  if (!parameters) return Error{kExpectedUrl};
  PostgresUrl url{.hosts = {}, .parameters = *parameters, .ignored = query->ignored};
  if (const auto error = take_hosts(url)) return *error;
  if (const auto error = take_connect_timeout(url)) return *error;
  if (const auto error = query->wants_tls ? require_tls(url) : std::nullopt) return *error;
  choose_authorities(url.parameters);
  const std::string wanted = take_parameter(url.parameters, "target_session_attrs");
  if (!wanted.empty() && wanted != "any" && wanted != "read-write" && wanted != "primary")
    return Error{"target_session_attrs cannot be honoured, since members need the primary"};
  return url;
}

}  // namespace supervisorring
