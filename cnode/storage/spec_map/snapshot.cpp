#include "storage/spec_map/snapshot.h"

#include <algorithm>

namespace supervisorring::replica {

void Snapshot::take(const Term& key, const Versions& versions, const DottedMap& own) {
  const Term value = to_term(versions);
  bytes_ += external_size(key) + external_size(value);
  for (const Version& version : versions)
    highest_[version.dot.life] = std::max(highest_[version.dot.life], version.dot.number);

  const bool is_first = !versions.empty() && !entries_.contains(key);
  entries_.set(key, versions);

  const Versions mine = own.find(key);
  if (is_first && mine.empty()) added_.push_back({key, versions, {tuple(key), value}});
  else if (!is_first || mine != versions) open_.insert(key);
}

Snapshot::Difference Snapshot::finish(const DottedMap& own) {
  for (std::size_t i = 0; i < own.entries().size(); ++i)
    if (const Term key = own.entries().key_at(i); !entries_.contains(key)) open_.insert(key);

  const auto was_removed_here = [&](const Version& version) { return own.covers(version.dot); };
  for (const Added& each : added_)
    if (std::ranges::any_of(each.versions, was_removed_here)) open_.insert(each.key);

  std::erase_if(added_, [this](const Added& each) { return open_.contains(each.key); });
  return {std::move(added_), {open_.begin(), open_.end()}};
}

std::optional<Term> Snapshot::uncovered_key(const Standing& standing) const {
  const auto is_covered = [&](const auto& last) {
    return standing.covers({last.first, last.second});
  };
  if (std::ranges::all_of(highest_, is_covered)) return std::nullopt;

  // A later part may have replaced the version in question.
  for (const auto& [key, versions] : entries_.all())
    for (const Version& version : versions)
      if (!standing.covers(version.dot)) return key;
  return std::nullopt;
}

}  // namespace supervisorring::replica
