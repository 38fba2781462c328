// LocalSup: the process `<Sup>`. Drives a Supervisor (otp/supervisor/supervisor.h), which starts
// and stops the children on this member.
//
// GlobalSup starts it. An exit signal from there ends the children in order, then this process. It
// answers OTP's supervisor calls, from here and from other members, and {add_child, Spec}. Those
// for a child that another member holds go there (router.h). The child manager calls it through
// SupervisorState::local_box.
#pragma once

#include <memory>
#include <unordered_map>
#include <unordered_set>
#include <variant>

#include "cluster/gossip/ring_view.h"
#include "cluster/member/peers.h"
#include "cluster/member/settings.h"
#include "otp/node/ambiguous_exits.h"
#include "otp/node/process.h"
#include "placement/membership/view_driver.h"
#include "placement/owners/child_faults.h"
#include "placement/owners/owner_resolver.h"
#include "storage/interface/dropped_states.h"
#include "storage/interface/store.h"
#include "supervision/supervisor/child_host.h"
#include "supervision/supervisor/fallback_starts.h"
#include "supervision/supervisor/instances.h"
#include "supervision/supervisor/open_calls.h"
#include "supervision/supervisor/spec_writer.h"
#include "supervision/supervisor/sup_request.h"
#include "supervisorring/worker.h"
#include "worker/child/native_process.h"

namespace supervisorring {

class Activator;
class Dispatcher;
class MessageEditor;
class ProcessBudget;

class LocalSup : public Process {
 public:
  struct Parts {
    const RingView& ring;
    const MemberSettings& settings;
    const Peers& peers;
    ViewDriver& views;
    OwnerResolver& resolver;
    ChildFaults& faults;
    Store& store;
    DroppedStates& dropped;
    const WorkerRegistry& workers;
    NativeRuntime& native;
    AmbiguousExits& ambiguous_exits;
    HostFactory& factory;
    SpecWriter& spec_writer;
    Dispatcher& dispatcher;
    const ProcessBudget& process_budget;
  };
  LocalSup(const Parts& parts, std::shared_ptr<SupervisorState> sup, Term parent);
  ~LocalSup() override;

  void started(ProcessContext&) override;
  void handle_message(ProcessContext&, const Term& message) override;
  void ended(ProcessContext&, const Term& reason) override;
  using Answer = std::function<void(ProcessContext&, const Term& result)>;
  Term state_for_sys() const override {
    return sup_->local ? sup_->local->which_children() : Term();
  }

  // Like call(), for a request that a predecessor of this program may have begun. `tag` names it.
  // `parsed` is as for Supervisor::call().
  void request(ProcessContext&, const Term& tag, const Term& request, Answer then,
               const SharedSpec& parsed = {});
  // For the ChildHost, in this process's context.
  void start_here(ProcessContext&, StartToken, NativeStart);
  void start_answered(ProcessContext&, StartToken, const NativeStartResult&);
  void exited(ProcessContext&, const Term& pid, const Term& reason);
  Instances& instances() { return *instances_; }
  FallbackStarts& fallback_starts() { return fallback_starts_; }
  void perform(ProcessContext&);
  Term tag_of(CallId) const;  // of the request that `call` carries out, or `none`

  // For the child manager. Calls and answers come in this process's context.
  void call(ProcessContext&, const Term& request, Answer then);
  // Each start is answered by ChildManager::start_done().
  void start_children(ProcessContext&, const std::vector<MgrStart>&);
  void execute(ProcessContext&, const std::vector<handoff::Command>&);
  void forget_holding(const Term& id) { parts_.store.end({sup_->name, id}, Role::holder); }
  void passivate(ProcessContext&, const Term& id, const Term& pid);
  // The child has exceeded its intensity. It goes back to a BEAM member if one can run it.
  void send_back(ProcessContext&, const ChildSpec&, const Term& reason);

  // For Instances and the Activator, in this process's context.
  void to_manager(ProcessContext&, std::function<void(ChildManager&, Instant)>);
  // `then` gets what a C++ instance is to begin with.
  using Restored = std::function<void(ProcessContext&, Result<std::optional<Term>>)>;
  void restore(ProcessContext&, const Term& id, Role, Restored then);
  // `then` gets the supervisor's reply, or the refusal of a minority.
  using Started = std::function<void(ProcessContext&, const SupReply&)>;
  void start_server(ProcessContext&, const SharedSpec&, Started then);
  // Removes a terminated child from the supervisor's table, and from nowhere else.
  void delete_entry(ProcessContext&, const Term& id);

  // Returns the child to which that C++ instance belongs, unless it has been retired.
  std::optional<std::pair<Term, Role>> identify(const Term& pid) const;
  // Old copies of moved children that still pass answers on.
  std::size_t passing_on() const { return instances_->passing_on(); }

 private:
  using Kind = SupRequest::Kind;
  struct Call {
    SupRequest request;
    SupCaller caller;
    bool has_read_record = false;  // of the server that it deletes
  };

  void handle_exit(ProcessContext&, const Term& pid, const Term& reason);

  // A call passes through these in order, unless one of them answers it.
  void accept(ProcessContext&, Call);
  void route(ProcessContext&, const Call&, Need);
  void dispatch(ProcessContext&, Call);
  void carry_out(ProcessContext&, Call);

  // These return false if the child is to start here.
  bool delegate(ProcessContext&, const MgrStart&);
  bool delegate(ProcessContext&, const Call&);
  void start_for_owner(ProcessContext&, const Call&);

  void delete_child(ProcessContext&, const Call&);
  bool is_in_minority() const;
  void add_child(ProcessContext&, const Term& from, const Term& spec);
  std::pair<Term, SharedSpec> to_keep(const Term& spec, const SharedSpec& parsed) const;

  bool releases_faults(const SupRequest&) const;
  void release_first(ProcessContext&, const Call&);
  void take_up_failing(ProcessContext&, const SupRequest&);
  void terminate_here(ProcessContext&, const Term& id);
  void tell_of_failure(ProcessContext&, const SupFailing&);

  bool is_first_start(const SupStart&) const;
  void start(ProcessContext&, const SupStart&);
  void start_admitted(ProcessContext&, const SupStart&);
  bool awaits_worker_process(ProcessContext&, const SupStart&);
  void edit_messages(ProcessContext&, const SupStart&);
  void give_state(ProcessContext&, StartToken, const Term& id, const Term& pid);
  void end_start(ProcessContext&, const SupAbandon&);
  void exit_child(ProcessContext&, const SupExitChild&);
  void forget(ProcessContext&, const Term& id);
  void close_call(ProcessContext&, const SupReply&);
  void answer(ProcessContext&, const SupCaller&, const SupReply&);
  void tell_starts_done(ProcessContext&);
  void tell_of_table(ProcessContext&);
  void native_started(ProcessContext&, StartToken, const Term& pid, const Term& reason);
  void set_timer(ProcessContext&);
  void note_end_requested(ProcessContext&, const SupRequest&);
  std::optional<Term> answered_at_once(const SupRequest&) const;

  const Parts parts_;
  std::shared_ptr<SupervisorState> sup_;
  const Term parent_;
  OpenCalls calls_;
  struct StartDone {
    Term id, result;
  };
  std::vector<StartDone> starts_done_;         // since the child manager was told last
  std::unordered_set<StartToken> unadmitted_;  // starts that wait for the store or for a class
  std::unordered_set<StartToken> waiting_;  // for the code of the C++ child's last copy to return
  std::unordered_map<StartToken, Term> in_init_;  // pids of C++ children
  struct NativeStarting {
    Term id;
    bool restores;  // it is held until it has what its child has saved
  };
  std::unordered_map<StartToken, NativeStarting> native_starts_;
  std::unordered_map<Term, Term> starting_ids_;  // of these, by pid
  std::unordered_set<Term> stopping_;            // pids
  std::uint64_t changes_told_ = 0;               // of the table, to the child manager
  std::optional<Instant> timer_at_;

  FallbackStarts fallback_starts_{parts_.peers, parts_.views, parts_.resolver, *sup_};
  std::unique_ptr<ChildHost> host_;
  std::unique_ptr<Instances> instances_;
  std::unique_ptr<Activator> activator_;
  std::unique_ptr<MessageEditor> editor_;
};

}  // namespace supervisorring
