// What the parts of a local supervisor work with. It outlives them.
#pragma once

#include "cluster/gossip/partition.h"
#include "cluster/gossip/ring_view.h"
#include "cluster/member/peers.h"
#include "cluster/member/settings.h"
#include "otp/node/ambiguous_exits.h"
#include "otp/term/answer.h"
#include "placement/membership/view_driver.h"
#include "placement/owners/child_faults.h"
#include "placement/owners/owner_resolver.h"
#include "storage/interface/dropped_states.h"
#include "storage/interface/store.h"
#include "supervision/supervisor/child_host.h"
#include "supervision/supervisor/instance_table.h"
#include "supervision/supervisor/open_calls.h"
#include "supervision/supervisor/spec_writer.h"

namespace supervisorring {

class Dispatcher;
class MemoryWatch;
class ProcessBudget;

// These are the member's.
struct LocalParts {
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
  MemoryWatch& memory_watch;
};

inline constexpr const char* kDoesNotRun = "it does not run any more";

// It adds those of one supervisor.
struct SupParts : LocalParts {
  const std::shared_ptr<SupervisorState>& shared_sup;  // for what may outlive the supervisor
  SupervisorState& sup;
  InstanceTable& table;
  OpenCalls& calls;
  ChildHost& host;

  bool is_beside_beam() const { return settings.host->kind() == MemberKind::beam; }
  // Returns the answer to a start or a deletion while this member is in a minority.
  std::optional<Term> minority_refusal() const {
    if (!ring.minority() && !(sup.manager && sup.manager->status().stands_down)) return {};
    return error_answer(minority_term(ring.nodes(), ring.up()));
  }

  ChildKey key_of(const Term& id) const { return {sup.name, id}; }
  void end_holding(const Term& id) const { store.end(key_of(id), Role::holder); }
  InstanceTable::Entry& advance(const Term& id, const Term& pid, InstanceTable::Phase to) const {
    return table.advance(*sup.local, id, pid, to);
  }

  // These give the child manager the result of a handoff's command.
  void report(ProcessContext& context, const handoff::Ticket& ticket, handoff::Done done) const {
    sup.tell_manager(context, [ticket, done = std::move(done)](ChildManager& manager, Instant now) {
      manager.command_done(ticket, done, now);
    });
  }
  void fail(ProcessContext& context, const handoff::Ticket& ticket, std::string why) const {
    report(context, ticket, {.error = std::move(why)});
  }
};

}  // namespace supervisorring
