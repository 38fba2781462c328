// The C++ code of the class `crashes`. CHAOS_CLASS is the layout of lib/crashes/plan.ex.
#include <sys/resource.h>
#include <unistd.h>

#include <csignal>
#include <cstdlib>
#include <string_view>
#include <thread>

#include "../system/ct/workers/damage.h"
#include "journal.h"
#include "supervisorring/actor_asio.h"
#include "supervisorring/durable.h"

using namespace supervisorring;

struct Count {
  int value = 0;
};
SR_STATE(Count, 1, value);

// NOLINTNEXTLINE(misc-no-recursion): it is to overflow the stack
int recurse(int depth) {
  volatile char frame[512] = {};
  return depth < 0 ? 0 : recurse(depth + 1) + frame[0];
}

// A counter. If its id is {Place, Fault, Number}, it faults while a file of that name exists.
struct Risky : Actor<Risky, Count> {
  void setup(Term own) {
    id = std::move(own);
    if (id.is_tagged("setup", 3)) fault();
  }

  int get() const { return state.value; }
  int increment() {
    checkpoint();
    return ++state.value;
  }

  void fault() {
    if (access(to_text(id).c_str(), F_OK) != 0) return;

    // The driver sees by the count whether this change was saved.
    state.value += 1000;
    journal::record("fault", id, atom("nil"), {{atom("os_pid"), integer(getpid())}});
    const rlimit no_core{};
    setrlimit(RLIMIT_CORE, &no_core);

    const Term& how = id[1];
    // NOLINTNEXTLINE(clang-analyzer-core.NullDereference): it is to fault
    if (how.is_atom("segfault")) *static_cast<volatile int*>(nullptr) = 1;
    if (how.is_atom("abort")) std::abort();
    if (how.is_atom("exit")) std::exit(3);  // NOLINT(concurrency-mt-unsafe)
    if (how.is_atom("overflow")) recurse(0);
    if (how.is_atom("kill")) (void)std::raise(SIGKILL);
    damage::by_name(to_text(how));
    // The loop sleeps, since other seeds share the CPU.
    while (how.is_atom("loop")) usleep(1000);
  }

  Task<> fault_in_offload() {
    co_await offload([&] { fault(); });
  }
  void fault_in_thread() { std::thread(&Risky::fault, this).join(); }
  void fault_by_timer() {
    durable::schedule(atom("fault"), durable::after(std::chrono::milliseconds(50)), atom("fault"));
  }
  void post_fault(Term supervisor, Term to) { durable::tell(supervisor, to, atom("fault")); }

  Term id;
};
SR_HANDLERS(Risky, get, increment, fault, fault_in_offload, fault_in_thread, fault_by_timer,
            post_fault);

SUPERVISORRING_WORKERS(registry) {
  const char* const variable = std::getenv("CHAOS_CLASS");  // NOLINT(concurrency-mt-unsafe)
  const std::string_view layout = variable != nullptr ? variable : "shared";

  registry.add<Risky>("sound");
  registry.add<Risky>("risky", {.own_process = layout == "own_process"});
  if (layout == "c_node") registry.add<Risky>("Elixir.Page");
}
