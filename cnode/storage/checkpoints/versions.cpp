#include "storage/checkpoints/versions.h"

#include <algorithm>
#include <tuple>

namespace supervisorring {

namespace {

// Stored numbers have the epoch in their upper half, up to this limit.
constexpr int kBitsOfWrites = 32;
constexpr std::int64_t kHighestEpochInNumber = std::int64_t{1} << 30;

bool includes(const Basis& basis, const store::Version& version) {
  return std::ranges::contains(basis, version.dot);
}

template <class Rank>
const store::Version* best(const store::Versions& versions, Rank rank) {
  const auto found = std::ranges::max_element(versions, {}, rank);
  return found == versions.end() ? nullptr : &*found;
}

auto by_epoch(const store::Version& version) {
  return std::tuple(version.epoch, version.number, version.dot);
}

std::int64_t in_number(Epoch epoch) {
  return std::min(static_cast<std::int64_t>(epoch), kHighestEpochInNumber) << kBitsOfWrites;
}

// Other writes have their epoch in their number, and claims have an epoch of their own.
bool is_written_under_keep_all(const store::Version& version) {
  return version.epoch != epoch_of_claims(view_of(version.epoch)) &&
         version.number < in_number(version.epoch);
}

// Histories that have diverged before the ring took up `quorum` were all acknowledged, and their
// epochs fence nothing. So the longer one goes on, as it would have under `keep_all`.
const store::Version* latest(const store::Versions& versions) {
  if (versions.size() < 2 || !std::ranges::all_of(versions, is_written_under_keep_all))
    return best(versions, by_epoch);
  return best(versions, [](const store::Version& version) {
    return std::tuple(version.value.has_value(), version.number, version.dot);
  });
}

}  // namespace

bool has_state(const store::Record& record) {
  return record.lost || diverged_from(record.versions, {}) != nullptr;
}

Epoch highest_epoch(const store::Versions& versions) {
  const store::Version* const highest = best(versions, by_epoch);
  return highest ? highest->epoch : Epoch::none;
}

std::int64_t next_number(const store::Versions& versions, Epoch epoch) {
  std::int64_t number = in_number(epoch);
  for (const store::Version& version : versions) number = std::max(number, version.number);
  return number + 1;
}

// The number 1 is left to an import, which a concurrent first write has to outrank.
std::int64_t next_in_history(const store::Versions& versions) {
  return std::max<std::int64_t>(next_number(versions, Epoch::none), 2);
}

const store::Version* to_restore(const store::Versions& versions, const Basis& basis,
                                 Consistency consistency) {
  if (consistency == Consistency::fenced) return latest(versions);
  return best(versions, [&](const store::Version& version) {
    const bool own = consistency == Consistency::branching && includes(basis, version);
    return std::tuple(version.value.has_value(), own, version.number, version.dot);
  });
}

const store::Version* to_continue(const store::Versions& versions, const Basis& basis,
                                  Consistency consistency) {
  if (consistency == Consistency::branching)
    for (const store::Dot& dot : basis) {
      const auto own = std::ranges::find(versions, dot, &store::Version::dot);
      if (own != versions.end() && own->value) return &*own;
    }
  const store::Version* const version = to_restore(versions, basis, consistency);
  return version && includes(basis, *version) ? version : nullptr;
}

const store::Version* diverged_from(const store::Versions& versions, const Basis& basis) {
  const auto found = std::ranges::find_if(versions, [&](const store::Version& version) {
    return !includes(basis, version) && version.value.has_value();
  });
  return found == versions.end() ? nullptr : &*found;
}

Basis basis_of_new(const store::Versions& versions, const Basis& before, Consistency consistency) {
  const store::Version* const restored = to_restore(versions, before, consistency);
  Basis basis;
  // A claim copies the state and its number, so equal versions are one state.
  for (const store::Version& version : versions) {
    const bool same = !version.value || &version == restored ||
                      (version.number == restored->number && version.value == restored->value);
    if (same || consistency != Consistency::branching) basis.push_back(version.dot);
  }
  return basis;
}

Standing standing_of(const store::Versions& versions, const Basis& basis, Consistency consistency) {
  const auto has_value = [](const auto& version) { return version.value.has_value(); };
  const Standing current =
      std::ranges::any_of(versions, has_value) ? Standing::latest : Standing::unsaved;
  if (versions.empty()) return current;
  if (consistency != Consistency::branching) {
    const store::Version* const counts =
        consistency == Consistency::fenced ? latest(versions) : best(versions, by_epoch);
    return includes(basis, *counts) ? current : Standing::stale;
  }
  if (!diverged_from(versions, basis)) return current;
  const auto is_own = [&](const auto& each) { return includes(basis, each) && has_value(each); };
  return std::ranges::any_of(versions, is_own) ? Standing::diverged : Standing::stale;
}

// Under `keep_all` only an import raises the floor, and writes a version in that epoch.
Standing standing_in(const store::Record& record, const Basis& basis, Consistency consistency) {
  const auto is_unseen_removal = [&](const store::Version& version) {
    return !version.value && version.epoch == record.floor && !includes(basis, version);
  };
  if (consistency == Consistency::branching && record.floor != Epoch::none &&
      std::ranges::any_of(record.versions, is_unseen_removal))
    return Standing::stale;
  return standing_of(record.versions, basis, consistency);
}

}  // namespace supervisorring
