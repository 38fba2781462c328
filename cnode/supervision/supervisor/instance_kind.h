// InstanceKind: how one kind of instance follows the commands of a handoff
// (placement/handoff/protocol.h). There are three kinds:
//
//   a BEAM process             The BEAM's gate executes each command.
//   C++ on a C node            The instance holds its messages itself.
//   C++ beside a BEAM          The gate holds its requests. The instance goes on answering, since
//                              migrate calls it, until a step needs it paused.
//
// Each command but resume() ends with SupParts::report() or fail().
#pragma once

#include <memory>

#include "supervision/supervisor/state_carriers.h"

namespace supervisorring {

class InstanceKind {
 public:
  using Ticket = handoff::Ticket;

  explicit InstanceKind(const SupParts& parts) : parts_(parts) {}
  virtual ~InstanceKind() = default;

  virtual void pause(ProcessContext&, const Ticket&, const handoff::Pause&) = 0;
  virtual void transfer(ProcessContext&, const Ticket&, const handoff::Transfer&) = 0;
  virtual void stop(ProcessContext&, const Ticket&, const Term& pid) = 0;
  virtual void resume(ProcessContext&, const Ticket&, const Term& pid) = 0;
  virtual void retire(ProcessContext&, const Ticket&, const handoff::Retire&) = 0;
  virtual void passivate(ProcessContext&, const Ticket&, const Term& pid) = 0;

  // These end a command, mostly when the gate has executed its part.
  virtual void paused(ProcessContext&, const Ticket&, handoff::Done);
  virtual void transferred(ProcessContext&, const Ticket&, const handoff::Done&);
  void passivated(ProcessContext&, const Ticket&, const Term& pid);
  void stays_active(ProcessContext&, const Ticket&, const Term& pid);

 protected:
  // The gate terminates a BEAM process itself.
  virtual void end_passivated(ProcessContext&, const ChildSpec&, const Term& /*pid*/) {}

  const SupParts& parts_;
  SupervisorState& sup_ = parts_.sup;
};

std::unique_ptr<InstanceKind> beam_instances(const SupParts&);
// Returns the kind that C++ instances have on this member.
std::unique_ptr<InstanceKind> native_instances(const SupParts&, InstanceKind& beam, StateCarriers&);

// Pauses a C++ instance first, unless it holds its messages already.
void when_paused(ProcessContext&, const SupParts&, const Term& pid, const ProcessWork& then);

// Takes the atom by which the shim says which function has run.
handoff::Callback callback_named(const Term&);

}  // namespace supervisorring
