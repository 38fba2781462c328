#include "supervision/member/supervision.h"

#include "supervision/member/join_guard.h"
#include "supervision/member/native_gate.h"
#include "supervision/member/peer_process.h"
#include "supervision/member/shared_state.h"
#include "supervision/member/super_sup.h"
#include "supervision/supervisor/global_sup.h"
#include "supervision/supervisor/local_sup.h"
#include "supervision/supervisor/manager_process.h"

namespace supervisorring {

namespace {

// Beside a BEAM that one comes first. Otherwise the children are spread over the members.
std::vector<Term> beams_for(const SupervisionState& all, const Term& id) {
  std::vector<Term> beams;
  for (const Term& node : all.ring.up())
    if (const PeerInfo* const peer = all.peer(node);
        peer && peer->is_beam() && node != all.ring.self())
      beams.push_back(node);
  if (!beams.empty())
    std::ranges::rotate(beams,
                        beams.begin() + static_cast<std::ptrdiff_t>(id.hash() % beams.size()));
  if (all.settings.host->kind() == MemberKind::beam) beams.insert(beams.begin(), all.ring.self());
  return beams;
}

struct CallingChild {
  ChildKey key;
  Role role;
};

// Finds the C++ child in whose process `context` is.
std::optional<CallingChild> calling_child(ProcessContext& context, const SupervisorState* sup) {
  if (sup == nullptr || !sup->local_process) return std::nullopt;
  const auto instance = sup->local_process->identify(context.self());
  if (!instance) return std::nullopt;
  return CallingChild{{sup->name, instance->first}, instance->second};
}

}  // namespace

Supervision::Supervision(Node& node, RingView& view, const WorkerRegistry& workers,
                         NativeRuntime& native, Top top, const DatabaseOptions& database)
    : state_(std::make_shared<SupervisionState>(node, view, workers, native, database)) {
  native.set_beams([all = state_.get()](const Term& id) { return beams_for(*all, id); });
  native.set_cast_dropped([all = state_.get()](const SupervisedChild& child, Instant now) {
    if (const SupervisorState* const sup = all->supervisors.find(child.supervisor))
      sup->servers->failures().calls_failed(child.id, atom("mailbox_full"), 1, now);
  });
  native.set_claim_epoch([this](ProcessContext& context, const Term& sup, StoreAnswer then) {
    const auto child = calling_child(context, state_->find(sup));
    if (!child) return then(context, StoreError::no_supervisor);
    state_->stores.store.claim_epoch(context, child->key, child->role,
                                     answer_in_caller(context, std::move(then)));
  });
  native.set_checkpoint(
      [this](ProcessContext& context, const Term& sup, const Term& state, StoreAnswer then) {
        const auto child = calling_child(context, state_->find(sup));
        if (!child) return then(context, StoreError::no_supervisor);
        state_->committer.commit(context, Committer::Source::native, child->key, child->role,
                                 Term(), {store::Value::of(Bytes(state.bytes()))},
                                 answer_in_caller(context, std::move(then)));
      });
  native.set_commit([this](ProcessContext& context, const Term& sup, const ServerWrite& write,
                           const NativeRuntime::Committed& then) {
    const auto child = calling_child(context, state_->find(sup));
    if (!child) return then(context, StoreError::no_supervisor, AsCandidate::no);
    const auto committed = [then, role = AsCandidate{child->role == Role::candidate}](
                               ProcessContext& own, const StoreResult& result) {
      then(own, result, role);
    };
    state_->committer.save(context, Committer::Source::native, child->key, child->role, Term(),
                           write, answer_in_caller(context, committed));
  });
  native.set_read_rows(
      [this](ProcessContext& context, const Term& sup, const Term& query, StoreAnswer then) {
        const auto child = calling_child(context, state_->find(sup));
        if (!child) return then(context, StoreError::no_supervisor);
        state_->committer.read_rows(context, child->key, child->role, query,
                                    answer_in_caller(context, std::move(then)));
      });
  node.at_start([this, top = std::move(top)](ProcessContext& context) {
    const auto spawn = [&](std::unique_ptr<Process> process, const Term& name, TrapExit trap) {
      context.spawn(std::move(process), {.name = name, .trap_exit = trap, .of_the_node = true});
    };
    SupervisionState& all = *state_;
    const SuperSup::Parts super_sup{all.ring,        all.settings, all.peers,
                                    all.supervisors, all.views,    all.resolver,
                                    all.stores,      all.dropped,  all.leave};
    const PeerProcess::Parts peer{all.ring,     all.settings,  all.peers,      all.supervisors,
                                  all.views,    all.policy,    all.resolver,   all.draining,
                                  all.weights,  all.connected, all.stores,     all.native,
                                  all.peer_box, all.topics,    all.read_lease, *this};
    spawn(std::make_unique<SuperSup>(super_sup), kSuperSupName, TrapExit::no);
    spawn(std::make_unique<PeerProcess>(peer), kPeerName, TrapExit::no);
    if (state_->settings.host->kind() == MemberKind::beam) return;
    spawn(std::make_unique<TopSup>(all.ring, all.supervisors, *this, all.top, top.intensity,
                                   top.give_up),
          Term(), TrapExit::yes);
    spawn(std::make_unique<NativeGate>(state_->supervisors), kGateName, TrapExit::no);
  });
}

Supervision::~Supervision() {
  state_->stores.lists.forget_callers();
  state_->stores.checkpoints.forget_callers();
  if (state_->stores.database) state_->stores.database->forget_callers();
  for (const auto& [name, sup] : state_->supervisors) sup->router.forget_callers();
}

Result<bool> Supervision::define(SupervisorDefinition definition) {
  const Term name = definition.name;
  if (!name.is_atom())
    return Error{"expected an atom as a supervisor's name, got " + to_text(name, 100)};
  const auto sup =
      std::shared_ptr<SupervisorState>(new SupervisorState{std::move(definition), name});
  sup->list = sup->make_list(*state_->settings.host, state_->stores.children);
  if (!state_->supervisors.by_name.emplace(std::string(name.atom_name()), sup).second)
    return Error{"the supervisor " + to_text(name) + " is defined twice"};
  return true;
}

std::unique_ptr<Process> Supervision::global_sup(std::shared_ptr<SupervisorState> sup) {
  SupervisionState& all = *state_;
  const GlobalSup::Parts parts{all.ring,   all.settings,        all.peers,
                               all.faults, all.stores.children, *this};
  return std::make_unique<GlobalSup>(parts, std::move(sup));
}

std::unique_ptr<Process> Supervision::local_sup(std::shared_ptr<SupervisorState> sup, Term parent) {
  SupervisionState& all = *state_;
  const LocalParts parts{all.ring,        all.settings,   all.peers,           all.views,
                         all.resolver,    all.faults,     all.stores.store,    all.dropped,
                         all.workers,     all.native,     all.ambiguous_exits, *all.factory,
                         all.spec_writer, all.dispatcher, all.process_budget,  all.memory_watch};
  return std::make_unique<LocalSup>(parts, std::move(sup), std::move(parent));
}

std::unique_ptr<Process> Supervision::manager(std::shared_ptr<SupervisorState> sup) {
  SupervisionState& all = *state_;
  const ManagerProcess::Parts parts{
      all.ring,     all.settings,          all.peers,     all.views,        all.resolver,
      all.draining, all.connected,         all.faults,    all.stores.store, all.stores.children,
      all.dropped,  all.workers,           all.move_rate, all.native,       all.merge,
      all.bypassed, all.view_awaited_until};
  return std::make_unique<ManagerProcess>(parts, std::move(sup));
}

std::unique_ptr<Process> Supervision::join_guard(const Term& from, std::vector<Term> members) {
  SupervisionState& all = *state_;
  const JoinGuardParts parts{all.ring,   all.peers,   all.supervisors, all.resolver,
                             all.stores, all.workers, all.top};
  return all.factory->join_guard(parts, from, std::move(members));
}

void Supervision::ring_changed(ProcessContext& context) {
  // These processes look at the ring after every message. The peer process comes first: it
  // announces a leave before the moves begin.
  state_->peer_box.notify(context, MemberEvent::ring_changed);
  state_->supervisors.notify_managers(context, MemberEvent::ring_changed);
}

void Supervision::may_join(ProcessContext& context, std::vector<Term> members,
                           SharedFunction<void(ProcessContext&, Result<bool>)> then) {
  context.call(kPeerName, tuple(atom("may_join"), Term::list(std::move(members))),
               CallOptions{std::chrono::seconds(30)},
               [then = std::move(then)](ProcessContext& later, CallResult answer) {
                 if (!answer.ok)
                   return then(later, Error{"the members could not be asked what they run: " +
                                            to_text(answer.value, 200)});
                 if (answer.value.is_tagged("error", 2))
                   return then(later,
                               Error{answer.value[1].as_text().value_or(to_text(answer.value[1]))});
                 then(later, true);
               });
}

void Supervision::prepare_leave(ProcessContext& context,
                                SharedFunction<void(ProcessContext&)> then) {
  state_->move_rate.limit(std::nullopt, context.time().now);
  ring_changed(context);
  // SuperSup minds the leave timeout. A second one here could overtake its report of dropped state.
  context.call(kSuperSupName, atom("prepare_leave"), CallOptions{Duration::max()},
               [state = state_, then = std::move(then)](ProcessContext& later, CallResult) {
                 state->views.say_goodbye(later);
                 if (state->stores.database) state->stores.database->flush(later, then);
                 else then(later);
               });
}

bool Supervision::any_child_runs() const {
  for (const auto& [name, sup] : state_->supervisors)
    if (sup->local && sup->local->active() > 0) return true;
  return false;
}

}  // namespace supervisorring
