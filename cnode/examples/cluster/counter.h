#pragma once

#include <supervisorring/actor.h>

struct Count {
  std::int64_t value = 0;
};
SR_STATE(Count, 1, value);

struct Counter : supervisorring::Actor<Counter, Count> {
  std::int64_t add(std::int64_t amount) { return state.value += amount; }
  std::int64_t get() const { return state.value; }
};
SR_HANDLERS(Counter, add, get);
