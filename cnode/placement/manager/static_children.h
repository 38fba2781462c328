// StaticChildren: the children that a supervisor's definition lists, in their order.
//
// Every start asks whether its child is one of them, so they are also indexed by id.
#pragma once

#include <algorithm>
#include <utility>

#include "otp/supervisor/child_spec.h"

namespace supervisorring {

class StaticChildren {
 public:
  StaticChildren() = default;
  explicit StaticChildren(SharedSpecs specs) : specs_(std::move(specs)), by_id_(specs_) {
    std::ranges::sort(by_id_, is_before, &ChildSpec::id);
  }

  const SharedSpecs& specs() const { return specs_; }

  // Returns null if there is no such child.
  SharedSpec find(const Term& id) const {
    const auto found = std::ranges::lower_bound(by_id_, id, is_before, &ChildSpec::id);
    return found == by_id_.end() || (*found)->id != id ? SharedSpec() : *found;
  }
  bool contains(const Term& id) const { return static_cast<bool>(find(id)); }

 private:
  // The usual order of terms does not tell 1 from 1.0, which are different ids.
  static bool is_before(const Term& a, const Term& b) { return compare_exact(a, b) < 0; }

  SharedSpecs specs_;
  SharedSpecs by_id_;  // A hash set would add a twentieth to the memory of a C++ child.
};

}  // namespace supervisorring
