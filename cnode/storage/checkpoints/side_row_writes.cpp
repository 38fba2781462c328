#include "storage/checkpoints/side_row_writes.h"

#include <algorithm>
#include <iterator>
#include <string>
#include <utility>
#include <vector>

#include "storage/interface/keys.h"
#include "storage/interface/spliced_state.h"

namespace supervisorring {

namespace {

// A power cut must take neither a message that has left, nor the receipt of one that was erased.
// docs/internals/formats.md has the names of their rows.
bool is_message_or_receipt(const store::SideRow& row) {
  return row.name.starts_with('m') || row.name.starts_with('i');
}

// The cache has no values of a record whose versions are large together.
std::vector<std::string> splice_rows_of(store::Replica& replica, const store::Record& record,
                                        const store::Version& version) {
  if (!version.side_rows.exist() || !version.value || version.value->size > spliced::kMaxHeadBytes)
    return {};
  if (version.value->bytes) return spliced::row_names_of(*version.value);
  const store::Record loaded = replica.load(record, store::Loads::eager_rows);
  const store::Version* const found = loaded.find(version.dot);
  return found ? spliced::row_names_of(*found->value) : std::vector<std::string>();
}

// Lets the write begin a new branch with the other side rows of its base, so that no replica needs
// the names of the lazy ones. Returns false if the base is damaged.
bool drop_lazy_rows(store::Replica& replica, const store::Record& record, store::Write& write) {
  const store::Record loaded = replica.load(record, store::Loads::eager_rows);
  const store::Version* const base = loaded.find(*std::exchange(write.base, std::nullopt));
  if (!base || base->damaged) return false;

  Commit whole;
  if (base->side_rows.all) whole.edits.put = *base->side_rows.all;
  whole.append({.state = {}, .edits = std::move(write.edits)});
  write.edits = {.put = std::move(whole.edits.put)};
  return true;
}

}  // namespace

bool has_lazy_rows(store::Replica& replica, const store::Record& record) {
  const store::RowRange first{store::kLazyRows, store::kLazyRowsEnd, {}, 1};
  return std::ranges::any_of(record.versions, [&](const store::Version& version) {
    const auto rows = replica.side_rows(record.key, version, first);
    return !rows || !rows->empty();
  });
}

StoreResult plan_side_rows(store::Replica& replica, const store::Record& record,
                           const store::Version* base, const Commit& commit, store::Write& write) {
  write.edits = commit.edits;
  if (base) write.base = base->dot;

  if (const auto predecessor = spliced::predecessor_of(commit.state)) {
    if (!base || !base->value || base->value->checksum != *predecessor)
      return StoreError::needs_whole;
  } else if (base) {
    std::ranges::move(splice_rows_of(replica, record, *base),
                      std::back_inserter(write.edits.erase));
  }
  if (commit.erases_lazy_rows && base && !drop_lazy_rows(replica, record, write))
    return StoreResult::permanent(describe_key(record.key) + " is damaged");

  write.needs_sync = std::ranges::any_of(write.edits.put, is_message_or_receipt);
  return StoreResult::ok();
}

}  // namespace supervisorring
