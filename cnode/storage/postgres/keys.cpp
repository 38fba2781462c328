#include "storage/postgres/keys.h"

#include <charconv>

#include "otp/term/canonical.h"
#include "supervisorring/external_format.h"

namespace supervisorring::postgres {

RowKey row_key(const Term& name) {
  return {store::sha256_of(external_form(with_sorted_maps(name)))};
}

store::Key record_key(const Term& name, const Term& part) {
  return {row_key(name).digest, external_form(part)};
}

std::optional<RowKey> notified_key(std::string_view payload) {
  if (payload.size() != 2 * store::kSha256Bytes) return std::nullopt;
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
