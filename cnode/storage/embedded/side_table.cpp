#include "storage/embedded/side_table.h"

#include <algorithm>
#include <iterator>
#include <utility>

namespace supervisorring::store {

namespace {

std::size_t memory_of(const StoredSideRow& row) {
  constexpr std::size_t kOfContainers = 320;
  return kOfContainers + row.sealed.size();
}

}  // namespace

void SideTable::visit(const SideRowId& from, const SideRowId& end, RowRange::Side side,
                      const Disk::Visit<StoredSideRow>& take) {
  const auto merge = [&](auto newer, auto stop, auto precedes, auto read_disk) {
    bool goes_on = true;
    const auto take_newer_before = [&](const SideRowId* id) {
      for (; goes_on && newer != stop && (!id || precedes(newer->first, *id)); ++newer)
        if (!newer->second.row.sealed.empty()) goes_on = take(StoredSideRow(newer->second.row));
    };
    read_disk([&](StoredSideRow&& row) {
      if (row.id < from || row.id >= end) return false;
      take_newer_before(&row.id);
      if (goes_on && (newer == stop || newer->first != row.id)) goes_on = take(std::move(row));
      return goes_on;
    });
    take_newer_before(nullptr);
  };

  if (end <= from) return;
  const auto first = unwritten_.lower_bound(from), past = unwritten_.lower_bound(end);
  if (side == RowRange::Side::first)
    merge(first, past, std::less(), [&](auto each) { disk_.side_rows_from(from, each); });
  else
    merge(std::make_reverse_iterator(past), std::make_reverse_iterator(first), std::greater(),
          [&](auto each) { disk_.side_rows_before(end, each); });
}

SideTable::Slice SideTable::read(const Branch& branch, const RowRange& range,
                                 std::size_t max_bytes) {
  const SideRowId end =
      range.end.empty() ? SideRowId{branch.key, branch.name + '\0', {}} : branch.id_of(range.end);
  Slice slice;
  std::size_t bytes = 0;
  visit(branch.id_of(range.from), end, range.side, [&](StoredSideRow&& row) {
    bytes += row.id.name.size() + row.sealed.size();
    if (slice.rows.size() + 1 >= range.count || bytes >= max_bytes) slice.next = row.id.name + '\0';
    slice.rows.push_back(std::move(row));
    return !slice.next;
  });

  if (range.side == RowRange::Side::last) std::ranges::reverse(slice.rows);
  return slice;
}

SideTable::Slice SideTable::read_page(const Branch& branch, const RowsWanted& wanted) {
  const std::size_t growth = std::clamp<std::size_t>(wanted.growth, 1, limits_.max_snapshot_growth);
  return read(branch, {wanted.from, wanted.end, RowRange::Side::first, growth * limits_.page_rows},
              growth * limits_.page_bytes);
}

std::optional<StoredSideRow> SideTable::find(const SideRowId& id) {
  const auto newer = unwritten_.find(id);
  if (newer == unwritten_.end()) return disk_.side_row(id);
  return newer->second.row.sealed.empty() ? std::nullopt : std::optional(newer->second.row);
}

std::vector<Branch> SideTable::branches_of(const Key& stored) {
  const SideRowId end{{stored.name, stored.part + '\0'}, {}, {}};
  std::vector<Branch> branches;
  for (std::size_t looked = 0; looked == branches.size(); ++looked) {
    const std::string last = branches.empty() ? "" : branches.back().name;
    visit({stored, last + '\0', {}}, end, RowRange::Side::first, [&](const StoredSideRow& row) {
      branches.push_back({stored, row.id.branch});
      return false;
    });
  }
  return branches;
}

Position SideTable::advance() {
  is_changed_ = true;
  return header_.history.add({}, limits_.segment_length);
}

void SideTable::put(StoredSideRow row) {
  const auto [entry, is_new] = unwritten_.try_emplace(row.id);
  backlog_ += memory_of(row) - (is_new ? 0 : memory_of(entry->second.row));
  entry->second = {std::move(row), header_.history.last()};
  header_.has_had_side_rows = true;
}

std::vector<StoredSideRow> SideTable::take_transaction() {
  is_changed_ = false;
  std::vector<StoredSideRow> rows;
  rows.reserve(unwritten_.size());
  for (const auto& [id, each] : unwritten_) rows.push_back(each.row);
  return rows;
}

void SideTable::written(Position up_to) {
  written_ = up_to;
  std::erase_if(unwritten_, [&](const auto& each) {
    if (each.second.position > up_to) return false;
    backlog_ -= memory_of(each.second.row);
    return true;
  });
}

}  // namespace supervisorring::store
