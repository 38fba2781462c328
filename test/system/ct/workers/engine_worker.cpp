// The worker of stream_SUITE, large_SUITE, membership_SUITE and the benchmarks of C++ workers.
#include <atomic>
#include <thread>

#include "supervisorring/actor.h"

using namespace supervisorring;

struct Notes {
  std::vector<Term> heard;
  std::int64_t ticks = 0;
};
SR_STATE(Notes, 1, heard, ticks);

// All values that the workers of this program have produced.
std::atomic<std::int64_t> values_produced = 0;

struct Engine : Actor<Engine, Notes> {
  Task<> setup(std::vector<Term> memberships) {
    for (const Term& membership : memberships) co_await join(membership);
  }

  // ---- streams ----
  std::int64_t produced() const { return values_produced; }
  Task<> count(Stream<std::int64_t> out, std::int64_t limit, std::optional<Atom> then) {
    for (std::int64_t i = 1; i <= limit; ++i, ++values_produced) co_await out.emit(i);
    if (then == Atom("throw")) throw std::runtime_error("bad frame");
    if (then) out.fail(then->term());
  }
  void count_blocking(Stream<std::int64_t> out, std::int64_t limit) {
    for (std::int64_t i = 1; i <= limit && out.write(i); ++i) ++values_produced;
  }
  void count_in_thread(Stream<std::int64_t> out, std::int64_t limit) {
    std::thread([out, limit] {
      for (std::int64_t i = 1; i <= limit && out.write(i); ++i) ++values_produced;
    }).detach();
  }
  Task<> chunks(Stream<Binary> out, std::int64_t count, std::size_t bytes) {
    const Binary chunk = make(bytes);
    for (std::int64_t i = 0; i < count; ++i) co_await out.emit(chunk);
  }
  Task<> fresh_chunks(Stream<Binary> out, std::int64_t count, std::size_t bytes) {
    for (std::int64_t i = 0; i < count; ++i) co_await out.emit(make(bytes));
  }

  // ---- large messages ----
  Term echo(Term term) const { return term; }
  Binary make(std::size_t bytes) const { return Binary::adopt(std::string(bytes, 'x')); }
  void burst(Pid to, int count, std::size_t bytes) {
    const Term chunk = make(bytes).term();
    for (int i = 1; i <= count; ++i) process().send(to.term(), tuple(integer(i), chunk));
  }
  void flood(Pid to) {
    ++values_produced;
    process().send(to.term(), make(1 << 20).term());
    process().send(self(), tuple(atom("flood"), to.term()));
  }
  Task<Term> fetch(Term from, Term bytes) {
    try {
      const Binary got = co_await call<Binary>(from, "make", bytes).within(std::chrono::minutes(1));
      co_return as_term(got.bytes().size());
    } catch (const RequestFailed& failed) { co_return failed.reason(); }
  }
  Task<Term> apply(std::string module, std::string function, Term first, Term second) {
    try {
      co_return co_await call_function(any_beam(), module, function, first, second)
          .within(std::chrono::minutes(1));
    } catch (const RequestFailed& failed) { co_return failed.reason(); }
  }

  // ---- memberships and sys ----
  void note(Term what) { state.heard.push_back(std::move(what)); }
  std::vector<Term> heard() const { return state.heard; }
  Task<Term> enter(Term membership) {
    try {
      co_await join(membership);
      co_return atom("ok");
    } catch (const RequestFailed& failed) { co_return failed.reason(); }
  }
  void quit(Term membership) { process().leave(membership); }
  Task<Term> tell_and_ask(Term name, std::vector<Term> notes) {
    const Term to = global(name);
    for (const Term& each : notes) process().cast(to, tuple(atom("note"), each));
    try {
      co_return co_await call(to, "heard");
    } catch (const RequestFailed& failed) { co_return failed.reason(); }
  }
  void tick() {
    ++state.ticks;
    process().send_after(std::chrono::milliseconds(5), atom("tick"));
  }
};
SR_HANDLERS(Engine, produced, count, count_blocking, count_in_thread, chunks, fresh_chunks, echo,
            make, burst, flood, fetch, apply, note, heard, enter, quit, tell_and_ask, tick);

// Engine's echo, without types.
struct Untyped : GenServer {
  CallReaction handle_call(const Term& request, const From&) override { return reply(request[1]); }
};

SUPERVISORRING_WORKERS(registry) {
  registry.add<Engine>("engine");
  registry.add<Untyped>("untyped");
}
