// StrandStart: takes a C++ child from init() until it runs, and answers its start.
//
// A child that is started held waits for a Release with its state. The candidate of a handoff may
// get an early one, so that a slow setup() does not pause the callers. If the commit then brings
// another state, the child starts again with a new object.
//
// It is a part of the strand's Work, and each method takes that strand. Those that may change the
// strand's state return the next one.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <vector>

#include "supervisorring/gen_server.h"
#include "supervisorring/time.h"
#include "worker/child/child_events.h"

namespace supervisorring {

enum class StrandState : std::uint8_t { fresh, held, running, frozen, ended };

class StrandStart {
 public:
  // Makes the first object.
  [[nodiscard]] StrandState begin(ChildStrand&);
  // Throws what the object throws.
  [[nodiscard]] StrandState release(ChildStrand&, const child_event::Release&, StrandState before);
  // Follows each event while the start is unanswered.
  [[nodiscard]] StrandState resume(ChildStrand&);
  // Precedes a checkpoint for which the object waits.
  [[nodiscard]] StrandState before_checkpoint(ChildStrand&);
  // Returns true if the checkpoint has to wait for the commit, which then takes it.
  bool defers_checkpoint(RequestId);
  // The child ends.
  void fail(ChildStrand&, const Term& reason);

  // The answer waits for a suspended setup(). Meanwhile the child is `running`, so that it gets its
  // own answers, but any end of it is a failed start.
  bool is_unanswered() const { return unanswered_ != Unanswered::nothing; }
  bool is_over() const { return !is_unanswered() && !early_ && !is_tentative_; }

  // The child is a candidate that runs before its commit, so its messages are those of migrate.
  bool is_tentative() const { return is_tentative_; }

  // Tells the process if the object's code has run for long since then.
  static void note_setup_time(ChildStrand&, Instant began);

 private:
  enum class Unanswered : std::uint8_t { nothing, init, release };
  // The setup() or activate() of a candidate has seen a state that its commit may replace.
  struct Early {
    std::vector<Term> states;  // They are different forms of that one state.
    bool is_preview = false;
    std::optional<RequestId> checkpoint = {};  // The setup's checkpoint waits for the commit.
  };

  [[nodiscard]] StrandState load(ChildStrand&, const child_event::Release&);
  [[nodiscard]] StrandState answer_or_wait(ChildStrand&, Unanswered);
  [[nodiscard]] StrandState answer(ChildStrand&, StrandState);
  static bool has_started_with(ChildStrand&, const Early&, const Term& state);
  void start_again(ChildStrand&);
  bool is_previewing() const { return early_ && early_->is_preview; }

  std::unique_ptr<Early> early_;
  // The setup() was first suspended then. What it awaits also runs while the child is held.
  std::optional<Instant> suspended_since_;
  Unanswered unanswered_ = Unanswered::nothing;
  bool is_tentative_ = false;
};

}  // namespace supervisorring
