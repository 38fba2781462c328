// LargeValues: how a replica keeps large values on its disk instead of in its memory.
//
// A stub stands in the map for such a value, and the value is a row of its own, under its dot.
//
// Invariants:
//   - The row is stored no later than the entry that has the stub, and removed no earlier.
//   - A stub is sent only to a member whose clock covers its dot, and which therefore ignores it.
#pragma once

#include <optional>

#include "replica/message.h"

namespace supervisorring::replica {

class LargeValues {
 public:
  virtual ~LargeValues() = default;

  // Returns nullopt for a value that stays in memory. Equal values have equal stubs.
  virtual std::optional<Term> stub_of(const Term& value) const = 0;
  // Returns the size of the value that the stub stands for, or 0 if it is no stub.
  virtual std::size_t size_behind(const Term& stub) const = 0;
  // Returns the value of a row that has been given to the disk, written or not.
  virtual Result<Term> read(const Term& row_key) const = 0;
};

inline Term row_key_of(const Dot& dot) { return tuple(integer(dot.life), integer(dot.number)); }

}  // namespace supervisorring::replica
