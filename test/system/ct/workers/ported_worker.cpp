// The C++ classes for some start functions of ported_child.erl.
#include <supervisorring/actor.h>

#include <memory>
#include <string>

using namespace supervisorring;

// It has no save_state(), and crashes at any other request.
class Partial : public GenServer {
 public:
  CallReaction handle_call(const Term& request, const From& from) override {
    if (request.is_tagged("set", 2)) value_ = request[1];
    else if (!request.is_atom("get")) return GenServer::handle_call(request, from);
    return reply(value_);
  }

 private:
  Term value_ = integer(0);
};

// Calls a function on a BEAM for {erpc, [Node, Module, Function, Arguments]}.
class Relay : public GenServer {
 public:
  CallReaction handle_call(const Term& request, const From& from) override {
    const auto call = request[1].elements();
    const auto arguments = call[3].elements();
    const auto then = [this, from](const Answer& answer) {
      reply(from, answer.ok ? answer.value : atom("failed"));
    };

    process().erpc(call[0], call[1].atom_name(), call[2].atom_name(),
                   {arguments.begin(), arguments.end()}, std::chrono::seconds(5), then);
    return noreply();
  }
};

struct Picky : Actor<Picky> {
  int get() const { return static_cast<int>(text.size()); }
  void set(const std::string& given) { text = given; }

  std::string text;
};
SR_HANDLERS(Picky, get, set);

SUPERVISORRING_WORKERS(registry) {
  registry.add("ported_child", "partial", [] { return std::make_unique<Partial>(); });
  registry.add("ported_child", "relay", [] { return std::make_unique<Relay>(); });
  registry.add("ported_child", "picky", [] { return std::make_unique<Picky>(); });
}
