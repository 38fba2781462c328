// The C++ servers of worker_process_SUITE. Each request but `add` names a way to end the process.
#include <unistd.h>

#include <cstdlib>
#include <fstream>
#include <thread>

#include "supervisorring/actor_asio.h"
#include "supervisorring/durable.h"

using namespace supervisorring;

namespace {

[[gnu::noinline]] int read_header() {
  // NOLINTNEXTLINE(clang-analyzer-core.NullDereference): it is to fault
  return *static_cast<volatile int*>(nullptr);
}

// NOLINTNEXTLINE(misc-no-recursion): it is to overflow the stack
int recurse(int depth) {
  volatile char frame[512] = {};
  return depth < 0 ? 0 : recurse(depth + 1) + frame[0];
}

}  // namespace

struct DeadlyCount {
  std::int64_t count = 0;
};
SR_STATE(DeadlyCount, 1, count);

// NOLINTBEGIN(readability-convert-member-functions-to-static): a handler is a member
struct Deadly : Actor<Deadly, DeadlyCount> {
  void setup(const Term& id) {
    if (id.is_atom("segfault_in_setup")) read_header();
    if (id.is_atom("unblamed_in_setup")) ::_exit(3);
  }

  std::int64_t add() {
    checkpoint();
    return ++state.count;
  }
  std::int64_t os_pid() const { return ::getpid(); }

  int segfault() { return read_header(); }
  int overflow() { return recurse(0); }
  void aborts() { std::abort(); }
  void exits() { std::exit(3); }  // NOLINT(concurrency-mt-unsafe)
  Task<int> offloaded() { co_return co_await offload(read_header); }
  void own_thread() { std::thread(read_header).join(); }
  void spin(const std::string& begun) {
    std::ofstream{begun} << "begun";
    for (volatile int turns = 0;;) turns = turns + 1;
  }

  Task<> call_segfault(Term id) { co_await call_child("pool", id, "segfault"); }
  void tell_segfault(const Term& id) {
    durable::tell<&Deadly::segfault>("pool", id);
    durable::tell<&Deadly::add>("pool", id);
  }
  void tell_add(const Term& id) { durable::tell<&Deadly::add>("pool", id); }
};
// NOLINTEND(readability-convert-member-functions-to-static)
SR_HANDLERS(Deadly, add, os_pid, segfault, overflow, aborts, exits, offloaded, own_thread, spin,
            call_segfault, tell_segfault, tell_add);

SUPERVISORRING_WORKERS(registry) {
  // The load lasts for as long as that file exists.
  const char* const gate = std::getenv("DEADLY_WORKER_GATE");  // NOLINT(concurrency-mt-unsafe)
  while (gate != nullptr && ::access(gate, F_OK) == 0)
    std::this_thread::sleep_for(std::chrono::milliseconds(10));

  registry.add<Deadly>("deadly");
  registry.add<Deadly>("apart", {.own_process = true});
  registry.add<Deadly>("failing_child");
}
