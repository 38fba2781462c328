#include "worker/child/child_runner.h"

#include <string>

#include "otp/term/extent.h"
#include "supervisorring/external_format.h"

namespace supervisorring {

std::optional<child_action::StateTooLarge> check_state_size(PauseStep step, const Term& state,
                                                            std::size_t limit) {
  // A state whose binaries alone are too large need not be encoded.
  std::size_t size = measure(state).binary_bytes;
  if (size <= limit && !state.is_binary()) size = external_form(tuple(state)).size();
  if (size <= limit) return std::nullopt;
  return child_action::StateTooLarge{step, "save_state() gives " + std::to_string(size) +
                                               " bytes, the limit is " + std::to_string(limit)};
}

}  // namespace supervisorring
