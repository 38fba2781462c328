// Where a request for a child has to go, as ChildRoutes::route() says.
#pragma once

#include <cstdint>

#include "supervisorring/term.h"

namespace supervisorring {

// What the request is for.
enum class Need : std::uint8_t {
  process,       // its pid, for a caller that goes through the gate
  name,          // its pid, for a caller that does not
  exec,          // to run a function beside it
  start,         // start_child
  start_placed,  // start_child with a `node`, and OTP's: the caller places a new child
  start_here,    // start_child from an owner that has no class for the child
  end,           // terminate_child
  entry,         // restart_child, delete_child and get_childspec
};

struct Route {
  enum class Kind : std::uint8_t {
    here,
    there,
    wait,  // until the child manager has had another input
  } kind;
  Term node = {};
};

}  // namespace supervisorring
