// What the process of a C++ child (native_child.h) tells the strand that runs its code.
#pragma once

#include <cstdint>
#include <optional>
#include <utility>
#include <variant>

#include "otp/supervisor/state_pieces.h"
#include "supervisorring/term.h"
#include "worker/server/server_protocol.h"

namespace supervisorring {

// Names a timer, or something that the child's code waits for. The strand counts these.
enum class RequestId : std::uint64_t { none };
// Tells the answer to a flush or freeze from that to an earlier one. The process counts these.
enum class PauseStep : std::uint64_t { none };

namespace child_event {

// ---- These wait their turn in the mailbox. ----

struct Message {
  Term term;
  WallMs deadline{};  // Only a call that waits at a server on demand has one.
};
struct TimerFired {
  RequestId timer;
};
struct Succeeded {
  RequestId request;
  Term value = {};
};
struct Failed {
  RequestId request;
  Term reason;
};
// Asks for Flushed, which shows that all earlier messages have been handled.
struct Flush {
  PauseStep step;
};
struct StopWhenSaved {
  Term reason;
};

// ---- These are usually urgent. ----

// A child that traps exits handles its earlier messages first.
struct Stop {
  Term reason;
  bool is_handoff = false;
};
// Ends the child, whatever waits.
struct Abort {
  Term reason;
};
// A link of a server on demand has broken, which costs it only its object.
struct Crash {
  Term reason;
};
// No message is handled until Unfreeze. The answer is Frozen, ServerFrozen or StateTooLarge.
struct Freeze {
  PauseStep step = PauseStep::none;
  bool takes_state = true;
};
struct Unfreeze {};
// Lets a held child begin, with this state. The answer is StateTaken.
struct Release {
  // Unless it is final, the commit of a handoff brings another one. A tentative child runs until
  // then, and one with a preview is held again after its setup.
  enum class Kind : std::uint8_t { final, tentative, preview };
  std::optional<Term> state = {};
  Kind kind = Kind::final;
  StatePieces pieces = {};  // in place of the state
  Term example = {};        // the record of another server, which the class must be able to hold
};
// Offers the state of a duplicate that ends. The answer is StateTaken.
struct Conflict {
  Term state;
  StatePieces pieces = {};  // in place of the state
};
// So many more functions of after_save() may run.
struct EffectsDue {
  std::uint64_t count;
};

using Any = std::variant<Message, TimerFired, Succeeded, Failed, Flush, StopWhenSaved, Stop, Abort,
                         Crash, Freeze, Unfreeze, Release, Conflict, EffectsDue>;

inline Any answer(RequestId request, bool has_succeeded, Term value) {
  if (has_succeeded) return Succeeded{request, std::move(value)};
  return Failed{request, std::move(value)};
}

}  // namespace child_event

using ChildEvent = child_event::Any;

}  // namespace supervisorring
