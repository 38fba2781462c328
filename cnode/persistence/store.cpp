#include "persistence/store.h"

#include "supervisorring/external_format.h"

namespace supervisorring {

Result<Term> decode_state(BytesView bytes) {
  const Result<Term> state = decode_whole(bytes);
  return state ? state : Error{"its saved state cannot be read: " + state.error()};
}

}  // namespace supervisorring
