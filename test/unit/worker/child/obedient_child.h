// A worker that does what its messages say, and the fixture of the tests that use it.
#pragma once

#include <stdexcept>
#include <string>
#include <vector>

#include "native_fixture.h"

namespace supervisorring::obedient {

inline std::vector<std::string> journal;

class Obedient : public GenServer {
 public:
  InitResult init(const Term& argument) override {
    if (argument.is_atom("ignore")) return ignore();
    if (argument.is_tagged("stop", 2)) return stop(argument[1]);
    if (argument.is_atom("throw")) throw std::runtime_error("bad init");
    if (argument.is_atom("trap")) process().trap_exit(true);
    return ok();
  }
  CallReaction handle_call(const Term& request, const From& from) override {
    if (request.is_atom("count")) return reply(integer(++count_));
    if (request.is_atom("later")) {
      kept_ = from;
      return noreply();
    }
    if (request.is_atom("answer")) {
      reply(*kept_, atom("late"));
      return reply(atom("ok"));
    }
    if (request.is_tagged("stop", 2)) return stop(request[1], atom("bye"));
    if (request.is_atom("throw")) throw std::runtime_error("bad call");
    if (request.is_tagged("exit", 2)) throw Exit{request[1]};
    if (request.is_tagged("monitor", 2)) return reply(reference_ = process().monitor(request[1]));
    if (request.is_atom("demonitor")) {
      process().demonitor(reference_);
      return reply(atom("ok"));
    }
    if (request.is_tagged("timer", 2)) {
      timer_ = process().send_after(std::chrono::milliseconds(request[1].to_int64()), atom("tick"));
      return reply(atom("ok"));
    }
    if (request.is_atom("cancel")) return reply(Term::boolean(process().cancel_timer(timer_)));
    if (request.is_tagged("ask", 3)) {
      process().call(request[1], request[2], std::chrono::seconds(1),
                     [this, from](const Answer& answer) {
                       reply(from, tuple(Term::boolean(answer.ok), answer.value));
                     });
      return noreply();
    }
    return GenServer::handle_call(request, from);
  }
  Reaction handle_cast(const Term& request) override {
    journal.push_back("cast " + to_text(request));
    if (request.is_atom("count")) ++count_;
    return noreply();
  }
  Reaction handle_info(const Term& message) override {
    journal.push_back(message.is_tagged("DOWN", 5)
                          ? "down " + to_text(message[4]) + (message[1] == reference_ ? " own" : "")
                          : to_text(message));
    return noreply();
  }
  void terminate(const Term& reason) override { journal.push_back("terminate " + to_text(reason)); }
  std::optional<Term> save_state() override { return integer(count_); }
  void load_state(const Term& state) override { count_ = state.to_int64(); }
  ~Obedient() override { journal.push_back("gone"); }

 private:
  std::int64_t count_ = 0;
  std::optional<From> kept_;
  Term reference_;
  Timer timer_;
};

class NativeChild : public NativeNodes {
 protected:
  void SetUp() override {
    NativeNodes::SetUp();
    journal.clear();
  }
};

}  // namespace supervisorring::obedient
