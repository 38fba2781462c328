// ServerFront: the *front* of a C++ server on demand. It runs in the child's process on the node's
// thread and runs no user code, so it admits, saves and replies while a callback runs. Its ledger
// (server_ledger.h) has the open calls and the next write. The *handler* (server_layer.h) runs the
// callbacks, and reports each as a *step*.
//
// erl/server/supervisorring_front.erl does the same for a module. A server in any language has
// these states and transitions, which server_conformance_SUITE checks:
//
//   activating
//     -> idle        `activate` returns. A change is saved with the first step.
//     -> closing     It fails. The supervisor takes over, and may back off.
//   idle
//     -> running     A message is queued. The handler gets it, unless it is a late call.
//     -> running     A write that effects wait for is acknowledged. The handler runs them before
//                    the next message.
//     -> closing     The supervisor passivates the server.
//   running
//     -> idle        The callback returns. Its state is the last good one, and its replies go to
//                    the ledger. `continue` leads to running instead, and `stop` to closing.
//     -> activating  It raises, exits, dies by a link or makes the state too large. Its call and
//                    the deferred calls fail. A new handler starts from the last good state.
//     -> activating  A call or cast returns an abnormal `stop`. Its state and reply count, and a
//                    new handler starts from that state.
//     -> activating  It returns after deleting its own id. A new handler starts from the initial
//                    state, which is saved with the reply.
//     -> activating  The module has a new version, and the state cannot be upgraded in place. The
//                    message is queued again for a new handler.
//     -> running     The module is missing, and the handler waits for it. A call is then queued
//                    again, since it may be late.
//   idle or running
//     -> closing     The handler dies a fourth time with no call or cast in between.
//   closing
//     -> ended       Everything is saved, and `terminate` runs.
//   any state
//     -> ended       A write fails. Its callers retry at the next instance.
//
// A handoff that finds deferred calls resumes the server, and calls '$await_replies'. The front
// replies when it has none left. For kTimeToPause it then answers new calls as `late`, so that they
// cannot overtake the next pause.
#pragma once

#include <cstdint>
#include <initializer_list>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "otp/node/process.h"
#include "worker/child/child_strand.h"
#include "worker/server/server_ledger.h"

namespace supervisorring {

class NativeChild;

class ServerFront {
 public:
  ServerFront(ProcessContext&, NativeChild&, ServerOptions);

  // These return false if the message is not theirs. Only take() keeps to the order of the queue.
  bool handle_at_once(ProcessContext&, const Term& message);
  bool take(ProcessContext&, const Term& message);
  void take_report(ProcessContext&, const child_action::ServerReport&);
  // Completes the record, and hands it to the child once everything is saved.
  void frozen(ProcessContext&, const child_action::ServerFrozen&);
  void read_rows(ProcessContext&, const child_action::ReadRows&);
  void set_worker_traps_exits(bool traps) { worker_traps_exits_ = traps; }
  // Begins the write that erases delivered messages, which nobody waits for.
  void shut_down(ProcessContext&);
  // `from` is that of the last call of the application that is open, or [].
  void set_last_call(const Term& from);
  // The process ends without passing its mailbox on. `held` are the casts of a pause.
  void log_dropped_casts(ProcessContext&, std::int64_t held);
  bool is_settled() const { return ledger_.is_settled(); }
  bool is_deleted() const { return ledger_.is_deleted(); }

 private:
  struct Load {
    std::int64_t retries = 0, refusals = 0, crashes = 0;
    Duration slowest{};
    std::optional<Term> crash_reason = {};
    std::optional<server::Fullness> fullness = {};
  };

  // Returns the time for the ledger, and tells it how far that is in doubt.
  WallMs wall_now(ProcessContext&);
  bool answer_at_once(ProcessContext&, const Term& from, const Term& request);
  bool is_at_rest() const;
  void admit(ProcessContext&, const Term& message);
  void apply(ProcessContext&, const ServerEvent&);
  void callback_returned(ProcessContext&);
  void activated(ProcessContext&);
  void look_for_later_class(ProcessContext&, const Term& repeatable);
  void warn(ProcessContext&, const std::string& text);
  void warn_of_retry(ProcessContext&, const ServerCall&);
  void send_acks(ProcessContext&);
  void advance(ProcessContext&);
  void release_handoff(ProcessContext&);
  void send_replies(ProcessContext&);
  void begin_write(ProcessContext&, const ServerLedger::Write&);
  void written(ProcessContext&, const StoreResult&, UnsavedRows::Made);
  void continue_read(ProcessContext&, const child_action::ReadRows&);
  void settled(ProcessContext&);
  Term passivation_reason(ProcessContext&);
  void await_erasure(ProcessContext&);
  std::optional<Duration> idle_for(ProcessContext&);
  void remind(ProcessContext&, const char* what, Duration);
  void reminded(ProcessContext&, const Term& what);
  Load& load_report(ProcessContext&);
  void count(ProcessContext&, const char* event, std::int64_t Load::*);
  void emit(ProcessContext&, const char* event,
            std::initializer_list<std::pair<const char*, std::int64_t>> measurements);
  void note_running(ProcessContext&);
  void note_duration(ProcessContext&, Duration took);
  void report_load(ProcessContext&);
  void tell(ProcessContext&, const char* tag, const Term& value);

  NativeChild& child_;
  const ServerOptions options_;
  ServerLedger ledger_;
  const Instant started_at_;
  Instant used_at_;
  Duration write_time_{};  // a moving average
  Term waiting_handoff_;   // the From of '$await_replies', or []
  Term last_call_;
  Instant turns_back_until_{};
  std::int64_t open_casts_ = 0;  // They are queued or running.
  std::int64_t open_reads_ = 0;  // of rows
  std::optional<Load> load_;
  std::int64_t served_ = 0;  // requests since the last report of a crash
  // It is set only for a handler that is suspended, or that StuckCallbacks has noticed.
  std::optional<Instant> running_since_;
  // No call is admitted before the saved requests have been loaded.
  std::vector<Term> before_activation_;
  bool is_active_ = false, is_terminating_ = false, worker_traps_exits_ = false;
  bool awaits_erasure_ = false;  // its reminder runs
  server::Fullness message_fullness_;
  bool has_many_rows_ = false;
  bool has_no_later_class_ = false;  // Its supervisor has said so.
  // It has no timers, monitors or contacts that a passivation would end.
  bool only_serves_ = false;
  // These wait until everything is saved.
  std::vector<RequestId> checkpoints_;
  std::optional<child_action::ServerFrozen> frozen_;
  std::optional<Term> stop_reason_;
};

}  // namespace supervisorring
