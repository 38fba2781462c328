// The user's state in what the store has of a server or a checkpoint.
#pragma once

#include <cstdint>
#include <optional>

#include "supervisorring/result.h"
#include "supervisorring/term.h"

namespace supervisorring {

struct StoredState {
  Term version, state;
  std::int64_t row_bytes = 0;
};

// `content` is as in a page of StateScan::read(). Returns nullopt for a server that has deleted
// itself, or has saved only replies. erl/api/supervisorring_stored.erl does the same on a BEAM.
Result<std::optional<StoredState>> stored_state_in(const Term& content);
// Tells whether those bytes are only the record that a deleted server, or one that has never had a
// state, keeps for its replies and messages.
bool is_record_without_state(const Term& content);

}  // namespace supervisorring
