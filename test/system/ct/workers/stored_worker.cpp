// The classes whose data the fixture release-0.10 has. There, `fragile` had a fault.
#include "supervisorring/actor.h"

using namespace supervisorring;

struct Line {
  std::string item;
  std::int64_t count = 1;
};
SR_MAP(Line, item, count);

struct Lines {
  std::vector<Line> lines;
};
SR_STATE(Lines, 1, lines);

struct Order : Actor<Order, Lines> {
  std::size_t add(std::string item) {
    state.lines.push_back({.item = std::move(item)});
    return size();
  }
  std::size_t size() const { return state.lines.size(); }
};
SR_HANDLERS(Order, add, size);

SUPERVISORRING_WORKERS(registry) {
  registry.add<Order>("order");
  registry.add<Order>("fragile");
}
