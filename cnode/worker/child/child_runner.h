// ChildRunner: the steps in which a plain C++ child (plain_runner.h) and a server on demand
// (worker/server/server_runner.h) differ. The strand decides when each step is due.
//
// All methods run on the child's strand. Those with a body here matter only to a server.
#pragma once

#include <optional>

#include "supervisorring/gen_server.h"
#include "worker/child/child_actions.h"

namespace supervisorring {

class ChildRunner {
 public:
  virtual ~ChildRunner() = default;

  // ---- the start ----
  virtual void before_init() {}
  virtual void first_init_done() {}
  // Gives the object its state, if there is one. Throws what the object throws.
  virtual void activate(const std::optional<Term>& state) = 0;
  // A candidate's setup() has ended. Throws what the object throws.
  virtual void finish_setup() {}
  // Two results are identical if the object would start in the same way from both states.
  virtual Term comparable(const Term& state) const { return state; }
  // The commit of a handoff has brought the state with which the object has started. Returns false
  // if the object has to start again nevertheless.
  virtual bool confirm_start(const Term& /*state*/) { return true; }
  // Another object is about to replace this one.
  virtual void discard_object(const Term& /*reason*/) {}

  // ---- one event. serve() and merge() throw what the object throws ----
  virtual void serve(const GenServer::From&, const Term& request, WallMs deadline) = 0;
  // Precedes any message but a call. Returns false if it is not for the object.
  virtual bool begin_message(const Term& /*message*/) { return true; }
  virtual void begin_timer(const Term& /*message*/) {}
  virtual void begin_continuation() {}
  // Passes the state of a duplicate to conflict().
  virtual void merge(const Term& state) = 0;
  virtual void handler_stops(Term reason) = 0;
  // The handler is not done before the store has answered, and no other one may run.
  virtual bool awaits_rows() const { return false; }
  virtual bool brings_rows(const ChildEvent&) const { return false; }
  // Follows each event while the child runs.
  virtual void finish_job() {}
  // The running child has crashed. Returns false if that ends it.
  virtual bool survive(const Term& /*reason*/) { return false; }

  // ---- for the object's code ----
  virtual void reply(const Term& from, Term value) = 0;
  // Has the state saved soon, and the reply sent after that.
  virtual void checkpoint(std::optional<child_action::Reply>) = 0;
  // Calls save_state(), and throws what that throws. The request is answered after the write.
  virtual void save_now(RequestId) = 0;

  // ---- handoffs and the end ----
  // A passivation would end nothing that the object has begun.
  virtual bool is_idle() const { return false; }
  // The child handles no more messages, and ends when its state is saved.
  virtual bool is_stopping() const { return false; }
  // It may begin a read of rows, for which the Freeze then waits.
  virtual void before_freeze() {}
  // Returns the answer to a Freeze that takes the state. Throws what the object throws.
  virtual ChildAction freeze(PauseStep) = 0;
  // Returns the event that stops a child that traps exits, behind its earlier messages.
  virtual ChildEvent stop_event(const Term& reason) const = 0;
  // These come before and after the last terminate().
  virtual void close() {}
  virtual void log_end(const Term& /*reason*/, bool /*is_starting*/) {}
};

}  // namespace supervisorring
