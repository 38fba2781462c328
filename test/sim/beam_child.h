// BeamChild: a gen_server on a simulated BEAM that has a counter's state, together with its keeper.
//
// Its row has to be added before it runs. It answers the calls
// {sys, suspend | resume | watch | take_mailbox} itself.
#pragma once

#include <deque>

#include "beam_shim.h"

namespace supervisorring::sim {

class BeamChild : public Process {
 public:
  BeamChild(ShimPtr shim, Term id)
      : shim_(std::move(shim)), home_(*shim_->config.counters), id_(std::move(id)) {}

  void started(ProcessContext&) final;
  void handle_message(ProcessContext&, const Term& message) final;
  void ended(ProcessContext&, const Term& reason) final;

 protected:
  // Leads to finish_init() or to an exit.
  virtual void init(ProcessContext&) = 0;
  virtual void handle(ProcessContext&, const Term& message) = 0;

  void finish_init(ProcessContext&);
  void stop(ProcessContext& context, const Term& reason) {
    busy_ = true;
    context.exit(reason);
  }
  // Takes the oldest message that is no system message.
  std::optional<Term> receive();
  // The process handles nothing else until the store has answered.
  void ask_store(ProcessContext&, const char* function, std::vector<Term> arguments,
                 Shim::Answered then);

  const ShimPtr shim_;
  const CounterHome& home_;
  const Term id_;
  CounterState state_{shim_->config.counters, id_};
  bool disturbed_ = false;  // another caller has got in since `watch`

 private:
  static bool is_call(const Term& message) { return message.is_tagged("$gen_call", 3); }
  static bool is_system(const Term& message) {
    return is_call(message) && message[2].is_tagged("sys", 2);
  }
  void go_on(ProcessContext&);
  Term handle_system(const Term& request);

  std::deque<Term> mailbox_;
  bool counted_ = false, busy_ = true, suspended_ = false;
};

}  // namespace supervisorring::sim
