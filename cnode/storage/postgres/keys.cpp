#include "storage/postgres/keys.h"

// Its replacement looks the algorithm up at every call.
#define OPENSSL_SUPPRESS_DEPRECATED
#include <openssl/sha.h>

#include <charconv>

#include "otp/term/canonical.h"
#include "supervisorring/external_format.h"

namespace supervisorring::postgres {

RowKey row_key(const Term& name) {
  const Bytes encoded = external_form(with_sorted_maps(name));
  RowKey key{Bytes(SHA256_DIGEST_LENGTH, '\0')};
  SHA256_CTX context;
  SHA256_Init(&context);
  SHA256_Update(&context, encoded.data(), encoded.size());
  SHA256_Final(reinterpret_cast<unsigned char*>(key.digest.data()), &context);
  return key;
}

store::Key record_key(const Term& name, const Term& part) {
  return {row_key(name).digest, external_form(part)};
}

std::optional<RowKey> notified_key(std::string_view payload) {
  if (payload.size() != 2 * SHA256_DIGEST_LENGTH) return std::nullopt;
  RowKey key;
  for (; !payload.empty(); payload.remove_prefix(2)) {
    unsigned char byte = 0;
    const char* const end = payload.data() + 2;
    if (std::from_chars(payload.data(), end, byte, 16).ptr != end) return std::nullopt;
    key.digest.push_back(static_cast<char>(byte));
  }
  return key;
}

}  // namespace supervisorring::postgres
