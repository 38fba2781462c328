// The rows beside a saved state. They are declared here because both storage/ and worker/ use them.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

namespace supervisorring::store {

// Milliseconds since 1970.
enum class DueTime : std::int64_t { never = 0 };

// A row that is written atomically with a state, at a cost that does not depend on the other rows.
// Users of the store tell their kinds of rows apart by a prefix of the name.
struct SideRow {
  std::string name;
  DueTime due = DueTime::never;
  std::string bytes;

  std::size_t size() const { return name.size() + sizeof(due) + bytes.size(); }
  bool operator==(const SideRow&) const = default;
};

// The rows are erased first, and then put in their order.
struct SideRowEdits {
  std::vector<std::string> erase;
  std::vector<SideRow> put;

  bool empty() const { return erase.empty() && put.empty(); }
};

}  // namespace supervisorring::store
