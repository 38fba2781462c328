// LooseBranches: erases the side rows that belong to no version, a page at a time.
//
// Invariant: such a branch has a marker, which is written in the transaction that makes it loose.
// So a kill leaves no rows behind.
#pragma once

#include <functional>
#include <optional>
#include <string>

#include "storage/embedded/side_table.h"

namespace supervisorring::store {

class LooseBranches {
 public:
  LooseBranches(SideTable& rows, const Limits& limits) : rows_(rows), limits_(limits) {}

  void add(const Branch& branch) { rows_.put(marker_of(branch)); }
  void remove(const Branch& branch) { rows_.erase(marker_of(branch).id); }
  // Erases it at once if it fits into this step, and otherwise adds it.
  void discard(const Branch&);
  // A branch that was in use no longer is.
  void look_again() { next_.emplace(); }

  // Call it in each step. Returns true if it has erased a page. It throws DiskError.
  bool collect(const std::function<bool(const Branch&)>& is_in_use);
  bool has_work() const { return next_ && rows_.is_written(last_page_); }

 private:
  // Returns true if no row is left.
  bool erase_some(const Branch&);

  SideTable& rows_;
  const Limits limits_;
  PageBudget budget_{limits_};                       // of this step
  std::optional<std::string> next_ = std::string();  // the first marker to look at
  Position last_page_ = Position::none;
};

}  // namespace supervisorring::store
