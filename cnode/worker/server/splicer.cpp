#include "worker/server/splicer.h"

#include <utility>

#include "otp/util/delta.h"

namespace supervisorring {
namespace {

// A state that keeps changing wholly is compared only now and then.
constexpr std::uint32_t kSplicerPatience = 4, kSplicerRetriesEvery = 16;

}  // namespace

// The first two saves after an activation send the whole record: the first has nothing to compare
// with, and the second has no head yet.
ServerWrite::Record Splicer::save(const Term& record) {
  const std::size_t size = record.bytes().size();
  const Term before = std::exchange(record_, size < kLeastBytes ? Term() : record);
  const Term head = std::exchange(head_, {});
  const std::uint32_t misses = std::exchange(misses_, 0);
  if (before.is_nil() || record_.is_nil()) return ServerWrite::Whole{record};
  const bool compares = misses < kSplicerPatience || misses % kSplicerRetriesEvery == 0;
  const auto change = compares ? delta::between(before.bytes(), record.bytes()) : std::nullopt;
  if (!change) {
    misses_ = misses + 1;
    return ServerWrite::Whole{record};
  }
  if (head.is_nil()) return ServerWrite::Base{record};
  return ServerWrite::Splice{head, binary(*change)};
}

std::optional<ServerWrite::Base> Splicer::written(const StoreResult& result) {
  if (record_.is_nil()) return std::nullopt;
  if (result.is(StoreError::needs_whole)) return ServerWrite::Base{record_};
  if (result.to_term().is_tagged("ok", 2)) head_ = result.value();
  return std::nullopt;
}

}  // namespace supervisorring
