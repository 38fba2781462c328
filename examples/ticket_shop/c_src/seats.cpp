// The seat allocator. Each show has one, which gives every order adjacent seats in one row.
#include <supervisorring/durable.h>

#include <algorithm>
#include <array>
#include <optional>
#include <string>
#include <vector>

using namespace supervisorring;

using OrderId = std::string;
using Seat = std::optional<OrderId>;  // A seat is free, or belongs to an order.

constexpr Seat kFree;
constexpr auto kOrders = "Elixir.TicketShop.Orders";

struct Hall {
  std::array<std::array<Seat, 10>, 5> rows;
};
SR_STATE(Hall, 1, rows);

struct Seats : Actor<Seats, Hall> {
  // Tells the order {:reserved, ["A1", "A2"]}, or :sold_out if no row has room for it.
  void reserve(const OrderId& order, int count) {
    char letter = 'A';
    for (auto& row : state.rows) {
      std::vector<std::string> names;
      for (Seat& seat : std::ranges::search_n(row, count, kFree)) {
        seat = order;
        names.push_back(letter + std::to_string(&seat - row.data() + 1));
      }
      if (!names.empty()) return durable::tell(kOrders, order, "reserved", names);
      ++letter;
    }
    durable::tell(kOrders, order, "sold_out");
  }

  void release(const OrderId& order) {
    for (auto& row : state.rows) std::ranges::replace(row, Seat(order), kFree);
  }

  std::int64_t available() const {
    std::int64_t count = 0;
    for (const auto& row : state.rows) count += std::ranges::count(row, kFree);
    return count;
  }
};
SR_HANDLERS(Seats, reserve, release, available);

SUPERVISORRING_WORKERS(registry) { registry.add<Seats>("seats"); }
