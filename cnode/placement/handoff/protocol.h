// The vocabulary of a handoff: the messages between its source and its target, and the commands
// that each of them gives to whatever runs the child's instances.
//
// source.h and target.h are the two halves of the state machine. docs/internals/architecture.md has
// a sequence diagram, and protocol.md the grammar.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "cluster/member/defaults.h"
#include "otp/supervisor/state_pieces.h"
#include "supervisorring/term.h"
#include "supervisorring/time.h"

namespace supervisorring {

// The time for a step of a handoff in which no code of the user runs.
inline constexpr Duration kMoveStepTimeout = std::chrono::seconds(20);

namespace handoff {

// A server waits this long for its deferred replies before it moves. That is twice the default
// timeout of a call, and a third of the default time for a graceful stop.
inline constexpr Duration kLongestReplyWait = std::chrono::seconds(10);

// One attempt. Its source counts from a random number, so no two programs use the same one.
enum class Number : std::int64_t {};

struct Instance {
  Term pid;
  Term access = {};     // the pid for migrate and conflict, which differs for a paused C++ child
  bool native = false;  // a C++ child
};

// For how long an instance has run, together with those that have handed it their state.
using History = std::optional<Duration>;

// ---- messages --------------------------------------------------------------------------------

enum class Intent : std::uint8_t {
  start,   // start a candidate: an instance that serves nobody until the commit
  ask,     // only say whether one would be started
  shadow,  // start a candidate from the saved state that has diverged from the holder's
};

// From the source.
struct Offer {
  Term spec;
  Intent intent = Intent::start;
  bool native = false;  // from a C node
  Term holder = {};     // the C++ instance that serves meanwhile, if a setup may ask for its state
  bool is_fallback = false;  // The target is not the owner, which cannot take the child.
};
struct Commit {
  Term candidate;   // its pid, or [] in a merge
  Term state;       // {State} from save_state(), [], or kInPieces
  Term lineage;     // the saved states that the transferred state includes
                    // (storage/interface/saved_states.h)
  Term claim = {};  // as SavedStates::offer_claim() gives it
  History history = {};
  // In a merge: unless a conflict function takes the state, the target's instance has to give way.
  bool outranks = false;
};
struct Open {};
struct Abort {};
// A part of a large state, ahead of the commit. The next one follows when the target has answered.
struct Piece {
  std::size_t offset, total;
  Term bytes;
};

// From the target.
// It also answers the repeat of an offer whose candidate is still starting.
struct Vacant {};
struct Started {
  Instance candidate;
  bool is_held = false;  // It handles nothing before the commit. Only an offer with a holder asks.
};
// The target has an instance already, and has paused it for a merge.
struct Running {
  Instance instance;
  Term lineage = {};  // of that instance
  History history = {};
};
// The reason for refusing a static child that the target's code lacks.
inline constexpr const char* kNotDefined = "not_defined";
// The tag of {declined, Reason}: the owner leaves the child to a fallback (manager/fallbacks.h).
inline constexpr const char* kDeclined = "declined";
struct Refused {
  Term why;  // an atom if the target is only not ready, otherwise that tuple or a text
};
struct Taken {
  bool merged = true;  // false: the C++ child that stays has no conflict()
};
struct NextPiece {};

using Step = std::variant<Offer, Commit, Open, Abort, Piece, Vacant, Started, Running, Refused,
                          Taken, NextPiece>;

struct Message {
  Term id;
  Number number;
  Step step;
};

Term to_term(const Message&);
Message read_message(const Term&);  // throws BadTerm

// ---- commands --------------------------------------------------------------------------------

enum class Side : std::uint8_t { source, target };
enum class Callback : std::uint8_t { none, migrate, conflict };

// Holds new requests, and waits for the open ones. A crash from here on restarts nothing.
struct Pause {
  Term pid;
  bool suspend;  // the instance is not to handle any other message either
};
// In a merge, the instance with the longer history.
enum class Longer : std::uint8_t { unknown, from, to };
// Carries the state from `from` to `to`, and then suspends the paused one of them.
struct Transfer {
  Term spec;
  Instance from, to;
  Callback callback;
  bool from_shadow = false;  // `to` is the paused instance
  Longer longer = Longer::unknown;
};
// Terminates the paused instance, and goes on holding its requests.
struct Stop {
  Instance instance;
};
// Ends a pause. It is not answered.
struct Resume {
  Term pid;
};
// Passes the held requests on to the successor, and terminates the instance.
struct Retire {
  Instance instance;
  Term successor;
  bool by_pid;  // the successor's member has no gate for calls
};
struct Start {
  Offer offer;
};
// Makes the candidate the holder. It stays paused.
struct Adopt {
  Term state, lineage;
  Term claim = {};
  History history = {};
};
// Merges the state of a duplicate into the paused instance.
struct Absorb {
  Term pid, state, lineage;
  History history = {};
  bool outranks = false;  // as in Commit. The instance then absorbs nothing without its conflict().
};
// Kills the candidate. It is not answered.
struct Discard {};
// Terminates a paused server on demand without a successor, if it is idle: no request waits for it,
// and it has no timers or subscriptions. Otherwise it stays paused.
struct Passivate {
  Instance instance;
};
// Waits until a server on demand, which is not paused, has no deferred reply open. The server then
// turns new calls back for a moment, so that the next Pause finds none either.
struct AwaitReplies {
  Term pid;
};

// These copy a piece of a large state out of the old instance, and into the new one.
struct ReadPiece {
  Term pid;
  std::size_t offset;
};
struct WritePiece {
  Term pid;
  Piece piece;
};
// Finds out whether migrate or save_state() can carry the state of the running instance.
struct Inspect {
  Instance instance;
};

using Verb = std::variant<Pause, Transfer, Stop, Resume, Retire, Start, Adopt, Absorb, Discard,
                          Passivate, AwaitReplies, ReadPiece, WritePiece, Inspect>;

struct Ticket {
  Side side;
  Term id;
  Number number;
};

struct Command {
  Ticket ticket;
  Verb verb;
};

// The result of a command. A candidate that exits makes its Start fail a second time.
struct Done {
  std::optional<std::string> error = {};
  Instance instance = {};              // Pause, Start
  Term state = {};                     // Transfer, Stop: {State}, {pieces, Size} or []
  Term piece = {};                     // ReadPiece
  Callback callback = Callback::none;  // Transfer, Absorb: the function of the user that ran
  bool disturbed = false;              // Transfer: the instance served another caller meanwhile
  bool idle = false;                   // Pause: Passivate may succeed. Passivate: it has
  bool owes_replies = false;           // Pause: it is a server with deferred replies open
  bool is_held = false;                // Start: as in Started
  History history = {};                // Pause
  bool leaves_state = false;     // Transfer: nothing carries the state, although there is a migrate
  bool carries_nothing = false;  // Inspect
};

// ---- effects ---------------------------------------------------------------------------------

struct Send {
  Term node;
  Message message;
};
// What the next port program has to know of a handoff. nullopt: nothing any more.
struct Record {
  Term id;
  std::optional<Term> value;
};
// A state is lost, which is never to happen in silence.
struct Dropped {
  Term id;
  std::string cause;
  Term lineage = {};  // the saved states that go with it, so that no restart brings them back
};

using Effect = std::variant<Send, Command, Record, Dropped>;
using Effects = std::vector<Effect>;

}  // namespace handoff
}  // namespace supervisorring
