// The text of a list of names, of nodes or supervisors, in a line of the log.
#pragma once

#include <string>
#include <vector>

#include "supervisorring/term.h"

namespace supervisorring {

// Such as "a@h, b@h", in the given order.
inline std::string names(const std::vector<Term>& nodes) {
  std::string text;
  for (const Term& node : nodes) text += (text.empty() ? "" : ", ") + to_text(node, 100);
  return text;
}

}  // namespace supervisorring
