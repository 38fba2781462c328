// PlainRunner: runs the object of a C++ child that is no server on demand, as a gen_server.
//
// It has no state, so that it costs a child no memory: one object serves all of them, and works on
// the strand that the calling thread runs.
#pragma once

#include "worker/child/child_runner.h"

namespace supervisorring {

// Returns the state's external form, or the refusal if that is larger than the limit.
Result<Bytes> encode_state_within(std::size_t limit, const Term& state);

class PlainRunner final : public ChildRunner {
 public:
  static PlainRunner& shared();

  void activate(const std::optional<Term>& state) override;
  void serve(const GenServer::From&, const Term& request, WallMs deadline) override;
  void merge(const Term& state) override;
  void handler_stops(Term reason) override;
  void reply(const Term& from, Term value) override;
  // The state is saved at the end of this turn, once for all handlers that want it.
  void checkpoint(std::optional<child_action::Reply>) override;
  void save_now(RequestId) override;
  ChildAction freeze(PauseStep) override;
  ChildEvent stop_event(const Term& reason) const override { return child_event::Stop{reason}; }
};

}  // namespace supervisorring
