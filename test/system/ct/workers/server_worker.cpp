// A child on demand. tally_server.erl has the same state and requests.
#include "supervisorring/durable.h"

using namespace supervisorring;

struct Total {
  std::int64_t count = 0;
};
SR_STATE(Total, 2, count);

struct TallyServer : Actor<TallyServer, Total> {
  Total upgrade(std::int64_t, const Term& old) { return {10 * old.at("tens").to_int64()}; }

  std::int64_t get() const { return state.count; }
  std::int64_t add(std::int64_t amount) { return state.count += amount; }
  Task<std::int64_t> add_later(std::int64_t amount) {
    state.count += 1'000'000;  // No saved state may show this.
    co_await delay(std::chrono::milliseconds(1));
    co_return add(amount - 1'000'000);
  }
  std::int64_t add_meta() { return add(durable::meta().at("amount").to_int64()); }
  void add_and_crash() {
    add(1);
    throw Exit{atom("asked")};
  }
};
SR_HANDLERS(TallyServer, get, add, add_later, add_meta, add_and_crash);

// Version 1 of the class in plain_worker.cpp.
struct Unpadded {
  std::int64_t count = 0;
};
SR_STATE(Unpadded, 1, count);

struct OldPlainServer : Actor<OldPlainServer, Unpadded> {
  std::int64_t add(std::int64_t amount) { return state.count += amount; }
};
SR_HANDLERS(OldPlainServer, add);

SUPERVISORRING_WORKERS(registry) {
  registry.add<OldPlainServer>("native_plain");
  registry.add<TallyServer>("tally_server");
  registry.add<TallyServer>("native_tally");
}
