// Who may own the children of a supervisor: a pure function of what its members say.
//
// The owner of a child is the first eligible member at or after its key on the ring.
#pragma once

#include <optional>
#include <span>
#include <vector>

#include "otp/supervisor/owner_set.h"

namespace supervisorring {

// Of a member: so a ring of dozens is still made in milliseconds.
inline constexpr unsigned kMaxWeight = 16;

// One member, as this one knows it.
struct MemberFacts {
  Term node;
  MemberKind kind = MemberKind::unknown;
  // False: a legacy member. It gives drained members children, and all of them as many.
  bool is_ours = true;
  bool up = true;              // false: it owns nothing, but what it says counts
  bool leaving = false;        // it hands its children over
  bool drained = false;        // it said so
  unsigned weight = 1;         // it said so; up to kMaxWeight
  bool places_by_all = false;  // it runs the supervisor and gives its children to every member
  bool lacks_it = false;       // a C++ node that is not to run the supervisor
  bool lacks_code = false;     // a BEAM that has no code for some of the children
  // `members` of the supervisor; nullopt: it does not run it.
  std::optional<OwnerSet> says = {};
};

struct Eligible {
  // In the order of `facts`, each as often as its weight says, if weights count. Empty: nobody.
  std::vector<Term> members;
  OwnerSet set;                     // the one that counts
  std::vector<Term> drained;        // up, and owner of nothing
  std::vector<Term> by_all;         // because of these the set does not count
  std::vector<MemberFacts> differ;  // these say different sets; the first one's counts
};

// `facts`: in the order of names.
//
// A C++ node that is not to run the supervisor owns none of its children. A drained member owns
// nothing, unless somebody who is up would place children by it all the same, or no other member
// stays up. Nor does a BEAM that lacks the code. Weights count while all who are up know of them.
Eligible eligible(std::span<const MemberFacts> facts);

}  // namespace supervisorring
