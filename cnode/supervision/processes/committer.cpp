#include "supervision/processes/committer.h"

#include <utility>

#include "placement/owners/supervisors.h"
#include "supervision/processes/local_sup.h"
#include "supervision/timers/dispatcher.h"

namespace supervisorring {

namespace {

Store::Answer counting_save(ProcessContext& context, const SupervisorState& sup, const Term& id,
                            const Commit& commit, Store::Answer then) {
  if (!sup.flags.on_demand) return then;
  return [stats = sup.servers, id, bytes = commit.state.size, began = context.time().now,
          then = std::move(then)](ProcessContext& in, const StoreResult& result) {
    if (result) stats->saved(id, bytes, in.time().now - began, in.time().now);
    then(in, result);
  };
}

}  // namespace

void Committer::commit(ProcessContext& context, Source source, const ChildKey& child, Role role,
                       const Term& part, Commit change, Store::Answer then) {
  const SupervisorState* const sup =
      source == Source::beam_checkpoint ? nullptr : supervisors_.find(child.supervisor);
  if (sup) then = counting_save(context, *sup, child.id, change, std::move(then));
  then = dispatcher_.watching(context, child, role, change, std::move(then));
  // A C++ candidate that has its state serves the callers that have found it by its registered
  // name. Their replies must wait for a real write.
  if (sup && source == Source::native && role == Role::candidate) {
    const auto as_holder = [this, child, part, change, then](ProcessContext& in) {
      store_.commit(in, child, Role::holder, part, change, then);
    };
    if (sup->local_process->instances().run_when_adopted(child.id, as_holder)) return;
  }
  store_.commit(context, child, role, part, std::move(change), std::move(then));
}

}  // namespace supervisorring
