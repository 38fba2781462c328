// Servers on demand, with and without a timer. plain_server.erl has the same state and requests.
#include "supervisorring/actor.h"

using namespace supervisorring;

struct Padded {
  std::int64_t count = 0;
  std::string padding;
};
SR_STATE(Padded, 2, count, padding);

struct PlainServer : Actor<PlainServer, Padded> {
  std::int64_t get() const { return state.count; }
  std::int64_t add(std::int64_t amount) { return state.count += amount; }
  void next(std::int64_t number) { state.count = number == state.count + 1 ? number : -1; }
  std::int64_t pad(std::int64_t bytes) {
    state.padding.assign(static_cast<std::size_t>(bytes), 'x');
    return add(1000);
  }
  Task<std::int64_t> pad_later(std::int64_t bytes) {
    co_await delay(std::chrono::milliseconds(1));
    co_return pad(bytes);
  }
};
SR_HANDLERS(PlainServer, get, add, next, pad, pad_later);

struct TimedServer : Actor<TimedServer, Padded> {
  void setup() { process().send_after(std::chrono::hours(1), atom("get")); }
  std::int64_t get() const { return state.count; }
  std::int64_t add(std::int64_t amount) { return state.count += amount; }
};
SR_HANDLERS(TimedServer, get, add);

SUPERVISORRING_WORKERS(registry) {
  registry.add<PlainServer>("native_plain");
  registry.add<TimedServer>("native_timed");
}
