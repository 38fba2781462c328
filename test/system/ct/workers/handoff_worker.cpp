// A C++ counter, with a ballast, with replies that come later, and with a request that ends it.
#include <supervisorring/worker.h>

#include <stdexcept>
#include <string>
#include <thread>

using namespace supervisorring;

class HandoffWorker : public GenServer {
  CallReaction handle_call(const Term& request, const From& from) override {
    if (request.is_atom("increment")) return reply(integer(++count_));
    if (request.is_atom("get")) return reply(integer(count_));
    if (request.is_atom("ballast")) return reply(Term::unsigned_integer(ballast_.bytes().size()));
    if (request.is_tagged("ballast", 2)) {
      ballast_ = Term::binary(std::string(static_cast<std::size_t>(request[1].to_int64()), 'x'));
      return reply(atom("ok"));
    }
    if (request.is_tagged("job", 3)) return begin_job(from, request[1], request[2].to_int64());
    if (request.is_tagged("tell_end", 2)) {
      witness_ = request[1];
      return reply(atom("ok"));
    }
    if (request.is_tagged("exit", 3)) return begin_and_exit(request[1], request[2]);
    return GenServer::handle_call(request, from);
  }

  Reaction handle_cast(const Term&) override {
    ++count_;
    return noreply();
  }

  CallReaction begin_and_exit(const Term& witness, const Term& reason) {
    process().send(witness, atom("began"));
    return stop(reason);
  }

  CallReaction begin_job(const From& from, const Term& witness, std::int64_t milliseconds) {
    process().send(witness, atom("began"));
    auto done =
        process().when_done([this, from](const Answer&) { reply(from, integer(++count_)); });
    std::thread([done = std::move(done), milliseconds] {
      std::this_thread::sleep_for(std::chrono::milliseconds(milliseconds));
      done(Term());
    }).detach();
    return noreply();
  }

  std::optional<Term> save_state() override { return tuple(integer(count_), ballast_); }

  void load_state(const Term& state) override {
    if (process().node_name().atom_name().starts_with("broken"))
      throw std::runtime_error("no state today");
    count_ = state[0].to_int64();
    ballast_ = state[1];
  }

  void terminate(const Term&) override {
    if (witness_.is_pid())
      process().send(witness_, tuple(atom("handoff"), Term::boolean(is_handoff())));
  }

  std::int64_t count_ = 0;
  Term ballast_ = Term::binary(std::string());
  Term witness_;
};

SUPERVISORRING_WORKERS(registry) { registry.add<HandoffWorker>("handoff_worker"); }
