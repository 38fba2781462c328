#include "store/versions.h"

#include <algorithm>
#include <tuple>

namespace supervisorring {

namespace {

// Older members expect the epoch in the upper half of a number, and read epochs below 2^31 only.
constexpr int kBitsOfWrites = 32;
constexpr std::int64_t kHighestEpochInNumber = std::int64_t{1} << 30;
constexpr std::int64_t kMaxSavedNumber = INT64_MAX - (std::int64_t{1} << 32);

bool includes(const Basis& basis, const replica::Version& version) {
  return std::ranges::count(basis, version.dot) > 0;
}

template <class Rank>
const replica::Version* best(const replica::Versions& versions, Rank rank) {
  const auto found = std::ranges::max_element(versions, {}, rank);
  return found == versions.end() ? nullptr : &*found;
}

auto by_epoch(const replica::Version& version) {
  const Saved saved = read_saved(version);
  return std::tuple(saved.epoch, saved.number, version.dot);
}

}  // namespace

Saved read_saved(const replica::Version& version) {
  const Term& value = version.value;
  if (!value.is_tuple(3)) return {};
  const std::int64_t epoch = value[0].as_int64().value_or(0);
  const std::int64_t number = value[1].as_int64().value_or(0);
  if (epoch <= 0 || epoch / kEpochsInView >= kMaxViewNumber || number > kMaxSavedNumber) return {};
  const bool has_state = value[2].is_tuple(1) || value[2].is_tuple(2);
  return {Epoch{epoch}, number, has_state ? value[2] : Term()};
}

Term to_term(const Saved& saved) {
  return tuple(to_term(saved.epoch), integer(saved.number), saved.state);
}

Epoch highest_epoch(const replica::Versions& versions) {
  const replica::Version* const highest = best(versions, by_epoch);
  return highest ? read_saved(*highest).epoch : Epoch::none;
}

std::int64_t next_number(const replica::Versions& versions, Epoch epoch) {
  std::int64_t number = std::min(static_cast<std::int64_t>(epoch), kHighestEpochInNumber)
                        << kBitsOfWrites;
  for (const replica::Version& version : versions)
    number = std::max(number, read_saved(version).number);
  return number + 1;
}

const replica::Version* to_restore(const replica::Versions& versions, const Basis& basis,
                                   Consistency consistency) {
  if (consistency == Consistency::fenced) return best(versions, by_epoch);
  return best(versions, [&](const replica::Version& version) {
    const Saved saved = read_saved(version);
    const bool own = consistency == Consistency::branching && includes(basis, version);
    return std::tuple(!saved.state.is_nil(), own, saved.number, version.dot);
  });
}

const replica::Version* diverged_from(const replica::Versions& versions, const Basis& basis) {
  const auto found = std::ranges::find_if(versions, [&](const replica::Version& version) {
    return !includes(basis, version) && !read_saved(version).state.is_nil();
  });
  return found == versions.end() ? nullptr : &*found;
}

Basis basis_of_new(const replica::Versions& versions, const Basis& before,
                   Consistency consistency) {
  const replica::Version* const restored = to_restore(versions, before, consistency);
  Basis basis;
  // A claim copies the state and its number, so equal versions are one state.
  for (const replica::Version& version : versions) {
    const Saved saved = read_saved(version);
    const bool same = saved.state.is_nil() || &version == restored ||
                      (saved.number == read_saved(*restored).number &&
                       saved.state == read_saved(*restored).state);
    if (same || consistency != Consistency::branching) basis.push_back(version.dot);
  }
  return basis;
}

Standing standing_of(const replica::Versions& versions, const Basis& basis,
                     Consistency consistency) {
  const auto has_state = [](const auto& version) { return !read_saved(version).state.is_nil(); };
  const Standing current =
      std::ranges::any_of(versions, has_state) ? Standing::latest : Standing::unsaved;
  if (versions.empty()) return current;
  if (consistency != Consistency::branching)
    return includes(basis, *best(versions, by_epoch)) ? current : Standing::stale;
  if (!diverged_from(versions, basis)) return current;
  const auto is_own = [&](const auto& each) { return includes(basis, each) && has_state(each); };
  return std::ranges::any_of(versions, is_own) ? Standing::diverged : Standing::stale;
}

}  // namespace supervisorring
