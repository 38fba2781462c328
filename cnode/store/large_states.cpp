#include "store/large_states.h"

#include <algorithm>
#include <cstring>

#include "replica/limits.h"
#include "supervisorring/external_format.h"

namespace supervisorring {
namespace {

// FNV-1a over words. Stubs are stored, so this must not change.
std::int64_t hash_of_state(BytesView bytes) {
  std::uint64_t hash = 0xcbf2'9ce4'8422'2325;
  for (std::size_t at = 0; at < bytes.size(); at += sizeof(hash)) {
    std::uint64_t word = 0;
    std::memcpy(&word, bytes.data() + at, std::min(sizeof(word), bytes.size() - at));
    hash = (hash ^ word) * 0x100'0000'01b3;
    hash ^= hash >> 32;
  }
  return static_cast<std::int64_t>(hash & replica::kMaxNumber);
}

}  // namespace

std::optional<Term> stub_of_saved(const Term& value) {
  if (!value.is_tuple(3) || !value[2].is_tuple(1)) return std::nullopt;
  const Term& state = value[2][0];
  const Bytes encoded = state.is_binary() ? Bytes() : external_form(state);
  const BytesView bytes = state.is_binary() ? state.bytes() : BytesView(encoded);
  if (bytes.size() <= kMaxStateInMemory) return std::nullopt;
  return tuple(value[0], value[1],
               tuple(Term::unsigned_integer(bytes.size()), integer(hash_of_state(bytes))));
}

std::size_t size_behind_stub(const Term& value) {
  if (!value.is_tuple(3) || !value[2].is_tuple(2)) return 0;
  return static_cast<std::size_t>(std::max<std::int64_t>(0, value[2][0].as_int64().value_or(0)));
}

}  // namespace supervisorring
