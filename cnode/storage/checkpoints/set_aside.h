// SetAside: a database file that this member has replaced with an empty one, since it was corrupt.
#pragma once

#include <string>

#include "storage/embedded/peers.h"

namespace supervisorring {

struct SetAside {
  std::string path;  // It is empty if there is no such file.
  store::LostWrites writes;

  // Returns the beginning of the remedy while no member can give this one the data.
  std::string note() const {
    if (path.empty()) return {};
    return "the newest writes may be only in " + path +
           " (to go on without them, move it away and restart the node), since ";
  }
};

}  // namespace supervisorring
