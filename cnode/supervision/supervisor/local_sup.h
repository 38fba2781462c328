// LocalSup: the process `<Sup>`. It drives a Supervisor (otp/supervisor/supervisor.h), which
// decides when the children on this member start and stop.
//
// It hands each input to one of its parts, and performs the Supervisor's effects after each. A part
// knows only those that are declared above it. GlobalSup starts this process, and an exit signal
// from there stops the children and then the process. Other processes reach it through
// SupervisorState::local_box.
#pragma once

#include <memory>
#include <vector>

#include "supervision/supervisor/child_exits.h"
#include "supervision/supervisor/handoff_commands.h"
#include "supervision/supervisor/local_requests.h"

namespace supervisorring {

class LocalSup : public Process {
 public:
  LocalSup(const LocalParts& parts, std::shared_ptr<SupervisorState> sup, Term parent);

  void started(ProcessContext&) override;
  void handle_message(ProcessContext&, const Term& message) override;
  void turn_ended(ProcessContext&) override;
  void ended(ProcessContext&, const Term& reason) override;
  Term state_for_sys() const override {
    return sup_->local ? sup_->local->which_children() : Term();
  }

  // These are for the ChildHost and the rest of the member. What takes a context runs in this
  // process.
  const SupParts& parts() const { return parts_; }
  const Takeovers& takeovers() const { return takeovers_; }
  Delegation& delegation() { return delegation_; }
  LocalStarts& starts() { return starts_; }
  ChildExits& exits() { return exits_; }
  HandoffCommands& handoffs() { return handoffs_; }
  Activator& activator() { return activator_; }

  void exited(ProcessContext&, const Term& pid, const Term& reason);
  // Returns the child to which that C++ instance belongs, unless it has been retired.
  std::optional<std::pair<Term, Role>> identify(const Term& pid);

  // ---- for the child manager --------------------------------------------------------------------
  // Each start is answered by ChildManager::start_done().
  void start_children(ProcessContext&, const std::vector<MgrStart>&);
  // The child has exceeded its intensity. It goes back to a BEAM member if one can run it.
  void send_back(ProcessContext&, const ChildSpec&, const Term& reason);

 private:
  void handle_exit(ProcessContext&, const Term& pid, const Term& reason);
  void handle_timeout(ProcessContext&);
  void perform(ProcessContext&, const SupEffect&);
  void forget(ProcessContext&, const Term& id);
  void tell_of_failure(ProcessContext&, const SupFailing&);
  void tell_of_table(ProcessContext&);
  void set_timer(ProcessContext&);

  const std::shared_ptr<SupervisorState> sup_;
  const Term parent_;
  std::uint64_t changes_told_ = 0;   // of the table, to the child manager
  std::optional<Instant> timer_at_;  // when its earliest timer fires

  InstanceTable table_;
  OpenCalls calls_{*sup_};
  const std::unique_ptr<ChildHost> host_;
  const SupParts parts_;
  BeamModules modules_{parts_.peers, *sup_};
  Takeovers takeovers_{modules_, *sup_};
  Delegation delegation_{parts_, modules_, takeovers_};
  MessageEditor editor_{*sup_, parts_.store, parts_.dispatcher};
  LocalStarts starts_{parts_, modules_, takeovers_, editor_};
  ChildExits exits_{parts_};
  HandoffCandidates candidates_{parts_, starts_, takeovers_};
  HandoffCommands handoffs_{parts_, candidates_};
  Activator activator_{parts_, delegation_};
  LocalRequests requests_{parts_, delegation_, activator_, editor_};
};

}  // namespace supervisorring
