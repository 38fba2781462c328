// The C++ side of the children in two_languages_SUITE.
#include <supervisorring/worker.h>

using namespace supervisorring;

// It has a state for a handoff only once it has counted.
class Counting : public GenServer {
  CallReaction handle_call(const Term& request, const From&) override {
    if (request.is_atom("add")) ++count_;
    if (request.is_atom("checkpoint")) return reply(integer(count_)).after_checkpoint();
    return reply(request.is_atom("language") ? atom("cpp") : integer(count_));
  }
  Reaction handle_cast(const Term&) override {
    ++count_;
    return noreply();
  }
  Reaction handle_info(const Term&) override {
    ++count_;
    return noreply();
  }

  std::optional<Term> save_state() override {
    return count_ == 0 ? std::nullopt : std::optional(integer(count_));
  }
  void load_state(const Term& state) override { count_ = state.to_int64(); }

  std::int64_t count_ = 0;
};

SUPERVISORRING_WORKERS(registry) { registry.add<Counting>("two_languages_SUITE"); }
