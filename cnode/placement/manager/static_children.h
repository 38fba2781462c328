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
  explicit StaticChildren(SharedSpecs specs);

  const SharedSpecs& specs() const { return specs_; }

  // Returns null if there is no such child.
  SharedSpec find(const Term& id) const {
    const auto found = std::ranges::lower_bound(by_id_, id, is_before, &ChildSpec::id);
    return found == by_id_.end() || (*found)->id != id ? SharedSpec() : *found;
  }
  bool contains(const Term& id) const { return static_cast<bool>(find(id)); }
  // Returns the children that only one of the two has, or whose specs differ.
  std::vector<Term> differences(const StaticChildren& other) const {
    std::vector<Term> ids;
    for (const SharedSpec& spec : specs_)
      if (const SharedSpec theirs = other.find(spec->id); !theirs || *theirs != *spec)
        ids.push_back(spec->id);
    for (const SharedSpec& spec : other.specs_)
      if (!contains(spec->id)) ids.push_back(spec->id);
    return ids;
  }

 private:
  // The usual order of terms does not tell 1 from 1.0, which are different ids.
  static bool is_before(const Term& a, const Term& b) { return compare_exact(a, b) < 0; }

  SharedSpecs specs_;
  SharedSpecs by_id_;  // A hash set would add a twentieth to the memory of a C++ child.
};

// The offer of a static child has this key in its spec.
inline constexpr const char* kStaticKey = "$static";

inline Term marked_static(const ChildSpec& spec) {
  const Term map = to_map(spec);
  std::vector<Term::Pair> pairs(map.pairs().begin(), map.pairs().end());
  pairs.emplace_back(atom("start"), spec.start);  // to_map() omits a temporary child's arguments.
  pairs.emplace_back(atom(kStaticKey), Term::boolean(true));
  return Term::map(std::move(pairs));
}

inline bool is_marked_static(const Term& spec) {
  return spec.is_map() && spec.find(kStaticKey) != nullptr;
}

}  // namespace supervisorring
