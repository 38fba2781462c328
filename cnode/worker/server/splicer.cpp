#include "worker/server/splicer.h"

#include <utility>

#include "otp/util/delta.h"

namespace supervisorring {
namespace {

// A state that keeps changing wholly is compared only now and then.
constexpr std::uint32_t kSplicerPatience = 4, kSplicerRetriesEvery = 16;

}  // namespace

Splicer::Write Splicer::save(const Term& record, const Term& edits) {
  const std::size_t size = record.bytes().size();
  const Term before = std::exchange(record_, size < kLeastBytes ? Term() : record);
  const Term head = std::exchange(head_, {});
  const std::uint32_t misses = std::exchange(misses_, 0);
  if (before.is_nil() || record_.is_nil()) return {record, edits, size};
  const bool compares = misses < kSplicerPatience || misses % kSplicerRetriesEvery == 0;
  const auto change = compares ? delta::between(before.bytes(), record.bytes()) : std::nullopt;
  if (!change) {
    misses_ = misses + 1;
    return {record, edits, size};
  }
  if (head.is_nil()) return {tuple(atom("base"), record), edits, size};
  return {tuple(atom("splice"), head, binary(*change)), edits, size};
}

std::optional<Splicer::Write> Splicer::written(const StoreResult& result, const Write& sent) {
  if (record_.is_nil()) return std::nullopt;
  if (result.is(StoreError::needs_whole))
    return Write{tuple(atom("base"), record_), sent.edits, sent.size};
  if (result.to_term().is_tagged("ok", 2)) head_ = result.value();
  return std::nullopt;
}

}  // namespace supervisorring
