#include "supervision/supervisor/failing_children.h"

#include <unordered_set>
#include "otp/term/answer.h"
#include "otp/term/failure_summary.h"

namespace supervisorring {

namespace {

Term failure_term(const Term& id, const char* state, const Term& reason, const std::string& text,
                  std::optional<Duration> next_attempt) {
  return Term::map(
      {{atom("id"), id},
       {atom("state"), atom(state)},
       {atom("reason"), reason},
       {atom("text"), binary(text)},
       {atom("next_attempt_ms"),
        next_attempt ? integer(*next_attempt / std::chrono::milliseconds(1)) : atom("none")}});
}

Term as_listed(const ChildSpec& spec, const char* state) {
  return tuple(spec.id, atom(state), to_term(spec.type), spec.modules);
}

bool is_terminated(const ViewDriver& views, const SupervisorState& sup, const Term& id) {
  const auto terminated = sup.terminated_without_owner.find(id);
  return terminated != sup.terminated_without_owner.end() &&
         terminated->second == views.core().promised();
}

std::vector<SharedSpec> specs_of_failing_starts(const SupervisorState& sup) {
  std::vector<SharedSpec> specs;
  if (!sup.manager) return specs;
  for (const FailingChild& child : sup.manager->starts().failing_starts())
    if (SharedSpec spec = sup.manager->names().spec_of(child.id)) specs.push_back(std::move(spec));
  return specs;
}

}  // namespace

Term failure_of(const ChildFaults& faults, const SupervisorState& sup, const Term& id,
                Instant now) {
  const auto view = sup.local ? sup.local->find(id) : std::nullopt;
  if (view && view->pid.is_pid()) return atom("none");
  if (const auto quarantine = faults.quarantine({sup.name, id}))
    return failure_term(id, "quarantined", (*quarantine)[1], std::string((*quarantine)[1].bytes()),
                        std::nullopt);
  auto failing = sup.local ? sup.local->failing(id) : std::nullopt;
  bool backs_off = failing.has_value();
  if (!failing && sup.manager && (failing = sup.manager->starts().failing_start(id)))
    backs_off = failing->exceeds_intensity && sup.manager->starts().fails_by_itself(id) &&
                (sup.flags.on_crash_loop == OnCrashLoop::backoff || faults.backs_off(sup, id, now));
  if (!failing) return atom("none");
  return failure_term(id, backs_off ? "backoff" : "retrying", failing->reason,
                      failure_summary(failing->reason),
                      std::max(Duration::zero(), failing->next_attempt.value_or(now) - now));
}

Failures failures_of(const ChildFaults& faults, const SupervisorState& sup, std::size_t most_listed,
                     Instant now) {
  Failures failures;
  const auto list = [&](const Term& id) {
    if (failures.listed.size() == most_listed) return;
    if (Term failure = failure_of(faults, sup, id, now); failure.is_map())
      failures.listed.push_back(std::move(failure));
  };
  for (const Term& id : faults.quarantined(sup.name)) {
    ++failures.quarantined;
    list(id);
  }
  const auto add = [&](const std::vector<FailingChild>& children) {
    for (const FailingChild& child : children)
      if (!faults.quarantine({sup.name, child.id})) {
        ++failures.restarting;
        list(child.id);
      }
  };
  if (sup.local) add(sup.local->failing());
  if (sup.manager) add(sup.manager->starts().failing_starts());
  return failures;
}

std::string describe_failure(const Term& failure) {
  const std::string text(failure.at("text").bytes());
  if (failure.at("state").is_atom("quarantined"))
    return "quarantined until it is restarted or deleted: " + text;
  return (failure.at("state").is_atom("backoff") ? "in a crash loop: " : "start failed: ") + text;
}

void report_failure(Host& host, const ChildFaults& faults, const ChildKey& child,
                    const Term& reason, Duration delay) {
  host.child_failed(child.supervisor, child.id, reason,
                    faults.quarantine(child) ? std::nullopt : std::optional(delay));
}

Term which_children_here(const SupervisorState& sup) {
  Term in_table = sup.local->which_children();
  const std::vector<SharedSpec> failing = specs_of_failing_starts(sup);
  if (failing.empty()) return in_table;
  std::vector<Term> children;
  std::unordered_set<Term> ids;
  for (const SharedSpec& spec : failing) {
    children.push_back(as_listed(*spec, "restarting"));
    ids.insert(spec->id);
  }
  for (const Term& child : in_table.elements())
    if (!ids.contains(child[0])) children.push_back(child);
  return Term::list(std::move(children));
}

Term which_child_here(const SupervisorState& sup, const Term& id) {
  const bool fails = sup.manager && sup.manager->starts().failing_start(id);
  if (const SharedSpec spec = fails ? sup.manager->names().spec_of(id) : SharedSpec())
    return ok_answer(as_listed(*spec, "restarting"));

  const auto child = sup.local->which_child(id);
  return child ? ok_answer(*child) : error_answer(atom("not_found"));
}

Term count_children_here(const SupervisorState& sup) {
  if (specs_of_failing_starts(sup).empty()) return sup.local->count_children();
  const Term children = which_children_here(sup);
  const auto count = [&](const char* key, auto counts) {
    return tuple(atom(key), integer(std::ranges::count_if(children.elements(), counts)));
  };
  return list({count("specs", [](const Term&) { return true; }),
               count("active", [](const Term& child) { return child[1].is_pid(); }),
               count("supervisors", [](const Term& child) { return !child[2].is_atom("worker"); }),
               count("workers", [](const Term& child) { return child[2].is_atom("worker"); })});
}

bool change_without_owner(ProcessContext& context, OwnerResolver& resolver, const ViewDriver& views,
                          ChildFaults& faults, Store& store, SupervisorState& sup,
                          const Term& request, const TermAnswer& then) {
  if (request[0].is_atom("start_child") || !resolver.runs_nowhere(sup, request[1])) return false;
  const ChildKey child{sup.name, request[1]};
  const bool restarts = request[0].is_atom("restart_child");
  if (restarts && !faults.has(child)) return false;
  if (request[0].is_atom("terminate_child")) {
    sup.terminated_without_owner[child.id] = views.core().promised();
    then(context, atom("ok"));
    return true;
  }
  // As in OTP, a child that is merely away has to be terminated first.
  const bool waits_for_node =
      sup.manager->children().waits_for(child.id, *resolver.ring_of(sup)).is_atom();
  if (!restarts && !waits_for_node && !is_terminated(views, sup, child.id) &&
      !faults.quarantine(child)) {
    then(context, error_answer(atom("restarting")));
    return true;
  }
  sup.terminated_without_owner.erase(child.id);
  faults.release(context, child, [=, &store](ProcessContext& in, const StoreResult& result) {
    if (!result) then(in, result.to_term());
    else if (restarts) then(in, ok_answer(atom("undefined")));
    else store.remove(in, child, answer_as_term(then));
  });
  return true;
}

std::vector<Term> children_without_owner(OwnerResolver& resolver, const ViewDriver& views,
                                         SupervisorState& sup, const std::vector<Term>& lists) {
  if (!sup.manager) return {};
  if (!resolver.nobody_holds(sup)) return sup.manager->children().waiting();
  std::unordered_set<Term> listed;
  for (const Term& list : lists)
    for (const Term& child : list.elements())
      if (child.is_tuple(4)) listed.insert(child[0]);
  std::vector<Term> children;
  for (const Term& id : sup.manager->report().known_ids(PTRDIFF_MAX))
    if (const SharedSpec spec = sup.manager->names().spec_of(id); spec && !listed.contains(id))
      children.push_back(
          as_listed(*spec, is_terminated(views, sup, id) ? "undefined" : "restarting"));
  return children;
}

}  // namespace supervisorring
