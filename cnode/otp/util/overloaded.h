// Combines lambdas into one visitor for std::visit.
#pragma once

namespace supervisorring {

template <class... Cases>
struct Overloaded : Cases... {
  using Cases::operator()...;
};

}  // namespace supervisorring
