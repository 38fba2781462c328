#include "worker/server/request_digests.h"

#define XXH_INLINE_ALL
#include <xxhash.h>

#include <cstdint>

#include "otp/term/answer.h"
#include "supervisorring/external_format.h"

namespace supervisorring::server {
namespace {

constexpr const char* kDigestsEntry = "$digests";
constexpr std::size_t kHashBytes = 4, kDigestBytes = 2 * kHashBytes;
// Each write for a key repeats them.
constexpr std::size_t kMaxDigests = 64;

BytesView stored_digests(const RequestTable& table) {
  const Term* const result = table.find(atom(kDigestsEntry));
  if (result == nullptr || !result->is_tuple(2) || !(*result)[1].is_binary()) return {};
  return (*result)[1].bytes();
}

}  // namespace

Bytes digest_of(const Term& key, const Term& request) {
  Bytes digest;
  if (idempotency_key(key) == nullptr) return digest;
  for (const Term& part : {key, request}) {
    const Bytes bytes = external_form(part);
    const std::uint64_t hash = XXH3_64bits(bytes.data(), bytes.size());
    for (std::size_t byte = 0; byte < kHashBytes; ++byte)
      digest.push_back(static_cast<char>(hash >> (8 * byte)));
  }
  return digest;
}

void add_digest(const Bytes& digest, WallMs until, RequestTable& table) {
  if (digest.empty()) return;
  const Bytes older(stored_digests(table).substr(0, (kMaxDigests - 1) * kDigestBytes));
  table.add(atom(kDigestsEntry), until, ok_answer(binary(digest + older)));
}

bool has_other_digest(const Bytes& digest, const RequestTable& table) {
  const BytesView key = BytesView(digest).substr(0, kHashBytes);
  for (BytesView rest = stored_digests(table); rest.size() >= kDigestBytes;
       rest.remove_prefix(kDigestBytes))
    if (rest.starts_with(key)) return !rest.starts_with(digest);
  return false;
}

}  // namespace supervisorring::server
