// The worker of actor_SUITE.
#include "supervisorring/actor_asio.h"

using namespace supervisorring;

struct Tally {
  std::int64_t count = 0;
};
SR_STATE(Tally, 1, count);

struct Range {
  int first = 0, last = 0;
};
SR_STRUCT(Range, "Elixir.Range", first, last);

struct Tallier : Actor<Tallier, Tally> {
  std::int64_t get() const { return state.count; }
  void add(std::int64_t amount) { state.count += amount; }
  void add_saved(std::int64_t amount) {
    add(amount);
    checkpoint();
  }
  Task<> add_awaiting_save(std::int64_t amount) {
    add(amount);
    co_await save_checkpoint();
  }
  Task<> add_later_saved(std::int64_t amount) {
    co_await delay(std::chrono::milliseconds(1));
    add_saved(amount);
  }
  // It would lose an update that overtakes it.
  Task<std::int64_t> add_slowly(Pid witness, int milliseconds) {
    process().send(witness.term(), atom("began"));
    const std::int64_t before = state.count;
    co_await delay(std::chrono::milliseconds(milliseconds));
    co_return state.count = co_await offload([&] { return before + 1; });
  }
  Task<std::vector<int>> expand(Atom node, Range range) {
    co_return co_await call_function<std::vector<int>>(node, "lists", "seq", range.first,
                                                       range.last);
  }
  Task<std::int64_t> count_of(int id) {
    co_return co_await call_child<std::int64_t>("actors", id, "get");
  }
};
SR_HANDLERS(Tallier, get, add, add_saved, add_awaiting_save, add_later_saved, add_slowly, expand,
            count_of);

SUPERVISORRING_WORKERS(registry) { registry.add<Tallier>("tallier"); }
