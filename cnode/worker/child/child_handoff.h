// ChildHandoff: a C++ instance from its pause until it is resumed, or has passed its messages on.
//
// It gets all messages of the instance meanwhile. Each one is handled, or forwarded to the
// successor, once and in order. It runs in the child's process.
#pragma once

#include <deque>
#include <optional>

#include "otp/node/process.h"
#include "worker/child/child_strand.h"
#include "worker/child/native_command.h"

namespace supervisorring {

// A pause holds a server's requests this long for a deferred reply, counted from the call. For a
// later one, the server is resumed (placement/handoff/source.h).
inline constexpr Duration kDeferredGrace = std::chrono::milliseconds(500);

bool is_gen_call(const Term& message);
// Returns {State}, or a binary that says why another member could not receive that.
Term previewed_state(const Term& state);

// Returns the process that has the local name of a candidate on a C node until that has its state,
// or [] if it cannot be spawned.
//
// A call to the name exits with `noproc`, as it did before the candidate was started. Only a
// migrate function gets through, and so does every message that is not a call. The candidate kills
// this process. Beside a BEAM, erl/supervisor/supervisorring_stand_in.erl does the job.
Term spawn_stand_in(ProcessContext& candidate, const Term& name);

class ChildHandoff {
 public:
  enum class Phase : std::uint8_t {
    flushing,  // The messages from before the pause are being handled.
    draining,  // Open calls are being answered, so only requests are held.
    paused,    // Only what comes by the way in is handled.
    freezing,
    frozen,      // Nothing is handled. An unseal leads back to `paused`.
    halted,      // The code has terminated, and the process stays to hold the messages.
    forwarding,  // They go to the successor.
  };

  // What it needs of the child.
  class Child {
   public:
    virtual void enqueue(ProcessContext&, Term&& message) = 0;
    virtual void refuse(ProcessContext&, const Term& message) = 0;
    virtual bool has_open_calls(Instant now) const = 0;
    virtual void pass_names_to(ProcessContext&, const Term& successor) = 0;
    virtual void finish_end(ProcessContext&) = 0;

   protected:
    ~Child() = default;
  };
  struct Parts {
    Child& child;
    ChildStrand& strand;
    PauseStep& last_step;  // It counts on through all handoffs of the child.
    Term control;
    bool is_server, has_proxy;
  };

  // Answers `from` with the way in when the child is paused, a private pid by which migrate reaches
  // it. flush() has to follow. Returns null if there is no room for that process.
  static std::unique_ptr<ChildHandoff> begin(ProcessContext&, const Parts&, const Term& from,
                                             Duration patience);
  void flush();
  // `from` is [] unless the command is a call.
  void handle_command(ProcessContext&, const Term& from, const Term& command);
  void take(ProcessContext&, Term&& message);
  void unseal();
  bool may_resume() const { return !successor_.is_pid() && phase_ != Phase::halted; }
  void resume(ProcessContext&);

  // ---- reports of the child ---------------------------------------------------------------------
  void flushed(ProcessContext&, PauseStep, bool is_idle);
  void check_drained(ProcessContext&);
  void frozen(ProcessContext&, const child_action::Frozen&);
  void not_frozen(ProcessContext&, const child_action::StateTooLarge&);
  // The code has terminated. Returns false if the process has to stay for now.
  bool may_end(ProcessContext&, bool has_other_work);

  Phase phase() const { return phase_; }
  const Term& way_in() const { return way_in_; }
  const Term& successor() const { return successor_; }
  const std::deque<Term>& waiting() const { return waiting_; }
  bool has_open_forwards() const { return open_forwards_ > 0; }

 private:
  ChildHandoff(Parts parts, Term way_in) : parts_(std::move(parts)), way_in_(std::move(way_in)) {}

  void pause_is_late(ProcessContext&);
  void freeze(const Term& from, bool with_state);
  // Returns true if somebody waits for the state that this freeze has taken.
  bool finish_freeze(ProcessContext&, PauseStep);
  void terminate();
  void begin_forwarding(ProcessContext&);
  void forward(ProcessContext&, const Term& message);
  void answer(ProcessContext&, const CallResult&);
  void remind(ProcessContext&, Duration after, NativeCommand) const;
  PauseStep next_step();

  const Parts parts_;
  const Term way_in_;
  Phase phase_ = Phase::flushing;
  PauseStep step_{};           // of the last flush or freeze
  std::optional<Term> asker_;  // who waits for the answer to the last command
  std::deque<Term> waiting_;
  std::size_t bytes_ = 0;  // of those
  bool was_idle_ = false;  // when it had handled the messages from before the pause
  StatePieces pieces_;     // of a large state, while it is frozen
  Term successor_;
  std::size_t open_forwards_ = 0;
  bool is_past_limit_ = false;  // of the forwarding
};

}  // namespace supervisorring
