// History: which part of a table another replica needs, given its clock.
//
// Each record stands at the position of its last change. The history divides the positions into
// segments, and knows the changes in each. Segments are longer the older they are.
//
// Invariant: the horizon covers every change that has left no trace in its record. So a replica
// that covers the horizon learns of all deletions from tombstones. Any other has to compare keys.
#pragma once

#include "storage/embedded/record.h"

namespace supervisorring::store {

struct History {
  struct Segment {
    Position last = Position::none;
    Clock changes;
  };
  std::vector<Segment> segments;
  Segment open;
  Clock horizon;
  Clock next_horizon;

  // Returns the position of a record that has just changed.
  Position add(const Clock& seen, std::int64_t segment_length);
  void close_segment();
  // Returns an upper bound of the changes in the record at that position.
  Clock up_to(Position) const;
  Position last() const { return open.last; }
  // Returns a position up to which a replica with `theirs` has all that `own` covers, or nullopt if
  // it is behind the horizon.
  std::optional<Position> known_to(const Clock& theirs, const Clock& own) const;
  // Moves the horizon to the clock of the previous call.
  void age(const Clock& own);
  void raise_horizon(const Clock&);
};

}  // namespace supervisorring::store
