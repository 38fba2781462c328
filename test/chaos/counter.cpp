// The README's class Counter, and the mistakes that CHAOS_CLASS selects (lib/newcomers/plan.ex).
#include <supervisorring/actor.h>

#include <cstdlib>
#include <string>
#include <string_view>

#include "shop.h"

using namespace supervisorring;

struct Count {
  int value = 0;
};
SR_STATE(Count, 1, value);

struct Sound : Actor<Sound, Count> {
  int increment() { return ++state.value; }
  int get() const { return state.value; }
  int set(int value) { return state.value = value; }
};
SR_HANDLERS(Sound, increment, get, set);

// It answers `increment` with an error.
struct Outdated : Actor<Outdated, Count> {
  int get() const { return state.value; }
  int set(int value) { return state.value = value; }
};
SR_HANDLERS(Outdated, get, set);

// It refuses the value that migrate/3 sets.
struct Refuses : Actor<Refuses, Count> {
  int increment() { return ++state.value; }
  int get() const { return state.value; }
  int set(const std::string& digits) { return state.value = std::stoi(digits); }
};
SR_HANDLERS(Refuses, increment, get, set);

// It crashes at `increment`.
class Crashes : public GenServer {
 public:
  CallReaction handle_call(const Term& request, const From& from) override {
    if (request.is_tagged("set", 2)) value_ = request[1];
    else if (!request.is_atom("get")) return GenServer::handle_call(request, from);
    return reply(value_);
  }

 private:
  Term value_ = integer(0);
};

SUPERVISORRING_WORKERS(registry) {
  const char* const variable = std::getenv("CHAOS_CLASS");  // NOLINT(concurrency-mt-unsafe)
  const std::string_view kind = variable != nullptr ? variable : "sound";
  const std::string_view flaw = kind.substr(kind.find('_') + 1);

  if (kind.starts_with("release_")) chaos::add_release(registry, flaw);
  else if (kind.starts_with("canary_")) chaos::add_canary(registry, flaw);
  else if (kind == "outdated") registry.add<Outdated>("Elixir.Counter");
  else if (kind == "refuses") registry.add<Refuses>("Elixir.Counter");
  else if (kind == "crashes") registry.add<Crashes>("Elixir.Counter");
  else registry.add<Sound>(kind == "missing" ? "Elixir.Countr" : "Elixir.Counter");
}
