// Supervisors: the state of each supervisor on this member, which its processes share.
//
// On the node's thread only. Everybody may read; who may write stands above the fields.
#pragma once

#include <algorithm>
#include <map>
#include <memory>
#include <string>
#include <unordered_map>
#include <vector>
#include "cluster/member/member_event.h"
#include "cluster/member/supervisor_definition.h"
#include "otp/node/post_box.h"
#include "otp/supervisor/supervisor.h"
#include "otp/util/shared_function.h"
#include "placement/manager/child_manager.h"
#include "placement/manager/progress.h"
#include "placement/manager/static_children.h"
#include "placement/owners/beam_definitions.h"
#include "placement/owners/owner_resolver.h"
#include "placement/owners/recent_pids.h"
#include "placement/owners/router.h"
#include "placement/stats/server_stats.h"
#include "storage/interface/spec_source.h"

namespace supervisorring {

class LocalSup;

enum class SupervisorPhase : std::uint8_t { reading, running, restarting, down };
enum class CodeCheck : std::uint8_t { not_begun, bars_readiness, passed };

struct SupervisorState {
  SupervisorDefinition definition;
  const Term name;

  // Written by the global supervisor.
  SupervisorPhase phase = SupervisorPhase::reading;
  // While reading: what the last attempt said. When down: what ended it.
  std::string why;
  SupervisorFlags flags;
  StaticChildren static_children;
  Term module;                       // whose migrate/3 carries a child's state; []: none
  std::vector<Term> handlers;        // modules on the BEAM nodes
  std::shared_ptr<SpecSource> list;  // of dynamic children; never null
  // A read of the list may outlive the supervisor.
  const std::shared_ptr<BeamDefinitions> beams = std::make_shared<BeamDefinitions>();
  PostBox definition_box;  // It is open while a C node follows the BEAMs' definition.
  bool ended_by_intensity = false;
  // Why the last local supervisor ended; its process writes this.
  SupEndCause local_end = SupEndCause::stopped;
  std::optional<Instant> down_since;  // when the global supervisor ended

  // Written by the local supervisor.
  std::unique_ptr<Supervisor> local;  // null while the process does not run
  LocalSup* local_process = nullptr;  // the same
  PostBox local_box;
  // A save that is under way may outlive the supervisor.
  const std::shared_ptr<ServerStats> servers = std::make_shared<ServerStats>();
  // Written by the store: children that have restored one of several diverged states.
  std::vector<Term> diverged;

  // Written by the child manager. `manager` lives on while the local supervisor restarts.
  std::unique_ptr<SavedStates> saved;
  std::unique_ptr<ChildManager> manager;
  Router router{*this};
  RepeatableCalls repeatable_calls;
  RecentPids called_children;      // by id, on other members
  std::uint64_t times_fenced = 0;  // as far as the manager has been told
  PostBox manager_box;
  // The manager is spawned, and the local supervisor may get requests before it has started.
  bool manager_is_starting = false;
  Progress progress;  // of its starts and moves

  Owners owners;  // who owns the children now (owner_resolver.h)
  // The children that were terminated here while they had no owner, and the view in which they
  // were.
  std::unordered_map<Term, ViewNumber> terminated_without_owner;

  // Written by OwnerResolver::set_lacking().
  std::string lacking;

  // Beside a BEAM: the modules that it lacks for the children (api/health/missing_code.h).
  Term missing_code;
  CodeCheck code_check = CodeCheck::not_begun;
  // Beside a BEAM: the supervisor's top process there has ended, so what runs here for it will end.
  bool gone = false;
  // Beside a BEAM: start_link waits there for the first children, at most until then.
  std::optional<Instant> up_until;

  std::shared_ptr<SpecSource> make_list(Host& host, SpecStore& lists) const;

  // The local supervisor calls these two. REQUIRES for the first: `local` is set.
  void open_local(LocalSup& process, const Term& pid) {
    local_process = &process;
    local_end = SupEndCause::stopped;
    local_box.open(pid);
    manager_is_starting = !manager_box.is_open();
  }
  void close_local(Instant now);

  // Only the children that have yet to start stay in `diverged`.
  std::vector<Term> take_running_diverged();

  // It runs in the child manager's process.
  void tell_manager(ProcessContext& from, SharedFunction<void(ChildManager&, Instant)> what);

  bool runs() const { return phase == SupervisorPhase::running; }
  bool holds_children() const { return local && local->size() > 0; }
  // A child on demand is in no list, unless the supervisor had it before it got that flag.
  bool is_unlisted(const Term& id) const { return flags.on_demand && !list->keeps(id); }
  bool is_static(const Term& id) const { return static_children.contains(id); }
};

struct Supervisors {
  std::map<std::string, std::shared_ptr<SupervisorState>> by_name;

  auto begin() const { return by_name.begin(); }
  auto end() const { return by_name.end(); }
  SupervisorState* find(const Term& name) const {
    if (!name.is_atom()) return nullptr;
    const auto it = by_name.find(std::string(name.atom_name()));
    return it == by_name.end() ? nullptr : it->second.get();
  }
  bool hold_children() const {
    return std::ranges::any_of(by_name,
                               [](const auto& each) { return each.second->holds_children(); });
  }
  void notify_managers(ProcessContext& from, MemberEvent event) const;
  void notify_managers(ProcessContext& from, MemberEvent event, const ViewScope& scope) const;
};

}  // namespace supervisorring
