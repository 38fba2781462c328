#include "worker/remote/worker_messages.h"

#include "otp/util/overloaded.h"

namespace supervisorring {
namespace {

bool is_true_at(const Term& map, const char* key) { return map.at(key).is_atom("true"); }

Term stuck_child_term(const StuckChild& child) {
  return Term::map({{atom("pid"), child.pid},
                    {atom("name"), child.name},
                    {atom("module"), child.module},
                    {atom("since"), integer(child.since.time_since_epoch().count())},
                    {atom("supervisor"), child.supervisor},
                    {atom("id"), child.id},
                    {atom("callback"), binary(child.callback)}});
}

StuckChild stuck_child_in(const Term& map) {
  return {.pid = map.at("pid"),
          .name = map.at("name"),
          .module = map.at("module"),
          .reason = atom("running"),
          .since = Instant(Instant::duration(map.at("since").to_int64())),
          .supervisor = map.at("supervisor"),
          .id = map.at("id"),
          .callback = std::string(map.at("callback").bytes())};
}

}  // namespace

// ---- starts ----------------------------------------------------------------------------------

Term remote_start_term(const NativeStart& start) {
  return tuple(atom("start"),
               Term::map({{atom("proxy"), start.proxy},
                          {atom("mfa"), start.mfa},
                          {atom("name"), start.worker.name},
                          {atom("parent"), start.parent},
                          {atom("supervisor"), start.child.supervisor},
                          {atom("id"), start.child.id},
                          {atom("is_held"), Term::boolean(start.held == NativeHeld::yes)},
                          {atom("is_first"), Term::boolean(start.is_first)},
                          {atom("is_candidate"), Term::boolean(start.is_candidate)},
                          {atom("may_run_early"), Term::boolean(start.may_run_early)}}));
}

const Term& proxy_in_remote_start(const Term& term) { return term[1].at("proxy"); }

Result<NativeStart> remote_start_in(const Term& term, const WorkerRegistry& registry) {
  const Term& fields = term[1];
  Result<Worker> worker = registry.resolve(fields.at("mfa"));
  if (!worker) return Error{worker.error()};

  // The supervisor has dealt with a name in a registry.
  worker->name = fields.at("name");
  return NativeStart{.worker = *std::move(worker),
                     .parent = fields.at("parent"),
                     .held = NativeHeld{is_true_at(fields, "is_held")},
                     .proxy = fields.at("proxy"),
                     .child = {fields.at("supervisor"), fields.at("id")},
                     .is_first = is_true_at(fields, "is_first"),
                     .is_candidate = is_true_at(fields, "is_candidate"),
                     .may_run_early = is_true_at(fields, "may_run_early"),
                     .server = server_options(fields.at("mfa"))};
}

Term start_result_term(const NativeStartResult& result) {
  const Overloaded cases{
      [](const NativeStarted& ok) { return tuple(atom("ok"), Term::boolean(ok.awaits_state)); },
      [](const NativeIgnored&) { return atom("ignore"); },
      [](const NativeStartFailed& failed) { return tuple(atom("error"), failed.reason); }};
  return std::visit(cases, result);
}

NativeStartResult start_result_in(const Term& term, const Term& pid) {
  if (term.is_tagged("ok", 2)) return NativeStarted{pid, term[1].is_atom("true")};
  if (term.is_tagged("error", 2)) return NativeStartFailed{term[1]};
  return NativeIgnored{};
}

// ---- classes ---------------------------------------------------------------------------------

Term classes_term(const WorkerRegistry& registry) {
  std::vector<Term> classes;
  for (const auto& [module, function, options] : registry.classes())
    classes.push_back(Term::map({{atom("module"), binary(module)},
                                 {atom("function"), function ? binary(*function) : Term()},
                                 {atom("own_process"), Term::boolean(options.own_process)}}));
  return Term::list(std::move(classes));
}

WorkerRegistry classes_in(const Term& classes) {
  WorkerRegistry registry;
  for (const Term& each : classes.elements()) {
    const Term &module = each.at("module"), &function = each.at("function");
    const WorkerOptions options{.own_process = is_true_at(each, "own_process")};
    if (function.is_nil()) registry.add(module.bytes(), GenServerFactory(), options);
    else registry.add(module.bytes(), function.bytes(), GenServerFactory(), options);
  }
  return registry;
}

// ---- figures ---------------------------------------------------------------------------------

Term WorkerFigures::term() const {
  std::vector<Term> children, counts;
  children.reserve(stuck.size());
  for (const StuckChild& child : stuck) children.push_back(stuck_child_term(child));
  for (const std::uint64_t count : calls.counts()) counts.push_back(Term::unsigned_integer(count));

  return tuple(
      atom("figures"),
      Term::map({{atom("stuck"), Term::list(std::move(children))},
                 {atom("counts"), Term::list(std::move(counts))},
                 {atom("sum"), integer(calls.sum().count())},
                 {atom("no_calls_until"), integer(no_calls_until.time_since_epoch().count())}}));
}

WorkerFigures WorkerFigures::from(const Term& term) {
  const Term& fields = term[1];
  Durations::Counts counts{};
  for (std::size_t i = 0; i < counts.size(); ++i)
    counts.at(i) = static_cast<std::uint64_t>(fields.at("counts")[i].to_int64());

  WorkerFigures figures{
      .stuck = {},
      .calls = {counts, Duration(fields.at("sum").to_int64())},
      .no_calls_until = Instant(Duration(fields.at("no_calls_until").to_int64()))};
  for (const Term& child : fields.at("stuck").elements())
    figures.stuck.push_back(stuck_child_in(child));
  return figures;
}

}  // namespace supervisorring
