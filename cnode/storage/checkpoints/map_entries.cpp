#include "storage/checkpoints/map_entries.h"

#include <cstring>

#include "cluster/views/view.h"
#include "storage/interface/keys.h"
#include "storage/spec_map/limits.h"
#include "supervisorring/external_format.h"

namespace supervisorring::compat {

namespace {

constexpr std::int64_t kMaxSavedNumber = INT64_MAX - (std::int64_t{1} << 32);

// FNV-1a over words.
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

bool is_stub(const Term& value) { return value.is_tuple(3) && value[2].is_tuple(2); }

bool matches_stub(const Term& stub, const Term& value) {
  if (!value.is_tuple(3) || !value[2].is_tuple(1) || value[0] != stub[0] || value[1] != stub[1])
    return false;
  const Term& state = value[2][0];
  const Bytes encoded = state.is_binary() ? Bytes() : external_form(state);
  return stub[2][1] == integer(hash_of_state(state.is_binary() ? state.bytes() : encoded));
}

store::Version from_map(const replica::Version& old) {
  store::Version version{.dot = from_map(old.dot), .value = store::Value{}, .damaged = true};
  if (!old.value.is_tuple(3)) return version;
  const std::int64_t epoch = old.value[0].as_int64().value_or(0);
  const std::int64_t number = old.value[1].as_int64().value_or(0);
  if (epoch <= 0 || epoch / kEpochsInView >= kMaxViewNumber || number > kMaxSavedNumber)
    return version;
  version.epoch = Epoch{epoch};
  version.number = number;
  const Term& state = old.value[2];
  version.damaged = !state.is_nil() && !state.is_tuple(1);
  if (state.is_nil()) version.value.reset();
  else if (state.is_tuple(1)) version.value = store::Value::of(external_form(state[0]));
  return version;
}

std::optional<store::Record> from_map(const replica::Entry& entry) {
  auto key = stored_key(entry.first);
  if (!key) return std::nullopt;
  store::Record record{*std::move(key)};
  for (const replica::Version& version : entry.second)
    record.seen.raise(record.versions.emplace_back(from_map(version)).dot);
  return record;
}

}  // namespace supervisorring::compat
