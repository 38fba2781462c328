// TopSup: the parent of all global supervisors on a node without a BEAM. A process without a name.
//
// It starts each global supervisor, and starts it again when it has ended, but not after an
// auto_shutdown. TopSupHandle adds one later. After too many ends it calls GiveUp: the node
// is to leave the ring, which hands over the other children, and to end.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <unordered_map>

#include "cluster/gossip/ring_view.h"
#include "otp/node/post_box.h"
#include "otp/node/process.h"
#include "otp/supervisor/intensity.h"
#include "otp/util/shared_function.h"
#include "placement/owners/supervisors.h"
#include "supervision/member/process_factory.h"

namespace supervisorring {

// More than `restarts` ends within `period_s` seconds are too many, counted as OTP counts.
struct TopIntensity {
  std::int64_t restarts, period_s;
};

class TopSup;

// Lets the other processes of a node without a BEAM reach its TopSup.
struct TopSupHandle {
  // REQUIRES: the supervisor does not run.
  void start(ProcessContext&, const std::shared_ptr<SupervisorState>&);

  PostBox box;
  TopSup* process = nullptr;  // while the box is open
};

class TopSup : public Process {
 public:
  using GiveUp = SharedFunction<void(ProcessContext&, const std::string& why)>;  // once
  // Without `intensity`, what has ended stays down until other members run it (join_guard.h).
  TopSup(const RingView&, const Supervisors&, ProcessFactory&, TopSupHandle&,
         std::optional<TopIntensity> intensity, GiveUp give_up);

  void started(ProcessContext&) override;
  void handle_message(ProcessContext&, const Term& message) override;
  void ended(ProcessContext&, const Term&) override { handle_.box.close(); }
  // In this process's context.
  void start(ProcessContext&, const std::shared_ptr<SupervisorState>&);

 private:
  void handle_exit(ProcessContext&, const Term& pid);

  const RingView& ring_;
  const Supervisors& supervisors_;
  ProcessFactory& processes_;
  TopSupHandle& handle_;
  const std::optional<TopIntensity> limit_;
  std::optional<RestartIntensity> intensity_;
  const GiveUp give_up_;
  bool gave_up_ = false;
  // By the pid of the global supervisor.
  std::unordered_map<Term, std::shared_ptr<SupervisorState>> running_;
  // By the monitor of a process that still bears one of its names.
  std::unordered_map<Term, std::shared_ptr<SupervisorState>> waiting_;
};

}  // namespace supervisorring
