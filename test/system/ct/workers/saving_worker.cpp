// What saving_child does, in C++.
#include <supervisorring/worker.h>

using namespace supervisorring;

class SavingChild : public GenServer {
  CallReaction handle_call(const Term& request, const From& from) override {
    if (request.is_atom("increment")) return reply(integer(++count_)).after_checkpoint();
    if (request.is_atom("get")) return reply(integer(count_));
    if (request.is_tagged("set", 2)) {  // from migrate/2
      count_ = request[1].to_int64();
      return reply(atom("ok"));
    }
    return GenServer::handle_call(request, from);
  }
  std::optional<Term> save_state() override { return integer(count_); }
  void load_state(const Term& state) override { count_ = state.to_int64(); }

  std::int64_t count_ = 0;
};

SUPERVISORRING_WORKERS(registry) { registry.add<SavingChild>("saving_child"); }
