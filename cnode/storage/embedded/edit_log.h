// EditLog: the names of the side rows that have changed lately, in bounded memory.
//
// It lets a source send a patch without reading a version's other rows. It is only a hint, since
// the receiver checks each patch against the version's digest.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>

#include "storage/embedded/limits.h"
#include "storage/embedded/record.h"

namespace supervisorring::store {

class EditLog {
 public:
  explicit EditLog(const Limits& limits) : limits_(limits) {}

  // The version `dot` continues the branch of `base` with these edits.
  void add(const Version& base, const Dot& dot, const SideRowEdits&);
  // Returns the rows that have changed since a version that the clock covers. It returns nullopt if
  // it does not reach back to one, or if they exceed a page.
  std::optional<std::set<std::string>> changed_since(const Clock&, const Dot& branch) const;

 private:
  struct Trail {
    Dot since;
    std::map<std::string, Dot> last_edits = {};
  };
  using Trails = std::map<Dot, Trail>;  // by their branches

  const Limits limits_;
  Trails newer_, older_;  // The older ones go when the newer ones have half of the bytes.
  std::size_t newer_bytes_ = 0;
};

}  // namespace supervisorring::store
