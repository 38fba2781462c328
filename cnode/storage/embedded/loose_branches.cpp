#include "storage/embedded/loose_branches.h"

#include <utility>

namespace supervisorring::store {

bool LooseBranches::erase_some(const Branch& branch) {
  if (budget_.is_spent()) return false;

  SideTable::Slice slice = rows_.read_page(branch, {});
  for (StoredSideRow& row : slice.rows) {
    budget_.spend(row.sealed.size(), 1);
    rows_.erase(std::move(row.id));
  }
  return !slice.next;
}

void LooseBranches::discard(const Branch& branch) {
  try {
    if (erase_some(branch)) return;
  } catch (const DiskError&) {  // NOLINT(bugprone-empty-catch): collect() tries again.
  }
  add(branch);
  look_again();
}

bool LooseBranches::collect(const std::function<bool(const Branch&)>& is_in_use) {
  const bool may_erase = has_work();
  const Position before = last_page_;
  while (may_erase && next_ && !budget_.is_spent()) {
    // After an error, the collection rests until look_again().
    const std::string from = *std::exchange(next_, std::nullopt);
    const SideTable::Slice marker = rows_.read(markers(), {.from = from, .count = 1});
    if (marker.rows.empty()) break;

    // The rows of a damaged marker stay, since it might name those of a version.
    const std::optional<Branch> branch = branch_marked_by(marker.rows.front());
    bool is_done = true;
    if (!branch || !is_in_use(*branch)) {
      last_page_ = rows_.advance();
      is_done = !branch || erase_some(*branch);
      if (is_done) rows_.erase(marker.rows.front().id);
    }
    next_ = is_done ? marker.next : from;
    budget_.spend(0, 1);
  }

  budget_ = PageBudget(limits_);
  return last_page_ != before;
}

}  // namespace supervisorring::store
