// The functions of durable.h that take terms, for a server that is a plain GenServer.
#pragma once

#include <chrono>
#include <optional>

#include "supervisorring/term.h"

namespace supervisorring::durable {

// With `every` and one of the others, the latter is the first time.
struct When {
  std::optional<std::chrono::milliseconds> after = {};
  std::optional<std::chrono::system_clock::time_point> at = {};
  std::optional<std::chrono::milliseconds> every = {};
};
inline When after(std::chrono::milliseconds delay) { return {.after = delay}; }
inline When at(std::chrono::system_clock::time_point time) { return {.at = time}; }
inline When every(std::chrono::milliseconds period) { return {.every = period}; }

// The message goes to handle_cast of that server.
void tell(const Term& supervisor, const Term& id, const Term& message);
// The message comes to handle_info. It replaces a timer of that name.
void schedule(const Term& name, const When&, const Term& message);
void cancel(const Term& name);

}  // namespace supervisorring::durable
