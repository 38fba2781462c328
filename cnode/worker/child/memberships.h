// Memberships: the :pg groups, PubSub topics and :global names of one C++ instance.
//
// Each is held by a delegate, a process on a BEAM member that passes on what it gets
// (erl/supervisor/supervisorring_delegate.erl). All instances of a child share it, so it stays
// through a handoff. If it ends, another one is started, for as long as that takes.
//
// A membership is `joining` until a delegate has it. Then it is `held`, or `rejoining`. When the
// instance forwards to its successor it is `passing`, until the delegate sends nothing more here.
#pragma once

#include <map>
#include <vector>

#include "otp/node/process.h"
#include "worker/child/native_process.h"

namespace supervisorring {

class Memberships {
 public:
  // `beams` outlives this object, which lives as long as the instance's process.
  Memberships(const NativeRuntime::Beams& beams, SupervisedChild child, bool is_candidate)
      : beams_(beams), child_(std::move(child)), is_candidate_(is_candidate) {}

  // A membership is {pg, Scope, Group}, {pubsub, Name, Topic} or {global, Name}.
  void join(ProcessContext&, const Term& membership, CallContinuation then);
  void leave(ProcessContext&, const Term& membership);
  void leave_all_but(ProcessContext&, const Term& kept);
  void pass_to(ProcessContext&, const Term& successor);
  bool is_passing() const;
  // False: the message is for the child.
  bool handle_message(ProcessContext&, const Term& message);

 private:
  enum class State : std::uint8_t { joining, held, rejoining, passing };
  struct Entry {
    State state = State::joining;
    Term attempt;  // a reference that tells the answers and timers of this entry from older ones
    Term delegate, monitor;
    std::vector<CallContinuation> waiting;
    bool has_warned = false;
  };
  using Entries = std::map<Term, Entry, Precedes>;

  Entry* find(const Term& membership, const Term& attempt);
  void attach(ProcessContext&, const Term& membership, std::vector<Term> beams,
              const Term& why_not);
  void attached(ProcessContext&, const Term& membership, const Term& delegate);
  void failed(ProcessContext&, const Term& membership, const Term& why);
  void erase(ProcessContext&, Entries::iterator entry);

  const NativeRuntime::Beams& beams_;
  const SupervisedChild child_;
  const bool is_candidate_;
  Entries entries_;
};

}  // namespace supervisorring
