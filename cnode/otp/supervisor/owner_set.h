// OwnerSet: which members may own a supervisor's children; `members` in the flag map of its init/1.
//
//   all       every up member, as in the original; the default
//   native    standalone C nodes
//   beam      BEAMs that are members by a program of ours beside them
//   [Node]    these, by name
//
// Which set counts, and who of it may own children: eligible.h.
#pragma once

#include <optional>
#include <vector>

#include "supervisorring/term.h"

namespace supervisorring {

// Names in one set: it is announced in every hello
inline constexpr std::size_t kMaxListedOwners = 1'000;

enum class MemberKind : std::uint8_t {
  unknown,  // it has not said yet
  native,   // a standalone C node
  beam,     // a BEAM with a program of ours
  foreign,  // no member of ours: in no set but all, and those that name it
};

struct OwnerSet {
  enum class Kind : std::uint8_t { all, native, beam, listed };
  Kind kind = Kind::all;
  std::vector<Term> nodes = {};  // of `listed`: ascending, each once

  bool is_all() const { return kind == Kind::all; }
  bool operator==(const OwnerSet&) const = default;
};

// nullopt: neither all, native or beam nor a list of 1 to kMaxListedOwners node names.
std::optional<OwnerSet> read_owner_set(const Term& members);
Term to_term(const OwnerSet& set);

}  // namespace supervisorring
