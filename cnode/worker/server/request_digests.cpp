#include "worker/server/request_digests.h"

#include <cstdint>
#include <cstring>

#include "otp/term/answer.h"
#include "supervisorring/external_format.h"

namespace supervisorring::server {
namespace {

constexpr const char* kDigestsEntry = "$digests";
constexpr std::size_t kHashBytes = 4, kDigestBytes = 2 * kHashBytes;
// Each write for a key repeats them.
constexpr std::size_t kMaxDigests = 64;

// MurmurHash64A with the seed of libstdc++. Saved digests have the values of its std::hash, and
// libc++ gives others.
std::uint64_t murmur_hash(BytesView bytes) {
  constexpr std::uint64_t kSeed = 0xC70F6907, kFactor = 0xC6A4A7935BD1E995;
  const auto fold = [](std::uint64_t word) { return word ^ (word >> 47); };

  std::uint64_t hash = kSeed ^ (bytes.size() * kFactor);
  for (std::uint64_t word = 0; bytes.size() >= sizeof word; bytes.remove_prefix(sizeof word)) {
    std::memcpy(&word, bytes.data(), sizeof word);
    hash = (hash ^ (fold(word * kFactor) * kFactor)) * kFactor;
  }

  if (!bytes.empty()) {
    std::uint64_t rest = 0;
    std::memcpy(&rest, bytes.data(), bytes.size());
    hash = (hash ^ rest) * kFactor;
  }
  return fold(fold(hash) * kFactor);
}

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
    const std::uint64_t hash = murmur_hash(external_form(part));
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
