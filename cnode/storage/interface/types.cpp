#include "storage/interface/types.h"

// The replacement of SHA256_Init looks the algorithm up at every call.
#define OPENSSL_SUPPRESS_DEPRECATED
#include <openssl/sha.h>

#define XXH_INLINE_ALL
#include <xxhash.h>

namespace supervisorring::store {

Checksum checksum_of(std::string_view bytes, Checksum seed) {
  return Checksum{
      XXH3_64bits_withSeed(bytes.data(), bytes.size(), static_cast<XXH64_hash_t>(seed))};
}

Checksum checksum_of(const Key& key) { return checksum_of(key.part, checksum_of(key.name)); }

Checksum checksum_of(const SideRow& row) {
  return checksum_of(row.bytes,
                     checksum_of(row.name, Checksum{static_cast<std::uint64_t>(row.due)}));
}

std::string sha256_of(std::string_view bytes) {
  std::string digest(kSha256Bytes, '\0');
  SHA256_CTX context;
  SHA256_Init(&context);
  SHA256_Update(&context, bytes.data(), bytes.size());
  SHA256_Final(reinterpret_cast<unsigned char*>(digest.data()), &context);
  return digest;
}

Value Value::of(std::string bytes) {
  Value value{bytes.size(), checksum_of(bytes)};
  value.bytes = std::make_shared<const std::string>(std::move(bytes));
  return value;
}

std::optional<std::string> check_size(const Value& value) {
  if (value.size <= kMaxValueBytes) return std::nullopt;
  return "the state has " + std::to_string(value.size) + " bytes, and the limit is 1 MiB";
}

}  // namespace supervisorring::store
