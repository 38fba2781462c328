#pragma once
#include <supervisorring/worker.h>

class Counter : public supervisorring::GenServer {
  CallReaction handle_call(const supervisorring::Term&, const From&) override {
    return reply(supervisorring::integer(++count_));
  }
  std::optional<supervisorring::Term> save_state() override {
    return supervisorring::integer(count_);
  }
  void load_state(const supervisorring::Term& state) override { count_ = state.to_int64(); }
  std::int64_t count_ = 0;
};
