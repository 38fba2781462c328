// The C++ worker of bench_cnode.erl and bench_workers.erl. For the row `cnode`, bench_by_hand.cpp
// and bench_engine.erl do the same work.
#include <supervisorring/actor.h>

#include <sys/resource.h>

#include <cstdint>
#include <stdexcept>
#include <string>
#include <vector>

#include "compute.h"

using namespace supervisorring;

struct Item {
  std::int64_t id = 0;
  std::string name;
  double price = 0;
};
SR_MAP(Item, id, name, price);

struct Count {
  std::int64_t value = 0;
};
SR_STATE(Count, 1, value);

struct Engine : Actor<Engine, Count> {
  std::int64_t add(std::int64_t more) { return state.value += more; }
  std::int64_t compute(std::int64_t microseconds) const { return compute_for(microseconds); }
  Binary echo(Binary bytes) const { return bytes; }
  void crash() { throw std::runtime_error("as asked"); }
  bool update() { return ++state.value > 0; }

  // A core dump would be measured too.
  int segfault() const {
    const rlimit no_core{};
    setrlimit(RLIMIT_CORE, &no_core);
    // NOLINTNEXTLINE(clang-analyzer-core.NullDereference): it is to fault
    return *static_cast<volatile int*>(nullptr);
  }

  std::vector<double> scale(std::vector<double> all) const {
    for (double& each : all) each *= 2;
    return all;
  }

  std::vector<Item> bump(std::vector<Item> all) const {
    for (Item& item : all) item.price += 1;
    return all;
  }
};
SR_HANDLERS(Engine, add, compute, echo, crash, update, segfault, scale, bump);

SUPERVISORRING_WORKERS(registry) { registry.add<Engine>("cpp_engine"); }
