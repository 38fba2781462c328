// SavedStates: what a handoff has to know of the checkpoints of one supervisor's children.
#pragma once

#include <cstdint>
#include <vector>

#include "supervisorring/term.h"

namespace supervisorring {

// How the instance on this member relates to what the store has of its child.
enum class Standing : std::uint8_t {
  unsaved,   // the store has no state, or cannot tell
  latest,    // the instance has written or read all that there is
  stale,     // another instance has saved a state that descends from this one's
  diverged,  // under `keep_all`, both have saved
};

// It changes with every checkpoint that the instance on this member writes.
enum class Revision : std::uint64_t {};

// The functions as they stand here describe a supervisor without checkpoints.
class SavedStates {
 public:
  virtual ~SavedStates() = default;

  // Tells whether the child has saved a state, or has claimed the right to.
  virtual bool has(const Term& /*id*/) const { return false; }
  virtual bool has_state(const Term& /*id*/) const { return false; }
  virtual Standing standing(const Term& /*id*/) const { return Standing::unsaved; }
  // Tells whether the store has several concurrent states, of which no one includes the others.
  virtual bool has_branches(const Term& /*id*/) const { return false; }
  // Tells whether one of those states has had more saves than that of the instance here.
  virtual bool has_longer_branch(const Term& /*id*/) const { return false; }
  // Tells whether another instance has learnt a higher epoch than the one here.
  virtual bool is_outranked(const Term& /*id*/) const { return false; }
  virtual Revision revision(const Term& /*id*/) const { return {}; }
  // Names the saved states that the instance here includes, for its successor.
  virtual Term lineage(const Term& /*id*/) const { return {}; }
  // Tells whether the store decides which member holds a child. Of two instances it has then fenced
  // one, so they are never merged.
  virtual bool arbitrates() const { return false; }
  // False: such a store has yet to confirm that this member holds the child.
  virtual bool is_claimed(const Term& /*id*/) const { return true; }
  // Returns what the target of a commit needs to take this member's claim.
  virtual Term offer_claim(const Term& /*id*/) { return {}; }
  // Returns the children that run here, and for which other members have written.
  virtual std::vector<Term> take_contested() { return {}; }
  // The diverged state that a shadow would restore counts as merged from now on.
  virtual void settle(const Term& /*id*/) {}
};

inline SavedStates& no_saved_states() {
  static SavedStates none;
  return none;
}

}  // namespace supervisorring
