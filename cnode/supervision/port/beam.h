// Beam: the host of a program that runs beside a BEAM (cluster/member/host.h).
//
// The BEAM starts the children. It also keeps the *estate*: what a successor of this program takes
// over when it attaches (port_attach.h). An entry of the estate changes in the same frame as the
// thing that it describes. On the node's thread only.
//
//   {nano_ring, sets}     {NodeSet, UpSet}, while this member is in the ring
//   {child, Sup, Id}      {Spec, State, Place} of a child that does not run, or is to end; State:
//                         terminated, restarting, stopping or to_restart (with others)
//   {history, Sup}        [{UnixSecond, Restarts}]: those that count against the intensity
//   {ending, Sup}         gave_up or auto_shutdown: why the supervisor is ending its children
//   {handler, Sup, Mod}   the children that Mod:get_all() named last
//   drained               {Number, Drained, MovesASecond | none}: what this member said last
//   {gate, Node}          whether that member has a gate for calls, or legacy; callers read it
//   {owners, Sup}         the members by which callers look up owners, or all
//   {sent, Tag}           the member that was asked for the change of the request Tag
//   view                  the last view that was installed
//   {handoff, Sup, Id}    stopping, or a commit that has no answer yet (placement/handoff/source.h)
//   {lineage, Sup, Id}    the checkpoints that the instance here has read or merged
//   checkpoint_lives      the lives of the map in which this member has written, the newest first
#pragma once

#include <unordered_map>
#include <vector>

#include "cluster/member/host.h"
#include "otp/node/node.h"
#include "otp/supervisor/supervisor.h"
#include "supervision/port/port_attach.h"
#include "supervision/supervisor/child_host.h"

namespace supervisorring {

class WorkerProcesses;

class Beam : public Host, public HostFactory {
 public:
  Beam(Node& node, const PortAttach& attach);

  const bool elixir;  // the BEAM has 'Elixir.Supervisor'
  void order(const Term& order) { node_.order(order); }
  void stand_in(const Term& name, const Term& pid) { node_.stand_in(name, pid); }
  // One life of a local supervisor has the start tokens above this number. Each life gets another.
  StartToken next_token_base();

  // ---- the estate ---------------------------------------------------------------------------
  void keep(const Term& key, const Term& value) override;
  void unkeep(const Term& key) override;
  const Term* kept(const Term& key) const override;
  std::vector<Term::Pair> kept_for(const char* kind, const Term& supervisor) const override;
  // All {child, Sup, Id} of the supervisor, in the order of their ids.
  struct KeptChild {
    Term id, spec, state;
    std::uint64_t place;
  };
  std::vector<KeptChild> kept_children(const Term& supervisor) const;
  // Drops what the estate has of a supervisor that has ended.
  void forget(const Term& supervisor);
  // Drops the children and restarts of a supervisor that starts anew.
  void forget_children(const Term& supervisor);

  // ---- as a Host ----------------------------------------------------------------------------
  MemberKind kind() const override { return MemberKind::beam; }
  VmResources vm_resources() const override { return resources; }
  std::unique_ptr<ChildHost> children_of(LocalSup&, SupervisorState&) override;
  std::unique_ptr<JoinGuard> join_guard(const JoinGuardParts&, const Term& from,
                                        std::vector<Term> members) override;
  void owners_are(const Term& supervisor, const Term& members) override {
    order(tuple(atom("owners"), supervisor, members));
  }
  void is_up(const Term& supervisor) override { order(tuple(atom("supervisor_up"), supervisor)); }
  void view_is(const Term& nodes) override { order(tuple(atom("view"), nodes)); }
  void hide(bool is_hidden) override { order(tuple(atom("hide"), Term::boolean(is_hidden))); }
  void state_dropped(const Term& supervisor, const Term& id, const std::string& cause) override {
    order(tuple(atom("state_dropped"), supervisor, id, binary(cause)));
  }
  void time_is(std::chrono::microseconds correction, std::chrono::microseconds doubt) override;
  void read_lease_is(Time now, Instant end) override;
  void handoffs_failed(std::size_t count) override {
    if (count > 0) order(tuple(atom("not_handed_off"), Term::unsigned_integer(count)));
  }
  void dead_letter(const Term& details) override { order(tuple(atom("dead_letter"), details)); }
  void child_failed(const Term& supervisor, const Term& id, const Term& reason,
                    std::optional<Duration> delay) override {
    order(tuple(atom("child_failed"), supervisor, id, reason,
                delay ? integer(*delay / std::chrono::milliseconds(1)) : atom("infinity")));
  }

  WorkerProcesses* workers = nullptr;  // It is null if the C++ children run in this process.
  VmResources resources;               // as the BEAM has reported them last
  // Until when join guards wait for supervisors to start here. The first guard sets it.
  std::optional<Instant> supervisors_start_by;
  // What a local supervisor takes over when it starts, by supervisor.
  std::unordered_map<Term, std::vector<PortChild>> takeover;

 private:
  void forget(const Term& supervisor, std::initializer_list<const char*> kinds);

  Node& node_;
  const std::uint64_t generation_;
  std::uint64_t token_bases_ = 0;
  std::unordered_map<Term, Term> kept_;
};

}  // namespace supervisorring
