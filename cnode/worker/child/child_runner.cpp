#include "worker/child/child_runner.h"

#include <string>

#include "supervisorring/external_format.h"

namespace supervisorring {

std::optional<child_action::StateTooLarge> check_state_size(PauseStep step, const Term& state) {
  const std::size_t size =
      state.is_binary() ? state.bytes().size() : external_form(tuple(state)).size();
  if (size <= kLargestState) return std::nullopt;
  return child_action::StateTooLarge{step, "save_state() gives " + std::to_string(size) +
                                               " bytes, the limit is " +
                                               std::to_string(kLargestState)};
}

}  // namespace supervisorring
