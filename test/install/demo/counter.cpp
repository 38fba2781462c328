// The Counter of rollout.exs, rewritten in C++. The two have the same state and requests.
#include <supervisorring/actor.h>

using namespace supervisorring;

struct Count {
  std::int64_t value = 0;
};
SR_STATE(Count, 1, value);

struct Counter : Actor<Counter, Count> {
  std::int64_t increment() { return ++state.value; }
  std::int64_t get() const { return state.value; }
};
SR_HANDLERS(Counter, increment, get);

SUPERVISORRING_WORKERS(registry) { registry.add<Counter>("Elixir.Counter"); }
