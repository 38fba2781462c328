// Supervision: everything of the cluster's supervisors that runs on one node.
//
// Construct it before the node starts, and define() the supervisors. The process 'Elixir.NanoRing'
// calls the rest: ring_changed() after each update of the RingView, may_join() before it joins and
// now and then afterwards, and prepare_leave() when the node leaves.
#pragma once

#include <memory>
#include <vector>

#include "otp/node/node.h"
#include "otp/util/shared_function.h"
#include "storage/postgres/database.h"
#include "supervision/member/process_factory.h"
#include "supervision/member/top_sup.h"
#include "worker/child/native_process.h"

namespace supervisorring {

struct SupervisionState;

class Supervision final : public ProcessFactory {
 public:
  // For the parent of the supervisors (top_sup.h). Unused beside a BEAM.
  struct Top {
    std::optional<TopIntensity> intensity;
    TopSup::GiveUp give_up;
  };
  // The references outlive this object and the node's processes.
  Supervision(Node&, RingView&, const WorkerRegistry&, NativeRuntime&, Top = {},
              const DatabaseOptions& = {});
  ~Supervision() override;
  Supervision(const Supervision&) = delete;

  // Call it before the node starts. Error: the name is taken.
  Result<bool> define(SupervisorDefinition);

  void ring_changed(ProcessContext&);
  void may_join(ProcessContext&, std::vector<Term> members,
                SharedFunction<void(ProcessContext&, Result<bool>)> then);
  void prepare_leave(ProcessContext&, SharedFunction<void(ProcessContext&)> then);

  // While a child runs here, the ring's hash format must not change.
  bool any_child_runs() const;
  const std::shared_ptr<SupervisionState>& state() const { return state_; }

  std::unique_ptr<Process> global_sup(std::shared_ptr<SupervisorState>) override;
  std::unique_ptr<Process> local_sup(std::shared_ptr<SupervisorState>, Term parent) override;
  std::unique_ptr<Process> manager(std::shared_ptr<SupervisorState>) override;
  std::unique_ptr<Process> join_guard(const Term& from, std::vector<Term> members) override;

 private:
  std::shared_ptr<SupervisionState> state_;
};

}  // namespace supervisorring
