// The C++ twin of the server on demand in lib/node/account.ex, with its state, requests and
// records.
#pragma once

#include "journal.h"
#include "supervisorring/actor.h"

namespace supervisorring::chaos {

struct Entries {
  std::vector<std::int64_t> values;
};
SR_STATE(Entries, 1, values);

class Account : public Actor<Account, Entries> {
 public:
  void setup(Term id) {
    id_ = std::move(id);
    instance_ = tuple(atom(process().node_name().atom_name().substr(0, 1)), journal::now());
    journal::record("init", id_, instance_, {});
  }

  Term append(std::int64_t value) {
    journal::record("apply", id_, instance_, {{atom("value"), integer(value)}});
    state.values.insert(state.values.begin(), value);
    return read();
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
  Term id_, instance_;
};
SR_HANDLERS(Account, append, read, values);

}  // namespace supervisorring::chaos
