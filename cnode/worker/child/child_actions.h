// What the strand of a C++ child has its process (native_child.h) do, in this order.
//
// An action with a RequestId is answered by the event Succeeded or Failed.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "otp/node/effect.h"
#include "worker/child/child_events.h"
#include "worker/rows/row_read.h"
#include "worker/server/server_reports.h"

namespace supervisorring {
namespace child_action {

// ---- signals. `to` may also be {global, Name} for the first three. ----

struct Send {
  Term to, message;
};
struct Cast {
  Term to, message;
};
struct Call {
  Term to, message;
  Duration timeout;
  RequestId request;
};
struct Erpc {
  Term node;
  Term mfa;  // {Module, Function, Arguments}
  Duration timeout;
  RequestId request;
};
// These two go through the child's Outlet.
struct CastChild {
  Term supervisor, id, request, meta;
};
struct Publish {
  Term topic, message;
};
struct Reply {
  Term from, value;
};
// The handler has returned without a reply, so a handoff has to wait for one.
struct Defer {
  Term from;
  bool is_passed_on = false;  // Another process will reply, which this one cannot see.
};
struct Monitor {
  Term target, reference;
};
struct Demonitor {
  Term reference;
};
struct Link {
  Term pid;
};
struct Unlink {
  Term pid;
};
struct TrapExits {
  bool traps;
};
struct SendExit {
  Term pid, reason;
};

// ---- services of the node ----

// The answer is TimerFired.
struct StartTimer {
  RequestId timer;
  Duration delay;
};
struct CancelTimer {
  RequestId timer;
};
struct Log {
  LogLevel level;
  std::string text;
};
// Both are binaries. Empty content deletes the file.
struct KeepFile {
  Term name, content;
};
struct ClaimEpoch {
  RequestId request;
};
// The replies leave when the state is saved.
struct Checkpoint {
  Term state;  // a binary in the external format
  std::vector<Reply> replies;
  RequestId request = RequestId::none;
};
// memberships.h describes a membership.
struct Join {
  Term membership;
  RequestId request;
};
struct Leave {
  Term membership;
};
// The child keeps only the name of its spec.
struct LeaveAll {};
struct BeginStream {
  Term alias, consumer;
};
struct EndStream {
  Term alias;
  std::optional<Term> last_event;
};
// Answers sys:get_state/1 or sys:get_status/1.
struct ShowState {
  Term from, state;
  bool as_status;
};

// ---- the child's life and handoffs ----

struct InitDone {
  enum class Result : std::uint8_t { ok, ignore, error };
  Result result;
  Term reason = {};           // of an error
  bool awaits_state = false;  // Its setup is suspended.
};
struct SlowSetup {};
// Answers kPreviewRequest.
struct Previewed {
  Term from, state;
};
struct Flushed {
  PauseStep step;
  bool is_idle_server;
};
struct Frozen {
  PauseStep step;
  std::optional<Term> state;
  StatePieces encoded = {};  // of a plain child's state
};
struct StateTooLarge {
  PauseStep step;
  std::string why;
};
struct StateTaken {
  bool is_used = true;  // It is false for a Conflict if the class has no conflict().
};
struct End {
  Term reason;
  std::string text;  // for the log
};

// ---- only of servers on demand, for their front ----

struct ServerFrozen {
  PauseStep step;
  server_report::Contents contents;
};
// The front applies the events together, so they go into one write.
struct ServerReport {
  std::vector<ServerEvent> events;
  bool is_idle_server = false;
  RequestId request = RequestId::none;  // It is answered when everything is saved.
};
// The answer is the read's result, or the text with which the store has refused it.
struct ReadRows {
  std::shared_ptr<RowRead> read;
  RequestId request;
};

using Any = std::variant<Send, Cast, Call, Erpc, CastChild, Publish, Reply, Defer, Monitor,
                         Demonitor, Link, Unlink, TrapExits, SendExit, StartTimer, CancelTimer, Log,
                         KeepFile, ClaimEpoch, Checkpoint, Join, Leave, LeaveAll, BeginStream,
                         EndStream, ShowState, InitDone, SlowSetup, Previewed, Flushed, Frozen,
                         StateTooLarge, StateTaken, End, ServerFrozen, ServerReport, ReadRows>;

}  // namespace child_action

using ChildAction = child_action::Any;

}  // namespace supervisorring
