// Checkpoints as the releases 38723a3 and 6ea0628 send and store them: entries of a replicated map
// (replica/), whose values are {Epoch, Number, {State} | [] | {Bytes, Hash}}. The last is the stub
// of a large state that is stored apart.
#pragma once

#include "replica/message.h"
#include "store/embedded/record.h"

namespace supervisorring::compat {

inline store::Dot from_map(const replica::Dot& dot) {
  return {store::Writer{dot.life}, dot.number};
}
inline replica::Dot to_map(const store::Dot& dot) {
  return {static_cast<std::int64_t>(dot.writer), dot.sequence};
}

// A stub gives a damaged version.
store::Version from_map(const replica::Version&);
// These return nullopt if the key is not that of a checkpoint.
std::optional<store::Record> from_map(const replica::Entry&);
std::optional<store::Change> from_map(const replica::Change&);

// A state that is not loaded gives a stub.
replica::Version to_map(const store::Version&);
replica::Change to_map(const store::Change&);

bool is_stub(const Term& value);
bool matches_stub(const Term& stub, const Term& value);

}  // namespace supervisorring::compat
