// Host: where this member's children run, and who keeps what a successor of this program needs.
//
// As it stands it is a C++ node's: children are C++ objects, and nothing outlives the program.
// beam/beam.h is the one of a program beside a BEAM. Supervision asks its host instead of asking
// whether there is a BEAM. On the node's thread only.
#pragma once

#include <memory>
#include <optional>

#include "cluster/store.h"
#include "rules/owner_set.h"
#include "rules/supervisor.h"
#include "worker/native_process.h"

namespace supervisorring {

class JoinGuard;
class LocalSup;
struct SupervisionState;
struct SupervisorState;

// The children of one local supervisor.
class ChildHost {
 public:
  explicit ChildHost(LocalSup& local) : local_(local) {}
  virtual ~ChildHost() = default;

  // The local supervisor has started with an empty table: take over what a predecessor left.
  virtual void started(ProcessContext&) {}
  // True: the child is no C++ object, and is started elsewhere. Answered by Supervisor::started()
  // or start_failed().
  virtual bool start(ProcessContext&, const SupStart&, Role) { return false; }
  // A child that was not wanted any more is still being started: it has its shutdown time.
  virtual void end_start(StartToken) {}
  // The child is a C++ object: calls LocalSup::start_here(), at once or when its name is free.
  virtual void start_native(ProcessContext&, const SupStart&, NativeStart, Role);
  // Has the BEAM execute a verb of a handoff (docs/internals/port.md).
  virtual void instruct(const Term& /*id*/, const Term& /*ticket*/, const Term& /*verb*/) {}
  // Kills a candidate that runs elsewhere. `pid` is [] while it starts.
  virtual void discard(const Term& /*id*/, StartToken, const Term& /*pid*/) {}
  // True: it runs elsewhere, and has been told. Answered by Supervisor::exited().
  virtual bool exit_child(ProcessContext&, const SupExitChild&) { return false; }
  // True: the message was for the host.
  virtual bool handle_message(ProcessContext&, const Term&) { return false; }
  // A request that a predecessor began to carry out: its answer, or that it answers `call` when the
  // start is done.
  struct Begun {
    std::optional<Term> answer;
    bool under_way = false;
  };
  virtual Begun begun_before(const Term& /*tag*/, CallId /*call*/) { return {}; }
  // After each turn: what has changed in the supervisor's table.
  virtual void changed(ProcessContext&) {}

 protected:
  LocalSup& local_;
};

class Host {
 public:
  virtual ~Host() = default;

  virtual MemberKind kind() const { return MemberKind::native; }
  virtual std::unique_ptr<ChildHost> children_of(LocalSup&, std::shared_ptr<SupervisionState>,
                                                 std::shared_ptr<SupervisorState>);
  virtual std::unique_ptr<JoinGuard> join_guard(std::shared_ptr<SupervisionState>, const Term& from,
                                                std::vector<Term> members);

  // ---- what a successor of this program is handed: nothing, where it ends with the node -----
  virtual void keep(const Term& /*key*/, const Term& /*value*/) {}
  virtual void unkeep(const Term& /*key*/) {}
  virtual const Term* kept(const Term& /*key*/) const { return nullptr; }  // nullptr: not kept
  // Returns the ids and values of all keys {Kind, Supervisor, Id}.
  virtual std::vector<Term::Pair> kept_for(const char* /*kind*/, const Term& /*supervisor*/) const {
    return {};
  }

  // ---- what others here are told of ---------------------------------------------------------
  // Who owns the supervisor's children: all, or these members.
  virtual void owners_are(const Term& /*supervisor*/, const Term& /*members*/) {}
  // Its first children run.
  virtual void is_up(const Term& /*supervisor*/) {}
  // These are the members of the view now.
  virtual void view_is(const Term& /*nodes*/) {}
  virtual void state_dropped(const Term& /*supervisor*/, const Term& /*id*/,
                             const std::string& /*cause*/) {}
  // Without a delay the child is quarantined.
  virtual void child_failed(const Term& /*supervisor*/, const Term& /*id*/, const Term& /*reason*/,
                            std::optional<Duration> /*delay*/) {}
};

// Of all C++ nodes in this program.
inline Host& c_node_host() {
  static Host host;
  return host;
}

}  // namespace supervisorring
