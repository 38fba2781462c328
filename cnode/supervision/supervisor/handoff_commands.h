// HandoffCommands: executes the commands of a handoff (placement/handoff/protocol.h) for one local
// supervisor, and reports their results to the child manager.
//
// It keeps the Supervisor, the InstanceTable and the store up to date. What is done to an instance
// depends on its InstanceKind, and HandoffCandidates has the new ones.
#pragma once

#include <memory>

#include "supervision/supervisor/candidates.h"
#include "supervision/supervisor/instance_kind.h"

namespace supervisorring {

class HandoffCommands {
 public:
  using Ticket = handoff::Ticket;

  HandoffCommands(const SupParts& parts, HandoffCandidates& candidates)
      : parts_(parts), candidates_(candidates) {}

  void execute(ProcessContext&, const handoff::Command&);
  // The BEAM's gate has executed a verb.
  void gate_done(ProcessContext&, const Ticket&, const Term& result);

 private:
  void run(ProcessContext&, const Ticket&, const handoff::Inspect&);
  void run(ProcessContext&, const Ticket&, const handoff::Pause&);
  void run(ProcessContext&, const Ticket&, const handoff::AwaitReplies&);
  void run(ProcessContext&, const Ticket&, const handoff::Transfer&);
  void run(ProcessContext&, const Ticket&, const handoff::ReadPiece&);
  void run(ProcessContext&, const Ticket&, const handoff::WritePiece&);
  void run(ProcessContext&, const Ticket&, const handoff::Resume&);
  void run(ProcessContext&, const Ticket&, const handoff::Retire&);
  void run(ProcessContext&, const Ticket&, const handoff::Absorb&);
  void absorbed(ProcessContext&, const Ticket&, const handoff::Absorb&, handoff::Callback);

  bool is_native(const Term& id) const;
  InstanceKind& kind(bool is_native) {
    return is_native || !parts_.is_beside_beam() ? *native_ : *beam_;
  }

  const SupParts& parts_;
  SupervisorState& sup_ = parts_.sup;
  HandoffCandidates& candidates_;
  StateCarriers carriers_{parts_};
  const std::unique_ptr<InstanceKind> beam_ = beam_instances(parts_);
  const std::unique_ptr<InstanceKind> native_ = native_instances(parts_, *beam_, carriers_);
};

}  // namespace supervisorring
