// Vclock: the newest event that is known of each actor.
//
// As a term it is [{Actor, Event}], in any order. A dot is the name of one event, {Actor, Event}:
// an element of a payload stands beside the dots that put it there. So a clock that covers a dot
// which is not there any more says that it was removed.
#pragma once

#include <cstdint>
#include <vector>

#include "supervisorring/term.h"

namespace supervisorring {

// A small integer on every BEAM.
inline constexpr std::int64_t kMaxEvent = (std::int64_t{1} << 59) - 1;

class Vclock {
 public:
  struct Entry {
    Term actor;
    std::int64_t event;
  };

  Vclock() = default;
  // REQUIRES (throws BadTerm otherwise): [{Actor, Event}], with events from 1 to kMaxEvent.
  explicit Vclock(const Term& list);

  std::int64_t event_of(const Term& actor) const;  // 0: none is known
  bool covers(const Term& dot) const;              // {Actor, Event}
  bool covers(const Vclock& other) const;
  void add(const Term& actor, std::int64_t event);
  void join(const Vclock& other);
  Vclock common(const Vclock& other) const;  // what both know
  const std::vector<Entry>& entries() const { return entries_; }
  Term to_term() const;  // in the order of the actors

 private:
  std::vector<Entry> entries_;  // the same
};

// ---- dots of one element: a list of them, as a Vclock has it -----------------------------------

// Without those that `seen` covers.
Term unseen(const Term& dots, const Vclock& seen);
// What two copies make of them: those of both, and those that the other one has not seen. []: gone.
Term merge_dots(const Term& of_a, const Vclock& clock_a, const Term& of_b, const Vclock& clock_b);

}  // namespace supervisorring
