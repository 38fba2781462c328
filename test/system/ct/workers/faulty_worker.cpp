// The C++ child of quarantine_SUITE. Its argument, a request and a loaded state each name a fault.
#include <unistd.h>

#include <csignal>
#include <cstdlib>
#include <thread>

#include "supervisorring/worker.h"

using namespace supervisorring;

namespace {

// NOLINTNEXTLINE(misc-no-recursion): it is to overflow the stack
int recurse(int depth) {
  volatile char frame[512] = {};
  return depth < 0 ? 0 : recurse(depth + 1) + frame[0];
}

bool exists(const Term& path) { return ::access(path.as_text().value_or("").c_str(), F_OK) == 0; }

// NOLINTNEXTLINE(misc-no-recursion): a fault may be made of others
void fault(const Term& how) {
  if (how.is_tagged("if_file", 3) && exists(how[1])) return fault(how[2]);
  while (how.is_tagged("await_file", 2) && !exists(how[1]))
    std::this_thread::sleep_for(std::chrono::milliseconds(10));
  if (how.is_list())
    for (const Term& step : how.elements()) fault(step);
  if (how.is_tagged("sleep", 2))
    std::this_thread::sleep_for(std::chrono::milliseconds(how[1].to_int64()));
  // NOLINTNEXTLINE(clang-analyzer-core.NullDereference): it is to fault
  if (how.is_atom("segv")) *static_cast<volatile int*>(nullptr) = 1;
  if (how.is_atom("abort")) std::abort();
  if (how.is_atom("stack")) recurse(0);
  if (how.is_atom("kill")) (void)std::raise(SIGKILL);
}

class Faulty : public GenServer {
  InitResult init(const Term& how) override {
    fault(how);
    return ok();
  }

  CallReaction handle_call(const Term& request, const From&) override {
    if (request.is_atom("crash")) return stop(atom("bad_row"));
    if (request.is_tagged("keep", 2)) {
      state_ = request[1];
      return reply(state_).after_checkpoint();
    }
    if (request.is_tagged("logged", 2)) process().log(Severity::error, "last words");
    fault(request.is_tagged("logged", 2) ? request[1] : request);
    return reply(atom("ok"));
  }

  std::optional<Term> save_state() override { return state_; }
  void load_state(const Term& state) override { fault(state_ = state); }

  Term state_ = atom("fine");
};

}  // namespace

SUPERVISORRING_WORKERS(registry) { registry.add<Faulty>("faulty_worker"); }
