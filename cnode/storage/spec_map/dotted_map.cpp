#include "storage/spec_map/dotted_map.h"

#include <algorithm>

#include "storage/spec_map/limits.h"
#include "supervisorring/external_format.h"

namespace supervisorring::replica {

std::size_t external_size(const Term& term) {
  static thread_local Bytes bytes;  // its memory is used again
  bytes.clear();
  encode_body(term, AtomEncoding::minor_version_2, bytes);
  const std::size_t size = bytes.size();
  if (size > kMaxEntryBytes) bytes = Bytes();
  return size;
}

// ---- looking -----------------------------------------------------------------------------------

const DottedMap::Life& DottedMap::life(std::int64_t life) const {
  static const Life unknown;
  const auto found = lives_.find(life);
  return found == lives_.end() ? unknown : found->second;
}

bool DottedMap::covers(const Dot& dot) const { return dot.number <= life(dot.life).number; }

// Lives that the other has only marked are forgotten here when that round is over here.
static bool is_forgotten(const Known& known, const Rounds& theirs, const Rounds& mine) {
  return known.over && theirs.marked <= mine.forgotten;
}

bool DottedMap::lacks(const Standing& other) const {
  return std::ranges::any_of(other.clock, [&](const auto& item) {
    const auto& [life, known] = item;
    return !covers({life, known.number}) && !is_forgotten(known, other.rounds, rounds_);
  });
}

Standing DottedMap::standing(std::int64_t life) const {
  Standing standing{life, rounds_, {}};
  for (const auto& [other, known] : lives_)
    standing.clock.emplace_hint(standing.clock.end(), other, Known{known.number, known.over});
  return standing;
}

std::int64_t DottedMap::hash() const {
  std::uint64_t hash = 0xcbf2'9ce4'8422'2325;
  const auto add = [&](std::int64_t number) {  // FNV-1a, of 64 bits at a time
    hash = (hash ^ static_cast<std::uint64_t>(number)) * 0x100'0000'01b3;
    hash ^= hash >> 32;
  };
  for (const std::int64_t round : {rounds_.cluster, rounds_.marked, rounds_.forgotten}) add(round);
  for (const auto& [life, known] : lives_)
    add(life), add(known.over ? -known.number : known.number);
  return static_cast<std::int64_t>(hash & kMaxNumber);
}

// ---- changing ----------------------------------------------------------------------------------

void DottedMap::set(const Term& key, const Versions& versions) {
  for (const Version& old : find(key)) --lives_[old.dot.life].entries;
  load(key, versions);
  key_changed_(key);
}

void DottedMap::know(const Dot& dot) {
  Life& life = lives_[dot.life];
  if (dot.number > life.number) life.number = dot.number, life.over = false;
  life_changed_(dot.life);
}

void DottedMap::apply(const Change& change) {
  Versions versions = find(change.key);
  std::erase_if(versions, [&](const Version& version) {
    return std::ranges::find(change.kills, version.dot) != change.kills.end();
  });
  if (change.value) versions.push_back({change.dot, *change.value});
  std::ranges::sort(versions, {}, &Version::dot);
  set(change.key, versions);
  know(change.dot);
}

Versions DottedMap::merged(const Versions& mine, const Versions& theirs,
                           const Standing& other) const {
  Versions result;
  for (const Version& version : mine)
    if (std::ranges::find(theirs, version.dot, &Version::dot) != theirs.end() ||
        !other.covers(version.dot))
      result.push_back(version);
  for (const Version& version : theirs)
    if (!covers(version.dot)) result.push_back(version);
  std::ranges::sort(result, {}, &Version::dot);
  if (result.size() > kMaxVersions) result.resize(kMaxVersions);  // no member of ours gets there
  return result;
}

void DottedMap::merge(const Entries& theirs, const Standing& other, std::span<const Term> keys) {
  for (const Term& key : keys) {
    const Versions mine = find(key), result = merged(mine, theirs.find(key), other);
    if (result != mine) set(key, result);
  }
  for (const auto& [life, known] : other.clock)
    if (!covers({life, known.number}) && !is_forgotten(known, other.rounds, rounds_))
      know({life, known.number});
}

void DottedMap::replace(const Entries& theirs, const Standing& other, std::span<const Term> keys) {
  for (const Term& key : keys)
    if (const Versions versions = theirs.find(key); find(key) != versions) set(key, versions);
  for (const auto& [life, known] : lives_) life_changed_(life);
  std::erase_if(lives_, [&](const auto& life) { return !other.clock.contains(life.first); });
  for (const auto& [life, known] : other.clock) {
    Life& mine = lives_[life];
    mine = {known.number, 0, mine.entries, known.over};
    life_changed_(life);
  }
  rounds_ = other.rounds;
}

void DottedMap::saved(const Dot& dot) {
  if (const auto life = lives_.find(dot.life); life != lives_.end())
    life->second.saved = dot.number;
}

// ---- forgetting lives --------------------------------------------------------------------------

void DottedMap::follow(const Standing& other) {
  const Rounds& theirs = other.rounds;
  if (theirs.marked > rounds_.marked ||
      (theirs.marked == rounds_.marked && theirs.cluster < rounds_.cluster)) {
    std::vector<Dot> over;
    for (const auto& [life, known] : other.clock)
      if (known.over) over.push_back({life, known.number});
    mark(over, {theirs.cluster, theirs.marked, rounds_.forgotten});
  }
  if (theirs.forgotten == rounds_.marked && rounds_.forgotten < rounds_.marked) forget_marked();
}

void DottedMap::mark(const std::vector<Dot>& lives, const Rounds& rounds) {
  for (const Dot& last : lives) {
    const auto life = lives_.find(last.life);
    if (life == lives_.end() || life->second.number != last.number || life->second.entries > 0)
      continue;  // it went on where nobody was asked
    life->second.over = true;
    life_changed_(last.life);
  }
  rounds_ = rounds;
}

void DottedMap::forget_marked() {
  for (const auto& [life, known] : lives_)
    if (known.over) life_changed_(life);
  std::erase_if(lives_, [](const auto& life) { return life.second.over; });
  rounds_.forgotten = rounds_.marked;
}

// ---- from disk ---------------------------------------------------------------------------------

void DottedMap::load(const Term& key, const Versions& versions) {
  for (const Version& version : versions) ++lives_[version.dot.life].entries;
  entries_.set(key, versions);
}

void DottedMap::load(std::int64_t life, const Known& known) {
  Life& mine = lives_[life];
  mine = {known.number, known.number, mine.entries, known.over};
}

}  // namespace supervisorring::replica
