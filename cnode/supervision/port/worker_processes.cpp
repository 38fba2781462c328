#include "supervision/port/worker_processes.h"

#include <algorithm>

#include "otp/node/ring_time.h"
#include "otp/supervisor/child_spec.h"
#include "otp/supervisor/lost_child.h"
#include "supervision/port/child_stub.h"
#include "worker/child/native_child.h"

namespace supervisorring {
namespace {

using std::chrono::seconds;

// A successor starts at once, except after so many short lives in a row without a culprit. It then
// waits for the next tick, so a child that keeps killing it costs little.
constexpr int kShortWorkerLives = 3;
constexpr Duration kShortWorkerLife = seconds(1);
constexpr Duration kLoadAgainAfter = seconds(5);
// The children of a process that is replaced have this long to terminate.
constexpr Duration kWorkersStopWithin = seconds(2);

Term key_of_group(const Worker& worker) {
  return worker.options.own_process ? worker.module : Term();
}

std::string name_of_group(const Term& key) {
  return key.is_nil() ? "the worker process" : "the worker process of " + to_text(key, 200);
}

// The other requests of a server are innocent if one call is to blame, and are repeated. A cast or
// a message may be the server's own, and then comes again with each activation.
Term reason_of_culprit(const CodeFault& fault) {
  if (fault.is_server && fault.cause == CodeFault::Cause::call) return lost::as_bystander();
  return fault.is_server && fault.cause == CodeFault::Cause::message
             ? lost::as_suspect(fault.text())
             : lost::by_own_fault(fault.text());
}

}  // namespace

WorkerProcesses::WorkerProcesses(Node& node, NativeRuntime& runtime, WorkerRegistry& registry,
                                 ChildFaults& faults, HasLibraries has_libraries,
                                 MakeWorkerProbe make_probe)
    : node_(node),
      runtime_(runtime),
      registry_(registry),
      faults_(faults),
      make_probe_(std::move(make_probe)),
      knows_classes_(has_libraries == HasLibraries::no),
      has_loaded_(knows_classes_) {
  runtime.set_remote(*this);
  if (!knows_classes_) group(Term()).phase = Phase::loading;
}

WorkerProcesses::Group& WorkerProcesses::group(const Term& key) {
  return groups_.try_emplace(key, Group{key}).first->second;
}

WorkerProcesses::Group* WorkerProcesses::group_at(const Term& port) {
  for (auto& [key, each] : groups_)
    if (each.port.is_pid() && each.port == port) return &each;
  return nullptr;
}

bool WorkerProcesses::handle_input(ProcessContext& context, const Term& input) {
  if (input.is_tagged("worker_news", 3)) {
    if (Group* const sender = group_at(input[1])) handle_news(context, *sender, input[2]);
  } else if (input.is_tagged("workers_up", 2)) {
    handle_up(context, input[1]);
  } else if (input.is_tagged("workers_gone", 3)) {
    handle_gone(context, group(input[1]), input[2].as_text().value_or(""));
  } else {
    return false;
  }
  return true;
}

// ---- the starts of children ------------------------------------------------------------------

bool WorkerProcesses::delays_start(ProcessContext& context, const ChildSpec& spec,
                                   ProcessWork retry) {
  const Result<Worker> worker = registry_.empty() ? Error{} : registry_.resolve(spec.start);
  bool waits = !knows_classes_ && (worker || may_be_class(context, start_target(spec).module));
  if (knows_classes_ && worker) {
    Group& its = group(key_of_group(*worker));
    start_if_due(its, context.time().now);
    waits = its.phase != Phase::up;
  }

  if (waits) waiting_.push_back({context.self(), std::move(retry)});
  return waits;
}

// A class wins over a module, so only the BEAM can say that a child need not wait for the names.
bool WorkerProcesses::may_be_class(ProcessContext& context, const Term& module) {
  const auto [known, is_new] = modules_.try_emplace(module, MayBeClass::asked);
  if (!is_new) return known->second != MayBeClass::no;

  const auto answered = [this, module](ProcessContext& own, const CallResult& answer) {
    if (knows_classes_) return;
    modules_[module] =
        answer.ok && answer.value.is_atom("false") ? MayBeClass::no : MayBeClass::yes;
    retry_starts(own);
  };
  // The supervisor that asks may end before the answer, which others wait for too.
  runtime_.impl().ensure_janitor(context);
  context.run_in(runtime_.impl().home->janitor, [module, answered](ProcessContext& own) {
    own.erpc(own.node_name(), atom("supervisorring_workers"), atom("may_have_class"), {module},
             kForever, answered);
  });
  return true;
}

void WorkerProcesses::retry_starts(ProcessContext& context) {
  for (Waiting& start : std::exchange(waiting_, {}))
    context.run_in(start.process, std::move(start.retry));
}

Term WorkerProcesses::port_for(const Worker& worker) const {
  const auto its = groups_.find(key_of_group(worker));
  return its != groups_.end() ? its->second.port : Term();
}

std::unique_ptr<Process> WorkerProcesses::make_stub(NativeStart start, Term asker,
                                                    NativeStartContinuation then) {
  return std::make_unique<ChildStub>(*this, std::move(start), std::move(asker), std::move(then));
}

bool WorkerProcesses::add_stub(const Term& port, const Term& pid, ChildStub& stub) {
  Group* const its = group_at(port);
  if (its == nullptr || its->phase != Phase::up) return false;
  its->stubs.emplace(pid, &stub);
  return true;
}

void WorkerProcesses::remove_stub(const Term& port, const Term& pid,
                                  std::optional<StuckChild> dying) {
  Group* const its = group_at(port);
  if (its == nullptr || its->stubs.erase(pid) == 0) return;

  if (dying) {
    dying->os_pid = its->os_pid;
    its->dying.emplace(pid, dying->since);
    runtime_.impl().dying.insert_or_assign(pid, *std::move(dying));
  }
  if (its->phase == Phase::stopping && its->stubs.empty()) end_process(*its);
}

bool WorkerProcesses::runs(const Term& pid) const {
  return std::ranges::any_of(groups_,
                             [&](const auto& each) { return each.second.stubs.contains(pid); });
}

// ---- the life of a process -------------------------------------------------------------------

void WorkerProcesses::start_if_due(Group& group, Instant now) {
  if (group.phase != Phase::down || now < group.start_at) return;
  group.phase = Phase::loading;
  group.is_stale = false;
  node_.order(tuple(atom("start_workers"), group.key));
}

void WorkerProcesses::handle_up(ProcessContext& context, const Term& details) {
  Group& fresh = group(details.at("group"));
  if (fresh.is_stale) return end_process(fresh);
  fresh.phase = Phase::up;
  fresh.since = context.time().now;
  fresh.port = details.at("port");
  fresh.os_pid = details.at("os_pid").to_int64();
  fresh.probe = make_probe_(fresh.os_pid);
  fresh.error.clear();

  runtime_.impl().ensure_janitor(context);
  send(fresh.port, tuple(atom("hello"), runtime_.impl().control));
  send(fresh.port, tuple(atom("fault_record"), binary(fresh.probe->record_name())));
  if (!allows_core_) send(fresh.port, tuple(atom("no_core")));
  turn_back_calls(runtime_.impl().turns_back_calls_until);
  const RingTime& time = *context.ring_time();
  if (time.is_permanent()) time_is(time.at(context.time()) - context.time().wall, time.doubt());
  read_lease_is(context.read_lease_end());

  if (fresh.key.is_nil()) take_classes(context, details);
  retry_starts(context);
}

void WorkerProcesses::take_classes(ProcessContext& context, const Term& details) {
  registry_ = classes_in(details.at("classes"));
  faults_.set_build(static_cast<Build>(details.at("build").to_int64()));
  knows_classes_ = has_loaded_ = true;
  modules_.clear();

  const Term& warnings = details.at("warnings");
  if (std::exchange(warnings_, warnings) != warnings)
    for (const Term& line : warnings.elements())
      context.log(LogLevel::warning, std::string(line.bytes()));
  for (const RpcDone& done : std::exchange(reloads_, {})) done(atom("ok"));
}

void WorkerProcesses::handle_gone(ProcessContext& context, Group& gone, const std::string& why) {
  const Phase before = std::exchange(gone.phase, Phase::ending);
  if (before != Phase::up && before != Phase::stopping)
    return handle_end(context, gone, before, why, std::nullopt);

  gone.probe->examine(context, [=, this, &gone](ProcessContext& own, const auto& fault) {
    handle_end(own, gone, before, why, fault);
  });
}

void WorkerProcesses::handle_end(ProcessContext& context, Group& gone, Phase before,
                                 const std::string& why, const std::optional<CodeFault>& fault) {
  const Instant now = context.time().now;
  const std::string text = name_of_group(gone.key) + " " + why;
  const bool has_culprit = fault && fault->pid.is_pid();
  const bool is_unexplained = before == Phase::up && !has_culprit;
  gone.start_at = now;
  gone.port = Term();
  if (has_culprit || is_unexplained) {
    ++crashes_;
    if (std::exchange(allows_core_, false)) send_to_all(tuple(atom("no_core")));
  }

  if (before == Phase::loading && !gone.is_stale) {
    if (std::exchange(gone.error, text) != text)
      context.log(LogLevel::error, text + "; C++ children wait, and it is tried every 5 s");
    gone.start_at = now + kLoadAgainAfter;
    if (gone.key.is_nil())
      for (const RpcDone& done : std::exchange(reloads_, {})) done(error_answer(binary(text)));
  } else if (is_unexplained) {
    context.log(LogLevel::error, text + ", and no callback is to blame; its children restart");
    gone.short_lives = now - gone.since < kShortWorkerLife ? gone.short_lives + 1 : 0;
  }

  const Term reason = is_unexplained ? lost::as_suspect(text) : lost::as_bystander();
  if (has_culprit) blame(context, gone, *fault);
  else lose_children(context, gone, [&](const Term&) { return reason; });
  gone.stubs.clear();
  for (const auto& [pid, since] : std::exchange(gone.dying, {}))
    runtime_.impl().release(context, pid);
  calls_of_ended_.add(std::exchange(gone.figures, {}).calls);

  gone.phase = Phase::down;
  if (!is_unexplained || gone.short_lives < kShortWorkerLives) start_if_due(gone, now);
}

// A stub may end before its turn, but then its work is dropped with it.
void WorkerProcesses::lose_children(ProcessContext& context, Group& group,
                                    const SharedFunction<Term(const Term&)>& reason_of) {
  for (const auto& [pid, stub] : group.stubs)
    context.run_in(pid, [stub = stub, reason = reason_of(pid)](ProcessContext& own) {
      stub->lose(own, reason);
    });
}

void WorkerProcesses::handle_news(ProcessContext& context, Group& sender, const Term& news) {
  if (sender.phase == Phase::ending) return;
  if (news.is_tagged("child", 3)) return handle_event(context, sender, news[1], news[2]);

  if (news.is_tagged("figures", 2)) {
    sender.figures = WorkerFigures::from(news);
  } else if (news.is_tagged("cast_dropped", 3)) {
    runtime_.impl().cast_dropped({news[1], news[2]}, context.time().now);
  }
}

void WorkerProcesses::handle_event(ProcessContext& context, Group& sender, const Term& pid,
                                   const Term& event) {
  if (const auto stub = sender.stubs.find(pid); stub != sender.stubs.end())
    context.run_in(
        pid, [stub = stub->second, event](ProcessContext& own) { stub->handle_event(own, event); });

  // This follows what the stub has yet to do, since it may be about to end.
  const bool has_returned =
      event.is_atom("released") || (event.is_tagged("ended", 3) && event[2].is_atom("false"));
  if (has_returned)
    context.run_in(context.self(), [this, &sender, pid](ProcessContext& own) {
      if (sender.dying.erase(pid) > 0) runtime_.impl().release(own, pid);
    });
}

void WorkerProcesses::blame(ProcessContext& context, Group& faulted, const CodeFault& fault) {
  using enum CodeFault::Cause;
  // The record has no room for a large id.
  const auto stub = faulted.stubs.find(fault.pid);
  const auto& [supervisor, id] = stub != faulted.stubs.end() ? stub->second->child() : fault.child;
  const ChildKey culprit{supervisor, id};
  if (fault.cause == first_start || fault.cause == other)
    faults_.note(context, {culprit, ChildFault::new_token(faults_.build(), context.random()),
                           fault.cause == first_start ? ChildFault::Kind::killed_in_first_start
                                                      : ChildFault::Kind::killed_node,
                           fault.text()});
  else if (fault.is_server && fault.cause != delivery)
    faults_.request_faulted(culprit, fault.text(), ChildFaults::HasCaller{fault.cause == call},
                            context.time().now);

  // The caller of a plain child gets the reason from the proxy's exit.
  if (fault.is_server) fail_faulting_call(context, fault);
  lose_children(context, faulted, [&](const Term& pid) {
    if (pid == fault.pid) return reason_of_culprit(fault);

    // Each repeat of such a server's request would repeat the faulting call.
    const SupervisedChild& child = faulted.stubs.at(pid)->child();
    const bool has_called =
        std::ranges::count(fault.waiting.elements(), tuple(child.supervisor, child.id)) > 0;
    return has_called ? lost::as_suspect(fault.text()) : lost::as_bystander();
  });
}

// ---- replacing a process ---------------------------------------------------------------------

void WorkerProcesses::tick(ProcessContext& context) {
  const Instant now = context.time().now;
  for (auto& [key, each] : groups_) {
    start_if_due(each, now);
    if (each.phase == Phase::stopping && now - each.since >= kWorkersStopWithin) end_process(each);
    if (each.phase != Phase::up) continue;

    std::string why;
    if (must_end_runaway(each, now)) why = "the code of a killed child still runs";
    if (const WorkerMemory memory = each.probe->memory(); memory.threatens_container())
      why = "it holds " + std::to_string(memory.own >> 20) + " MiB of the container's " +
            std::to_string(memory.container.limit >> 20) + ", which is nearly full";
    if (why.empty()) continue;

    context.log(LogLevel::warning, name_of_group(key) + " is replaced, since " + why);
    replace(context, each);
  }
}

// A plain child would lose what it has not saved. Health then names the runaway.
bool WorkerProcesses::must_end_runaway(const Group& group, Instant now) const {
  const auto is_overdue = [now](const auto& each) { return now - each.second >= kRunawayAfter; };
  const auto is_server = [](const auto& each) { return each.second->is_server(); };
  return std::ranges::any_of(group.dying, is_overdue) &&
         std::ranges::all_of(group.stubs, is_server);
}

void WorkerProcesses::reload(ProcessContext& context, RpcDone done) {
  reloads_.push_back(std::move(done));
  knows_classes_ = false;
  modules_.clear();
  allows_core_ = true;

  group(Term());
  for (auto& [key, each] : groups_) {
    each.start_at = {};
    each.is_stale = each.phase == Phase::loading;
    if (each.phase == Phase::up) replace(context, each);
    start_if_due(each, context.time().now);
  }
}

void WorkerProcesses::replace(ProcessContext& context, Group& group) {
  group.phase = Phase::stopping;
  group.since = context.time().now;
  if (group.stubs.empty()) return end_process(group);

  for (const auto& [pid, stub] : group.stubs)
    stop_native(
        context, runtime_, pid, kForever, [](auto&, const auto&) {}, lost::as_bystander());
}

void WorkerProcesses::end_process(Group& group) {
  group.phase = Phase::ending;
  node_.order(tuple(atom("stop_workers"), group.key));
}

// ---- what the member tells and shows ---------------------------------------------------------

void WorkerProcesses::send_to_all(const Term& input) {
  for (const auto& [key, each] : groups_)
    if (each.port.is_pid()) send(each.port, input);
}

void WorkerProcesses::time_is(std::chrono::microseconds correction,
                              std::chrono::microseconds doubt) {
  send_to_all(tuple(atom("time"), integer(correction.count()), integer(doubt.count())));
}

// The processes of one machine have the same steady clock.
void WorkerProcesses::read_lease_is(Instant end) {
  send_to_all(tuple(atom("read_lease"), integer(end.time_since_epoch().count())));
}

void WorkerProcesses::turn_back_calls(Instant until) {
  send_to_all(tuple(atom("turn_back_calls"), integer(until.time_since_epoch().count())));
}

bool WorkerProcesses::has_open_calls() const {
  return std::ranges::any_of(groups_, [this](const auto& each) {
    return each.second.port.is_pid() &&
           each.second.figures.no_calls_until != runtime_.impl().turns_back_calls_until;
  });
}

Term WorkerProcesses::status() const {
  std::vector<Term> os_pids;
  std::string error;
  for (const auto& [key, each] : groups_) {
    if (each.port.is_pid())
      os_pids.insert(key.is_nil() ? os_pids.begin() : os_pids.end(), integer(each.os_pid));
    if (error.empty()) error = each.error;
  }
  return Term::map({{atom("loading"), Term::boolean(!has_loaded_)},
                    {atom("error"), binary(error)},
                    {atom("crashes"), integer(crashes_)},
                    {atom("os_pids"), Term::list(std::move(os_pids))}});
}

std::vector<StuckChild> WorkerProcesses::stuck() const {
  std::vector<StuckChild> children;
  for (const auto& [key, each] : groups_) children.append_range(each.figures.stuck);
  return children;
}

Durations WorkerProcesses::calls() const {
  Durations all = calls_of_ended_;
  for (const auto& [key, each] : groups_) all.add(each.figures.calls);
  return all;
}

}  // namespace supervisorring
