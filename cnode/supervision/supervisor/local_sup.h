// LocalSup: the process `<Sup>`. It drives a Supervisor (otp/supervisor/supervisor.h), which
// decides when the children on this member start and stop.
//
// It hands each message to one of its parts, and performs the Supervisor's effects:
//
//   LocalRequests   answers or forwards the supervisor's calls
//   LocalStarts     starts children
//   Instances       executes handoffs
//   FallbackStarts  has a BEAM start what a C node declines
//   Activator       activates and passivates servers on demand
//   MessageEditor   edits their saved messages
//   ChildHost       does what depends on whether a BEAM is beside this member
//
// GlobalSup starts it, and an exit signal from there stops the children and then this process. The
// child manager reaches it through SupervisorState::local_box.
//
// Invariant: whoever gives the Supervisor an input in a continuation calls perform() afterwards.
#pragma once

#include <memory>
#include <unordered_set>
#include <vector>

#include "otp/node/process.h"
#include "supervision/supervisor/fallback_starts.h"
#include "supervision/supervisor/instances.h"
#include "supervision/supervisor/local_requests.h"
#include "supervision/supervisor/local_starts.h"

namespace supervisorring {

class Activator;
class MessageEditor;

class LocalSup : public Process {
 public:
  LocalSup(const LocalParts& parts, std::shared_ptr<SupervisorState> sup, Term parent);
  ~LocalSup() override;

  void started(ProcessContext&) override;
  void handle_message(ProcessContext&, const Term& message) override;
  void ended(ProcessContext&, const Term& reason) override;
  Term state_for_sys() const override {
    return sup_->local ? sup_->local->which_children() : Term();
  }

  // Whatever takes a context runs in this process.
  LocalRequests& requests() { return requests_; }
  LocalStarts& starts() { return starts_; }
  Instances& instances() { return *instances_; }
  FallbackStarts& fallback_starts() { return fallback_starts_; }
  Activator& activator() { return *activator_; }
  MessageEditor& editor() { return *editor_; }
  ChildHost& host() { return *host_; }
  OpenCalls& calls() { return calls_; }
  const std::shared_ptr<SupervisorState>& state() const { return sup_; }

  // ---- for the child manager --------------------------------------------------------------------
  // Each start is answered by ChildManager::start_done().
  void start_children(ProcessContext&, const std::vector<MgrStart>&);
  void execute(ProcessContext&, const std::vector<handoff::Command>&);
  void forget_holding(const Term& id) { parts_.store.end({sup_->name, id}, Role::holder); }
  // The child has exceeded its intensity. It goes back to a BEAM member if one can run it.
  void send_back(ProcessContext&, const ChildSpec&, const Term& reason);

  // ---- for the parts ----------------------------------------------------------------------------
  void perform(ProcessContext&);
  void exited(ProcessContext&, const Term& pid, const Term& reason);
  // Asks the Supervisor itself, whoever holds the child.
  void call(ProcessContext&, const Term& request, LocalRequests::Answer then);
  void close_call(ProcessContext&, const SupReply&);
  void answer(ProcessContext&, const SupCaller&, const SupReply&);
  void to_manager(ProcessContext&, std::function<void(ChildManager&, Instant)>);
  // Removes a terminated child from the supervisor's table, and from nowhere else.
  void delete_entry(ProcessContext&, const Term& id);
  Term tag_of(CallId) const;  // of the request that the call carries out, or `none`

  // Returns the child to which that C++ instance belongs, unless it has been retired.
  std::optional<std::pair<Term, Role>> identify(const Term& pid) const;

 private:
  bool handle_in_parts(ProcessContext&, const Term& message);
  void handle_exit(ProcessContext&, const Term& pid, const Term& reason);
  void handle_timeout(ProcessContext&);
  // Returns false if the child is to start here.
  bool delegate(ProcessContext&, const MgrStart&);

  void exit_child(ProcessContext&, const SupExitChild&);
  void forget(ProcessContext&, const Term& id);
  void tell_of_failure(ProcessContext&, const SupFailing&);
  void tell_starts_done(ProcessContext&);
  void tell_of_table(ProcessContext&);
  void set_timer(ProcessContext&);

  const LocalParts parts_;
  const std::shared_ptr<SupervisorState> sup_;
  const Term parent_;
  OpenCalls calls_;
  struct StartDone {
    Term id, result;
  };
  std::vector<StartDone> starts_done_;  // since the child manager was told last
  std::unordered_set<Term> stopping_;   // the pids of the C++ children that it is stopping
  std::uint64_t changes_told_ = 0;      // of the table, to the child manager
  std::optional<Instant> timer_at_;     // when its earliest timer fires

  LocalRequests requests_{parts_, *this, *sup_};
  LocalStarts starts_{parts_, *this, *sup_};
  FallbackStarts fallback_starts_{parts_.peers, parts_.views, parts_.resolver, *sup_};
  std::unique_ptr<ChildHost> host_;
  std::unique_ptr<Instances> instances_;
  std::unique_ptr<Activator> activator_;
  std::unique_ptr<MessageEditor> editor_;
};

}  // namespace supervisorring
