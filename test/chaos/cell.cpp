// The C++ twin of lib/supervisor/cell.ex.
#include "journal.h"

using namespace supervisorring;

class Cell : public GenServer {
 public:
  InitResult init(const Term& id_and_argument) override {
    journal::record("init", id_and_argument[0], process().self().node(), {});
    argument_ = id_and_argument[1];
    return ok();
  }

  CallReaction handle_call(const Term& request, const From& /*from*/) override {
    if (request.is_atom("read")) return reply(tuple(argument_, value_));
    value_ = request[1];
    return reply(atom("ok"));
  }

  std::optional<Term> save_state() override { return value_; }
  void load_state(const Term& state) override { value_ = state; }

 private:
  Term argument_, value_ = integer(0);
};

SUPERVISORRING_WORKERS(registry) {
  for (const char* module : {"Elixir.Chaos.Supervisor.Cell", "cell_1", "cell_2"})
    registry.add<Cell>(module);
}
