#include "storage/embedded/edit_log.h"

#include <utility>

namespace supervisorring::store {

void EditLog::add(const Version& base, const Dot& dot, const SideRowEdits& edits) {
  constexpr std::size_t kBytesOfNode = 128;
  const Dot& branch = base.side_rows.branch;
  if (base.side_rows.bytes <= limits_.few_row_bytes ||
      edits.erase.size() + edits.put.size() > limits_.page_rows) {
    newer_.erase(branch);
    older_.erase(branch);
    return;
  }
  if (newer_bytes_ >= limits_.edit_log_bytes / 2) {
    older_ = std::exchange(newer_, {});
    newer_bytes_ = 0;
  }

  const auto [entry, is_new] = newer_.try_emplace(branch, Trail{base.dot});
  if (is_new) newer_bytes_ += kBytesOfNode;
  Trail& trail = entry->second;
  const auto note = [&](const std::string& name) {
    if (trail.last_edits.insert_or_assign(name, dot).second)
      newer_bytes_ += kBytesOfNode + name.size();
  };
  for (const std::string& name : edits.erase) note(name);
  for (const SideRow& row : edits.put) note(row.name);
}

std::optional<std::set<std::string>> EditLog::changed_since(const Clock& clock,
                                                            const Dot& branch) const {
  std::set<std::string> names;
  for (const Trails* const trails : {&newer_, &older_}) {
    const auto found = trails->find(branch);
    if (found == trails->end()) continue;

    for (const auto& [name, dot] : found->second.last_edits) {
      if (!clock.covers(dot)) names.insert(name);
      if (names.size() > limits_.page_rows) return std::nullopt;
    }
    if (clock.covers(found->second.since)) return names;
  }
  return std::nullopt;
}

}  // namespace supervisorring::store
