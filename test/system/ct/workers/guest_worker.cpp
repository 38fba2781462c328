// The C++ twin of guest_server.erl.
#include <filesystem>
#include <thread>

#include "supervisorring/worker.h"

using namespace supervisorring;

class GuestWorker : public GenServer {
  CallReaction handle_call(const Term& request, const From& from) override {
    if (request.is_atom("get")) return reply(integer(count_));
    const auto timeout = std::chrono::seconds(20);
    const auto then = [this, from](const Answer& answer) { reply(from, answer.value); };
    if (request.is_tagged("call", 3)) process().call(request[1], request[2], timeout, then);
    else
      process().erpc(request[1], request[2].atom_name(), request[3].atom_name(), {}, timeout, then);
    return noreply();
  }

  Reaction handle_cast(const Term& request) override {
    if (request.is_tagged("add", 2)) count_ += request[1].to_int64();
    if (request.is_tagged("witness", 2)) witness_ = request[1];
    if (request.is_tagged("block", 2)) {
      const std::filesystem::path directory(request[1].bytes());
      std::filesystem::create_directory(directory);
      while (std::filesystem::exists(directory))
        std::this_thread::sleep_for(std::chrono::milliseconds(5));
    }
    return noreply();
  }

  void terminate(const Term& reason) override {
    if (witness_.is_pid())
      process().send(witness_, tuple(atom("terminated"), reason, integer(count_)));
  }
  std::optional<Term> save_state() override { return integer(count_); }
  void load_state(const Term& state) override { count_ = state.to_int64(); }

  std::int64_t count_ = 0;
  Term witness_;
};

SUPERVISORRING_WORKERS(registry) { registry.add<GuestWorker>("guest_worker"); }
