// How the embedded store reads a version whose state may be spliced
// (storage/interface/spliced_state.h).
#pragma once

#include <algorithm>
#include <memory>
#include <utility>
#include <vector>

#include "cluster/member/store_result.h"
#include "storage/embedded/record.h"
#include "storage/interface/keys.h"
#include "storage/interface/spliced_state.h"

namespace supervisorring {

// Returns a loaded version as if its state had been saved whole, or marks it as damaged.
inline store::Version whole_version(store::Version version) {
  const auto stored = version.side_rows.all;
  if (version.damaged || !version.value) return version;
  const bool has_rows = stored && std::ranges::any_of(*stored, spliced::is_own_row);
  if (!has_rows && !spliced::is_head(*version.value)) return version;
  auto rows = stored ? *stored : std::vector<store::SideRow>();
  version.damaged = !spliced::make_whole(*version.value, rows);
  if (version.damaged) return version;
  version.side_rows = {};
  for (const store::SideRow& row : rows) version.side_rows.add(row);
  if (!rows.empty())
    version.side_rows.all = std::make_shared<const std::vector<store::SideRow>>(std::move(rows));
  return version;
}

// The error for a version that only whole_version() finds damaged. All members have the same one,
// so no repair helps.
inline StoreResult damaged_splices(const store::Key& key) {
  return StoreResult::permanent(
      describe_key(key) +
      " is damaged. Use ringnode restore --overwrite FILE SUPERVISOR ID, or delete the child");
}

}  // namespace supervisorring
