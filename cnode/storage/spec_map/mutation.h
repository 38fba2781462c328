// Rules that a test can leave out, to show that the judge of
// test/unit/storage/spec_map/lives_test.cpp sees what each is for.
//
// Only the target replica_mutants defines SUPERVISORRING_MUTANTS. Everywhere else no rule is ever
// left out, and what stands behind that is not compiled in.
#pragma once

namespace supervisorring::replica {

enum class Rule {
  none,
  new_life,       // each start of a member is a new life
  order,          // a change is taken when it is the next one of its life
  kills,          // and when what it replaces is known
  at_once,        // a fill is taken at once, with its last part
  clock_of_end,   // and its clock is that of its end
  changed_again,  // keys that change during a fill are sent again
  missed_rounds,  // who missed a round of forgetting does not merge, but starts anew
  all_members,    // a life is forgotten when all members agree, not only those at hand
  from_disk,      // they agree to what is on their disks
  two_rounds,     // a life is marked by all before anybody forgets it
};

#ifdef SUPERVISORRING_MUTANTS
extern Rule rule_left_out;
[[maybe_unused]] static bool left_out(Rule rule) { return rule_left_out == rule; }
#else
[[maybe_unused]] static constexpr bool left_out(Rule) { return false; }
#endif

}  // namespace supervisorring::replica
