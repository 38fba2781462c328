// The C++ side of server_oracle_SUITE. Compared is the twin of compared_server.erl.
#include <future>
#include <stdexcept>

#include "supervisorring/durable_terms.h"
#include "supervisorring/testing.h"

using namespace supervisorring;

namespace {

class Compared : public GenServer {
  InitResult init(const Term& observer) override {
    observer_ = observer;
    return ok();
  }
  std::optional<Term> save_state() override { return integer(count_); }
  void load_state(const Term& state) override { count_ = state.to_int64(); }
  void terminate(const Term& reason) override {
    process().send(observer_, tuple(atom("note"), tuple(atom("terminate"), reason)));
  }

  CallReaction handle_call(const Term& request, const From& from) override {
    if (request.is_atom("get")) return reply(integer(count_));
    if (request.is_atom("defer")) {
      deferred_.push_back(from);
      return noreply();
    }
    const Reaction reaction = handle_cast(request);
    if (const auto* stop = std::get_if<Stop>(&reaction)) return *stop;
    if (request[2].is_tagged("stop_and_reply", 2)) return stop(request[2][1], integer(count_));
    return reply(integer(count_));
  }
  Reaction handle_info(const Term& run) override { return handle_cast(run); }
  Reaction handle_cast(const Term& run) override {
    for (const Term& each : run[1].elements()) step(each);
    if (run[2].is_atom("raise")) throw std::runtime_error("asked");
    if (run[2].is_tagged("exit", 2)) throw Exit{run[2][1]};
    if (run[2].is_tagged("stop", 2)) return stop(run[2][1]);
    return noreply();
  }

  void step(const Term& step) {
    if (step.is_tagged("add", 2)) count_ = (3 * count_ + step[1].to_int64()) % 1'000'003;
    if (step.is_tagged("note", 2)) process().send(observer_, step);
    if (step.is_tagged("send_self", 2)) process().send(self(), step[1]);
    if (step.is_tagged("cast_self", 2)) process().cast(self(), step[1]);
    if (step.is_tagged("after_save", 2))
      durable::after_save(
          [this, step] { process().send(observer_, tuple(atom("effect"), step[1])); });
    if (step.is_atom("answer"))
      for (const From& from : std::exchange(deferred_, {})) reply(from, integer(count_));
  }

  Term observer_;
  std::int64_t count_ = 0;
  std::vector<From> deferred_;
};

// Passes its messages to a TestWorker, and what that does to the observer. A failed call is
// answered with {failed, Reason}.
class InTestWorker : public GenServer {
  InitResult init(const Term& observer) override {
    options_.id = observer;
    return ok();
  }
  std::optional<Term> save_state() override { return options_.saved.value_or(integer(0)); }
  void terminate(const Term&) override {
    on_other_thread([&] { worker_.reset(); });
  }

  CallReaction handle_call(const Term& request, const From& from) override {
    std::optional<Term> answer;
    drive([&] {
      calls_.push_back(from);
      answer = worker_->call(request);
    });
    if (answer) reply(from, *answer);
    return noreply();
  }
  Reaction handle_cast(const Term& request) override {
    drive([&] { worker_->cast(request); });
    return noreply();
  }
  Reaction handle_info(const Term& message) override {
    drive([&] { worker_->info(message); });
    return noreply();
  }

  // A thread runs one worker at a time.
  static void on_other_thread(const std::function<void()>& work) {
    std::async(std::launch::async, work).get();
  }
  // A TestWorker numbers its calls from 1.
  const From& caller(const Term& from) const {
    return calls_.at(static_cast<std::size_t>(from[1].to_int64() - 1));
  }

  void drive(const std::function<void()>& operation) {
    on_other_thread([&] {
      if (!worker_ || worker_->ended()) {
        worker_.emplace(options_);
        calls_.clear();
      }
      operation();
    });
    options_.saved = worker_->saved();
    for (const auto& [to, message] : worker_->sent()) {
      if (to.is_pid()) process().send(to, message);
      else reply(caller(to), message);
    }
    for (const auto& [from, reason] : worker_->failed())
      reply(caller(from), tuple(atom("failed"), reason));
    for (const std::string& line : worker_->logged())
      process().send(options_.id, tuple(atom("line"), binary(line)));
  }

  AsServer options_;
  std::optional<TestWorker<Compared>> worker_;
  std::vector<From> calls_;
};

}  // namespace

SUPERVISORRING_WORKERS(registry) {
  registry.add<Compared>("compared_worker");
  registry.add<InTestWorker>("in_test_worker");
}
