#include "counter.h"

SUPERVISORRING_WORKERS(registry) { registry.add<Counter>("Elixir.Counter"); }
