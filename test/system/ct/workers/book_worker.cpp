// An order book, for engine_SUITE.
#include <supervisorring/durable.h>

#include <atomic>
#include <csignal>
#include <thread>

using namespace supervisorring;

struct Order {
  std::int64_t quantity = 0;
  std::string desk = "none";
#ifdef LATER_RELEASE
  std::int64_t fee = 0;
#endif
};
#ifdef LATER_RELEASE
SR_MAP(Order, quantity, desk, fee);
#else
SR_MAP(Order, quantity, desk);
#endif

struct Tape {
  std::int64_t total = 0;
  std::vector<std::int64_t> seen;
  std::optional<Order> last;
};
SR_STATE(Tape, 2, total, seen, last);

struct Book : Actor<Book, Tape> {
  Task<> setup() {
    static std::atomic<std::int64_t> objects;
    object = ++objects;
    const auto rows = co_await durable::rows<std::int64_t, Order>("orders");
    indexed = rows.size();
  }

  void submit(const Order& order) {
    state.last = order;
    durable::put_row("orders", state.total += order.quantity, order);
    ++indexed;
  }
  void forward(const Atom& supervisor, const Term& id, const Term& message) {
    durable::tell(supervisor.term(), id, message);
  }
  void remind(std::int64_t ms) {
    durable::schedule<&Book::stamp>(atom("reminder"),
                                    durable::after(std::chrono::milliseconds(ms)));
  }
  std::int64_t fill() { return --state.last.value().quantity; }
  void stamp() { state.seen.push_back(now()); }
  void note(std::int64_t number) { state.seen.push_back(number); }
  void work() { std::this_thread::sleep_for(std::chrono::milliseconds(50)); }

  // Returns what the other book has got by the time of a call that follows the casts.
  Task<std::vector<std::int64_t>> fan_out(Atom supervisor, Term id, std::int64_t count) {
    const ChildRef<Book> other(supervisor.name(), id);
    for (std::int64_t number = 1; number <= count; ++number) other.cast<&Book::note>(number);
    co_return co_await call_child<std::vector<std::int64_t>>(supervisor.name(), id, "seen");
  }
  void cast_to(const Atom& supervisor, const Term& id, const Term& request) {
    process().cast_child(supervisor.term(), id, request);
  }
  void trade(const Term& topic, std::int64_t count, bool fails) {
    for (; count > 0; --count)
      process().publish(topic, tuple(atom("trade"), integer(++state.total)));
    if (fails) throw std::runtime_error("the trade is undone");
  }

  static void fault() { std::raise(SIGSEGV); }
  static std::int64_t now() { return durable::now().time_since_epoch().count(); }
  std::vector<std::int64_t> seen() const { return state.seen; }
  std::optional<Order> last() const { return state.last; }
  std::pair<std::int64_t, std::size_t> index() const { return {object, indexed}; }

  std::int64_t object = 0;
  std::size_t indexed = 0;
};
SR_HANDLERS(Book, submit, forward, remind, fill, stamp, note, work, fan_out, cast_to, trade, fault,
            now, seen, last, index);

struct SlowStarter : Actor<SlowStarter> {
  void setup() { std::this_thread::sleep_for(std::chrono::seconds(1)); }
  void note(std::int64_t number) { numbers.push_back(number); }
  std::vector<std::int64_t> seen() const { return numbers; }

  std::vector<std::int64_t> numbers;
};
SR_HANDLERS(SlowStarter, note, seen);

SUPERVISORRING_WORKERS(registry) {
  registry.add<Book>("book");
  registry.add<SlowStarter>("slow_starter");
}
