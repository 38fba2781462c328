// terminate_child, restart_child and delete_child for children that cannot start.
#include "supervision/processes/failing_children.h"
#include "supervision/processes/local_sup.h"

namespace supervisorring {

namespace {

bool is_change_of_entry(const Term& request) {
  return request.is_tagged("terminate_child", 2) || request.is_tagged("restart_child", 2) ||
         request.is_tagged("delete_child", 2);
}

}  // namespace

// A restart or a deletion releases a child that does not run from its faults.
void LocalSup::release_first(ProcessContext& context, const Term& request, Here here,
                             Answer failed) {
  const bool releases =
      request.is_tagged("restart_child", 2) || request.is_tagged("delete_child", 2);
  const auto view = releases ? sup_->local->find(request[1]) : std::nullopt;
  if (!releases || !parts_.faults.has({sup_->name, request[1]}) || (view && view->pid.is_pid()) ||
      parts_.ring.minority())
    return here(context, request);
  take_up_failing(context, request);
  // Otherwise its next attempt could come between the release and the request.
  if (sup_->local->awaits_attempt(request[1]) && request[0].is_atom("delete_child"))
    terminate_here(context, request[1]);
  const bool is_unknown = !sup_->local->find(request[1]) && !sup_->list->keeps(request[1]);
  const auto released = [=, this, self = context.self()](ProcessContext& in, const Term& result) {
    in.run_in(self, [=, this](ProcessContext& own) {
      // The first start of such a child has killed its node before its spec was stored.
      if (!result.is_atom("ok") || (is_unknown && request[0].is_atom("delete_child")))
        return failed(own, result);
      here(own, request);
      perform(own);
    });
  };
  parts_.faults.release(context, {sup_->name, request[1]}, released);
}

// The supervisor's table takes over a child whose start the manager tries again.
void LocalSup::take_up_failing(ProcessContext& context, const Term& request) {
  if (!is_change_of_entry(request) || !sup_->manager) return;
  const Term& id = request[1];
  if (sup_->manager->is_starting(id)) {
    if (request[0].is_atom("terminate_child")) sup_->local->keep_if_start_fails(id);
    return;
  }
  const SharedSpec spec =
      sup_->manager->fails_by_itself(id) ? sup_->manager->spec_of(id) : SharedSpec();
  const auto failing = sup_->manager->failing_start(id);
  if (!spec || !failing) return;
  sup_->local->adopt_failing(spec, failing->reason, context.time().now);
  sup_->manager->stop_trying(id);
}

void LocalSup::terminate_here(ProcessContext& context, const Term& id) {
  const Term request = tuple(atom("terminate_child"), id);
  note_end_requested(context, request);
  sup_->local->call(next_call_++, request, context.time().now);
}

// A child that waits in backoff can be deleted without being terminated first.
void LocalSup::prepare_failing(ProcessContext& context, const Term& request) {
  take_up_failing(context, request);
  if (request.is_tagged("delete_child", 2) && sup_->local->awaits_attempt(request[1]))
    terminate_here(context, request[1]);
}

void LocalSup::tell_of_failure(ProcessContext& context, const SupFailing& child) {
  if (child.delay)
    report_failure(*parts_.settings.host, parts_.faults, {sup_->name, child.id}, child.reason,
                   *child.delay);
  else parts_.faults.gave_up(context, *sup_, child.id, child.reason);
}

}  // namespace supervisorring
