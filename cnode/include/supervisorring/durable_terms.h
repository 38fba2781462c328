// The functions of durable.h that take terms, for a server that is a plain GenServer.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <limits>
#include <optional>

#include "supervisorring/any_duration.h"
#include "supervisorring/term.h"

namespace supervisorring::durable {

// Runs the function in the server once the state that the running handler leaves is saved. Such
// functions run in their order and at most once, and none runs if its handler or the write fails.
// It may capture `this` to send messages. Later handlers may have run, so capture values instead of
// using the state.
void after_save(std::function<void()> effect);

// With `every` and one of the others, the latter is the first time. Each can be up to 2^48 ms, as
// in Erlang. A system_clock::time_point ends in 2262, so use sys_seconds for a later `at`.
struct When {
  std::optional<std::chrono::milliseconds> after = {};
  std::optional<std::chrono::sys_time<detail::AnyDuration>> at = {};
  std::optional<std::chrono::milliseconds> every = {};
};
inline When after(detail::AnyDuration delay) { return {.after = detail::saturated_ms(delay)}; }
inline When at(std::chrono::sys_time<detail::AnyDuration> time) { return {.at = time}; }
inline When every(detail::AnyDuration period) { return {.every = detail::saturated_ms(period)}; }

// How often a message or timer is tried whose handler crashes, before it becomes a dead letter. The
// pause begins at `backoff`, and doubles until it has reached `max_backoff`.
struct Retry {
  static constexpr std::int64_t kForever = std::numeric_limits<std::int64_t>::max();

  std::int64_t attempts = 10;
  std::chrono::milliseconds backoff{250};
  std::chrono::milliseconds max_backoff{30'000};
};

// The message goes to handle_cast of that server.
void tell(const Term& supervisor, const Term& id, const Term& message);
void tell(const Retry&, const Term& supervisor, const Term& id, const Term& message);
// The message comes to handle_info. It replaces a timer of that name.
void schedule(const Term& name, const When&, const Term& message);
void schedule(const Retry&, const Term& name, const When&, const Term& message);
void cancel(const Term& name);
// The message or timer whose handler runs comes again after the delay, and no attempt is counted.
// The handler's state is saved as usual. Throws std::logic_error in any other callback.
void postpone(detail::AnyDuration delay);

}  // namespace supervisorring::durable
