// The C++ worker of bench_cnode.erl, bench_paths.erl and bench_workers.erl. For the row `cnode`,
// bench_by_hand.cpp and bench_engine.erl do the same work.
#include <supervisorring/actor.h>

#include <sys/resource.h>

#include <cstdint>
#include <stdexcept>
#include <string>
#include <variant>
#include <vector>

#include "compute.h"

using namespace supervisorring;

struct Item {
  std::int64_t id = 0;
  std::string name;
  double price = 0;
};
SR_MAP(Item, id, name, price);

template <int Kind>
struct Event {
  std::string sku;
  std::int64_t count = 0;
};
using Added = Event<0>;
using Removed = Event<1>;
using Paid = Event<2>;
using Shipped = Event<3>;
SR_STRUCT(Added, "added", sku, count);
SR_STRUCT(Removed, "removed", sku, count);
SR_STRUCT(Paid, "paid", sku, count);
SR_STRUCT(Shipped, "shipped", sku, count);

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

  std::vector<Item> list(std::size_t count, const Term& /*padding*/) const {
    return std::vector<Item>(count, {.id = 1, .name = "item-1", .price = 0.25});
  }
  std::size_t count_added(const std::vector<Added>& all) const { return all.size(); }
  std::size_t count_events(
      const std::vector<std::variant<Added, Removed, Paid, Shipped>>& all) const {
    return all.size();
  }
};
SR_HANDLERS(Engine, add, compute, echo, crash, update, segfault, scale, bump, list, count_added,
            count_events);

enum class Status : std::uint8_t { open, paid };
SR_ENUM(Status, open, paid);

// It takes 100 bytes in the saved state.
struct Order {
  std::int64_t id = 0;
  std::string customer;
  Status status = Status::open;
  std::int64_t cents = 0;
  double weight = 0;
};
SR_MAP(Order, id, customer, status, cents, weight);

struct Book {
  std::vector<Order> orders;
};
SR_STATE(Book, 1, orders);

struct Orders : Actor<Orders, Book> {
  void fill(std::int64_t count) {
    for (std::int64_t id = 1000; id < 1000 + count; ++id)
      state.orders.push_back({id, "customer-" + std::to_string(id) + "@example.org", Status::open,
                              id, static_cast<double>(id) / 7});
  }
  std::int64_t add(std::int64_t cents) {
    next = (next + 997) % state.orders.size();
    return state.orders[next].cents += cents;
  }
  std::size_t next = 0;
};
SR_HANDLERS(Orders, fill, add);

SUPERVISORRING_WORKERS(registry) {
  registry.add<Engine>("cpp_engine");
  registry.add<Orders>("cpp_orders");
}
