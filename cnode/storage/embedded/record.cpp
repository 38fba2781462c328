#include "storage/embedded/record.h"

namespace supervisorring::store {

void SideRows::add(const SideRow& row) {
  bytes += row.size();
  digest += static_cast<std::uint64_t>(checksum_of(row));
}

void SideRows::remove(const SideRow& row) {
  bytes -= row.size();
  digest -= static_cast<std::uint64_t>(checksum_of(row));
}

bool SideRows::match(const std::vector<SideRow>& rows) const {
  SideRows found;
  for (const SideRow& row : rows) found.add(row);
  return equals(found);
}

const Version* Record::find(const Dot& dot) const {
  const auto found = std::ranges::find(versions, dot, &Version::dot);
  return found == versions.end() ? nullptr : &*found;
}

bool Record::is_damaged() const { return lost || std::ranges::any_of(versions, &Version::damaged); }

std::size_t Record::value_bytes() const {
  std::size_t bytes = 0;
  for (const Version& version : versions)
    bytes += (version.value ? version.value->size : 0) + version.side_rows.bytes;
  return bytes;
}

std::size_t Record::loaded_bytes() const {
  std::size_t bytes = key.name.size() + key.part.size() + sizeof(Dot) * seen.dots().size();
  for (const Version& version : versions)
    bytes += 64 + (version.value && version.value->bytes ? version.value->size : 0) +
             (version.side_rows.all ? version.side_rows.bytes : 0);
  return bytes;
}

void Record::spend(PageBudget& budget) const {
  budget.spend(loaded_bytes(), 0);
  for (const Version& version : versions) {
    const SideRows& rows = version.side_rows;
    if (rows.all) budget.spend(0, rows.all->size());
    if (!rows.apart) continue;
    if (!rows.apart->patch) return budget.spend(SIZE_MAX, SIZE_MAX);

    budget.spend(0, rows.apart->patch->erase.size());
    for (const SideRow& row : rows.apart->patch->put) budget.spend(row.size(), 1);
  }
}

std::size_t Change::size() const {
  std::size_t bytes = 128 + key.name.size() + key.part.size();
  if (version && version->value) bytes += version->value->size;
  for (const SideRow& row : edits.put) bytes += row.size();
  for (const std::string& name : edits.erase) bytes += name.size();
  return bytes;
}

void normalize(Record& record) {
  std::erase_if(record.versions, [&](const Version& each) { return each.epoch < record.floor; });
  std::ranges::sort(record.versions, {}, &Version::dot);
}

bool merge(Record& mine, const HasSeen& by_me, const Record& theirs, const Clock& their_clock) {
  const auto was_replaced = [&](const Version& own) {
    return !theirs.find(own.dot) && (their_clock.covers(own.dot) || theirs.seen.covers(own.dot));
  };
  const auto is_news = [&](const Dot& dot) { return !by_me(dot) && !mine.seen.covers(dot); };
  bool changed = std::erase_if(mine.versions, was_replaced) > 0 ||
                 std::ranges::any_of(theirs.seen.dots(), is_news);
  for (const Version& version : theirs.versions) {
    const auto own = std::ranges::find(mine.versions, version.dot, &Version::dot);
    if (own == mine.versions.end() && is_news(version.dot)) {
      mine.versions.push_back(version);
      mine.versions.back().damaged = !version.is_loaded();
      changed = true;
    } else if (own != mine.versions.end() && own->damaged && version.is_loaded()) {
      *own = version;
      changed = true;
    }
  }
  if (!changed) return false;
  mine.seen.raise(theirs.seen);
  mine.floor = std::max(mine.floor, theirs.floor);
  normalize(mine);
  return true;
}

}  // namespace supervisorring::store
