// The part of Replica that keeps large values on disk (large_values.h).
#include <algorithm>

#include "replica/replica.h"

namespace supervisorring {

Result<Term> Replica::value_of(const replica::Version& version) const {
  if (large_ == nullptr || large_->size_behind(version.value) == 0) return version.value;
  return large_->read(replica::row_key_of(version.dot));
}

// Returns what is to stand in the map.
Term Replica::put_aside(const Term& key, const replica::Dot& dot, const Term& value) {
  const std::optional<Term> stub = large_ != nullptr ? large_->stub_of(value) : std::nullopt;
  if (!stub) return value;
  if (!has_version(key, dot)) {
    large_rows_.push_back({replica::row_key_of(dot), value, large_->size_behind(*stub)});
    if (filling_) maybe_unused_.emplace_back(key, dot);
  }
  return *stub;
}

bool Replica::has_version(const Term& key, const replica::Dot& dot) const {
  return std::ranges::count(map_.find(key), dot, &replica::Version::dot) > 0;
}

void Replica::count_version(const Term& key, const replica::Version& version, bool is_added) {
  const std::size_t size = large_ != nullptr ? large_->size_behind(version.value) : 0;
  if (size == 0) return;
  large_bytes_ = is_added ? large_bytes_ + size : large_bytes_ - size;
  if (!is_added) maybe_unused_.emplace_back(key, version.dot);
}

// A fill may still bring a stub for any of them.
void Replica::remove_unused_values() {
  if (filling_) return;
  for (const auto& [key, dot] : std::exchange(maybe_unused_, {}))
    if (!has_version(key, dot)) large_rows_.push_back({replica::row_key_of(dot), std::nullopt});
}

// A fill that was interrupted has left rows that no entry names.
void Replica::remove_orphans(std::vector<replica::Dot> stored) {
  if (stored.empty()) return;
  std::vector<replica::Dot> used, orphans;
  for (const auto& [key, versions] : entries())
    for (const replica::Version& version : versions) used.push_back(version.dot);
  std::ranges::sort(used);
  std::ranges::sort(stored);
  std::ranges::set_difference(stored, used, std::back_inserter(orphans));
  for (const replica::Dot& dot : orphans)
    large_rows_.push_back({replica::row_key_of(dot), std::nullopt});
}

std::optional<Error> Replica::bring_back(replica::Versions& versions, const Peer& peer) const {
  for (replica::Version& version : versions) {
    if (!left_behind(peer) && peer.fill->wanted.covers(version.dot)) continue;
    Result<Term> value = value_of(version);
    if (!value) return Error{value.error()};
    version.value.swap(value.value());
  }
  return std::nullopt;
}

void Replica::set_congested(bool congested) {
  if (std::exchange(congested_, congested) == congested || congested) return;
  for (const auto& [member, peer] : peers_) say_got(member, peer);
  if (filling_ && std::exchange(filling_->paused, false))
    send(filling_->from, replica::More{fill_number_});
}

}  // namespace supervisorring
