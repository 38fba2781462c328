// The C++ twin of the server on demand in lib/node/account.ex, with its state, requests and
// records.
#pragma once

#include <chrono>
#include <stdexcept>
#include <string>
#include <thread>

#include "journal.h"
#include "supervisorring/actor.h"

namespace supervisorring::chaos {

struct Entries {
  std::vector<std::int64_t> values;
  std::string log;
};
SR_STATE(Entries, 1, values, log);

class Account : public Actor<Account, Entries> {
 public:
  void setup(Term id) {
    id_ = std::move(id);
    if (to_text(id_).ends_with("_3")) std::this_thread::sleep_for(kSlowSetup);
    instance_ = tuple(atom(journal::member_of(process().node_name())), journal::now());
    journal::record("init", id_, instance_, {});
  }

  Term append(std::int64_t value) {
    journal::record("apply", id_, instance_, {{atom("value"), integer(value)}});
    state.values.insert(state.values.begin(), value);
    if (state.values.back() % 3 != 0) {
      for (int i = 0; i < kLogRepeats; ++i) state.log.insert(0, std::to_string(value));
      state.log.resize(kLogBytes, ' ');
    }
    return read();
  }

  Task<Term> slow_append(std::int64_t value) {
    co_await delay(kSlow);
    co_return append(value);
  }

  Task<Term> relay(Term supervisor, Term id, std::int64_t value) {
    Term reply = co_await call_child(supervisor.atom_name(), id, "append", value);
    co_await delay(kSlow);
    co_return reply;
  }

  // The change must not outlive the request.
  Term crash(std::int64_t value) {
    journal::record("crash", id_, instance_, {{atom("value"), integer(value)}});
    state.values.insert(state.values.begin(), value);
    if (value % 2 == 0) throw std::runtime_error("poison");
    throw Exit{atom("poison")};
  }

  Term read() const {
    const Term stamp = journal::now();
    journal::record("snapshot", id_, instance_,
                    {{atom("stamp"), stamp}, {atom("values"), values()}});
    return tuple(atom("state"), instance_, stamp);
  }

  Term values() const { return as_term(state.values); }

  void load_state(const Term& saved) override {
    Actor::load_state(saved);
    journal::record("adopt", id_, instance_, {{atom("values"), values()}});
  }

  void terminate(const Term& reason) override {
    journal::record("exit", id_, instance_, {{atom("reason"), reason}});
  }

 private:
  static constexpr std::chrono::milliseconds kSlow{50};
  // With this, the old instance serves while the new one starts.
  static constexpr std::chrono::milliseconds kSlowSetup{510};
  static constexpr int kLogBytes = 9000, kLogRepeats = 20;

  Term id_, instance_;
};
SR_HANDLERS(Account, append, slow_append, relay, crash, read, values);

}  // namespace supervisorring::chaos
