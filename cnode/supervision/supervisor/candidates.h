// HandoffCandidates: starts, adopts and discards the new instances of handoffs, on their target.
//
// A C++ candidate is held after its init. If a migrate function is to call it, it runs tentatively
// with the stored state. Otherwise it waits for the state that the commit brings.
#pragma once

#include "supervision/supervisor/local_starts.h"

namespace supervisorring {

class HandoffCandidates {
 public:
  using Ticket = handoff::Ticket;

  HandoffCandidates(const SupParts& parts, LocalStarts& starts, Takeovers& takeovers)
      : parts_(parts), starts_(starts), takeovers_(takeovers) {}

  void start(ProcessContext&, const Ticket&, const handoff::Offer&);
  void adopt(ProcessContext&, const Ticket&, const handoff::Adopt&);
  // The BEAM has made the candidate the holder.
  void adopted(ProcessContext&, const Ticket&);
  // It is killed, so that its terminate saves nothing.
  void discard(ProcessContext&, const Ticket&);
  void exited(ProcessContext&, const InstanceTable::Entry&, const Term& reason);

 private:
  using Entry = InstanceTable::Entry;
  using Release = child_event::Release;

  Entry* find(const Ticket&);
  void started(ProcessContext&, const Entry&);
  void prepare(ProcessContext&, const Entry&);
  void preview(ProcessContext&, const Candidacy&, const ProcessWork& then);
  void release(ProcessContext&, const Ticket&, Release, const ProcessWork& then);
  void release_stored(ProcessContext&, const Ticket&, Release::Kind, const ProcessWork& then);
  CallContinuation awaiting_release(const Ticket&, const ProcessWork& then);

  const SupParts& parts_;
  SupervisorState& sup_ = parts_.sup;
  LocalStarts& starts_;
  Takeovers& takeovers_;
};

}  // namespace supervisorring
