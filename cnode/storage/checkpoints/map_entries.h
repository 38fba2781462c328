// Checkpoints as version 1 of states.db stores them: entries of a replicated map
// (storage/spec_map/), whose values are {Epoch, Number, {State} | [] | {Bytes, Hash}}. The last is
// the stub of a large state that is stored apart.
#pragma once

#include "storage/embedded/record.h"
#include "storage/spec_map/message.h"

namespace supervisorring::compat {

inline store::Dot from_map(const replica::Dot& dot) {
  return {store::Writer{dot.life}, dot.number};
}

// A stub gives a damaged version.
store::Version from_map(const replica::Version&);
// Returns nullopt if the key is not that of a checkpoint.
std::optional<store::Record> from_map(const replica::Entry&);

bool is_stub(const Term& value);
bool matches_stub(const Term& stub, const Term& value);

}  // namespace supervisorring::compat
