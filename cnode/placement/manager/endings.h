// Endings: the instances that are on their way out of the local supervisor's table.
//
// Requests for such a child wait until it has left the table, and are then routed anew.
#pragma once

#include <ranges>
#include <unordered_map>
#include <unordered_set>

#include "placement/manager/known_children.h"
#include "placement/manager/open_handoffs.h"

namespace supervisorring {

class Endings {
 public:
  Endings(const KnownChildren& children, const OpenHandoffs& open, ChildEffects& effects)
      : children_(children), open_(open), effects_(effects) {}

  // ---- instances that are not the holder --------------------------------------------------------
  // Terminates the child's instance, if it has one, and removes its entry.
  void depose(const Term& id);
  // Does the same for an instance that a failed handoff has left paused, or that has died paused.
  void depose_paused(const Term& id);
  // Also removes an entry that has no instance.
  void remove_entry(const Term& id);
  void stopped(const Term& id);
  bool is_deposed(const Term& id) const { return deposed_.contains(id); }
  bool has_deposed() const { return !deposed_.empty(); }

  // ---- idle servers -----------------------------------------------------------------------------
  // Does nothing to an instance that is being handed off or deposed.
  void passivate(const Term& id, const Term& pid);
  // Returns true once, when the instance has left the table.
  bool finish_passivation(const Term& id);
  bool is_passivating(const Term& id) const { return passivating_.contains(id); }
  auto passivating() const { return std::views::keys(passivating_); }

  // The local supervisor has ended.
  void forget_all();

 private:
  void release_held_requests(const Term& id);

  const KnownChildren& children_;
  const OpenHandoffs& open_;
  ChildEffects& effects_;
  std::unordered_set<Term> deposed_;
  std::unordered_map<Term, Term> passivating_;  // pids by id. Invariant: none of them moves.
};

}  // namespace supervisorring
