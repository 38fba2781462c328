#include "worker/child/native_process.h"

#include <algorithm>

#include "worker/child/native_child.h"

namespace supervisorring {
namespace {

// Hears from the pool when the code of a killed child has returned, and tells those who wait. Also
// when a thread of its own has done something for a child.
class Janitor : public Process {
 public:
  explicit Janitor(NativeRuntime::Impl& runtime) : runtime_(runtime) {}

  // {'$gen_call', From, {Control, released, Pid}}: answered when Pid's code does not run.
  void handle_message(ProcessContext& context, const Term& message) override {
    if (!message.is_tagged("$gen_call", 3) || !message[2].is_tuple(3) ||
        !(message[2][0] == runtime_.control))
      return;
    const Term& pid = message[2][2];
    if (!runtime_.dying.contains(pid)) return context.reply(message[1], atom("ok"));
    runtime_.waiting[pid].push_back(message[1]);
  }

  void worker_ready(ProcessContext& context) override {
    runtime_.home->hand_on_done();
    std::vector<Term> released;
    {
      std::lock_guard lock(runtime_.home->mutex);
      released.swap(runtime_.home->released);
    }
    for (const Term& pid : released) runtime_.release(context, pid);
  }

 private:
  NativeRuntime::Impl& runtime_;
};

template <class... Arguments>
Term control(NativeRuntime& runtime, NativeCommand what, Arguments&&... arguments) {
  return command_term(runtime.impl().control, what, std::forward<Arguments>(arguments)...);
}

// For calls that the child answers by its end: `then` gets the reason.
CallContinuation when_ended(NativeStopContinuation then) {
  return [then = std::move(then)](ProcessContext& own, CallResult result) {
    then(own, std::move(result.value));
  };
}

// `then` gets the reply, or `what` and the reason why there is none.
CallContinuation replying(NativeContinuation then, const char* what) {
  return [then = std::move(then), what](ProcessContext& own, CallResult result) {
    if (result.ok) then(own, std::move(result.value));
    else then(own, Error{std::string(what) + ": " + to_text(result.value, 500)});
  };
}

void kill_and_wait(ProcessContext& context, NativeRuntime& runtime, const Term& pid,
                   NativeStopContinuation then) {
  context.exit_signal(pid, atom("kill"));
  context.call(pid, control(runtime, NativeCommand::wait), {kForever}, when_ended(std::move(then)));
}

}  // namespace

bool NativeRuntime::Impl::ensure_janitor(ProcessContext& context) {
  if (!home->janitor.is_nil()) return true;
  // A worker process has that of its port program.
  if (control.is_nil()) control = context.make_ref();
  home->node = context.node_name();
  home->ring_time = context.ring_time();
  SpawnOptions options;
  options.of_the_node = true;
  const auto pid = context.spawn(std::make_unique<Janitor>(*this), options);
  if (pid) home->janitor = *pid;
  return pid.has_value();
}

void NativeRuntime::Impl::release(ProcessContext& context, const Term& pid) {
  if (dying.erase(pid) > 0 && tell_stub)
    context.run_in(home->janitor,
                   [this, pid](ProcessContext&) { tell_stub(pid, atom("released")); });

  const auto callers = waiting.extract(pid);
  if (callers.empty()) return;
  for (const Term& from : callers.mapped()) context.reply(from, atom("ok"));
}

NativeRuntime::NativeRuntime(StrandPool& pool) : impl_(std::make_unique<Impl>(pool)) {}
NativeRuntime::~NativeRuntime() {
  std::lock_guard lock(impl_->home->mutex);
  impl_->home->over = true;
}

void NativeRuntime::set_clock(SharedFunction<Time()> clock) {
  impl_->home->clock = std::move(clock);
}

// The state is a binary in the external format.
void NativeRuntime::set_checkpoint(Checkpoint checkpoint) {
  impl_->checkpoint = std::move(checkpoint);
}

void NativeRuntime::set_commit(CommitServer commit) { impl_->commit = std::move(commit); }

void NativeRuntime::set_read_rows(ReadRows read) { impl_->read_rows = std::move(read); }

void NativeRuntime::set_remote(RemoteWorkers& remote) { impl_->remote = &remote; }
RemoteWorkers* NativeRuntime::remote() const { return impl_->remote; }

void NativeRuntime::set_claim_epoch(ClaimEpoch claim) { impl_->claim_epoch = std::move(claim); }

void NativeRuntime::set_cast_dropped(CastDropped note) { impl_->cast_dropped = std::move(note); }

void NativeRuntime::set_beams(Beams beams) { impl_->beams = std::move(beams); }

bool NativeRuntime::is_heavy(const Term& pid) const { return impl_->heavy.contains(pid); }

bool NativeRuntime::stuck(const Term& pid) const { return impl_->dying.contains(pid); }

// The code of every killed child takes a moment to end, also in a routine handoff.
std::vector<StuckChild> NativeRuntime::stuck_children(Instant now) const {
  std::vector<StuckChild> children;
  auto in_callbacks = remote() != nullptr ? remote()->stuck() : impl_->callbacks.stuck();
  for (const auto& [pid, child] : impl_->dying)
    if (now - child.since >= kRunawayAfter ||
        std::ranges::contains(in_callbacks, pid, &StuckChild::pid))
      children.push_back(child);
  for (StuckChild& child : in_callbacks)
    if (!stuck(child.pid)) children.push_back(std::move(child));
  return children;
}

void NativeRuntime::look_at_callbacks(ProcessContext& context) {
  if (remote() != nullptr) remote()->tick(context);
  else impl_->callbacks.look(context, *impl_->home);
}

void NativeRuntime::set_on_fault(SharedFunction<void(const StrandFault&)> on_fault) {
  impl_->home->on_fault = std::move(on_fault);
}

bool NativeRuntime::has_children() const {
  return remote() != nullptr ? remote()->has_process() : running() > 0;
}

void NativeRuntime::turn_back_calls(Instant until) {
  impl_->turns_back_calls_until = until;
  if (remote() != nullptr) remote()->turn_back_calls(until);
}

bool NativeRuntime::has_open_calls() const {
  return remote() != nullptr ? remote()->has_open_calls() : impl_->called_servers > 0;
}

std::size_t NativeRuntime::running() const { return impl_->running; }
Durations NativeRuntime::calls() const {
  return remote() != nullptr ? remote()->calls() : impl_->home->calls.read();
}

std::optional<ServerOptions> server_options(const Term& start) {
  if (!start[0].is_atom("supervisorring_server") || start[2].size() != 3) return std::nullopt;
  const auto milliseconds = start[2][2].as_int64();
  if (!milliseconds) return ServerOptions{};
  constexpr std::int64_t kLongest = 4'294'967'295;
  return ServerOptions{std::chrono::milliseconds(std::min(*milliseconds, kLongest))};
}

Term start_native(ProcessContext& context, NativeRuntime& runtime, NativeStart start,
                  NativeStartContinuation then) {
  const Term name = local_name(start.worker);
  if (!name.is_nil()) {
    if (const auto holder = context.whereis(name)) {
      then(context, NativeStartFailed{tuple(atom("already_started"), *holder)});
      return {};
    }
  }
  SpawnOptions options{start.may_run_early ? Term() : name, TrapExit::no, start.parent,
                       start.proxy};
  // The stub has the link, and passes the parent's exit on. The child has the name.
  if (runtime.impl().tell_stub) options.link_to = Term();
  if (runtime.remote() != nullptr) options = {Term(), TrapExit::yes, start.parent, start.proxy};

  if (runtime.impl().ensure_janitor(context)) {
    std::unique_ptr<Process> child =
        runtime.remote() != nullptr
            ? runtime.remote()->make_stub(std::move(start), context.self(), then)
            : std::make_unique<NativeChild>(runtime.impl(), std::move(start), context.self(), then);
    if (auto pid = context.spawn(std::move(child), options)) return *std::move(pid);
  }
  then(context, NativeStartFailed{atom("system_limit")});
  return {};
}

void stop_native(ProcessContext& context, NativeRuntime& runtime, const Term& pid,
                 NativeShutdown how, NativeStopContinuation then, const Term& reason) {
  context.unlink(pid);
  if (std::holds_alternative<NativeKill>(how))
    return kill_and_wait(context, runtime, pid, std::move(then));
  const auto gone = [&runtime, pid, then = std::move(then)](ProcessContext& own,
                                                            CallResult result) {
    if (result.value.is_atom("timeout") && own.is_alive(pid))
      return kill_and_wait(own, runtime, pid, then);
    then(own, result.value);
  };
  context.call(pid, control(runtime, NativeCommand::stop, reason), {std::get<Duration>(how)}, gone);
}

void when_released(ProcessContext& context, NativeRuntime& runtime, const Term& pid,
                   SharedFunction<void(ProcessContext&)> then) {
  if (!runtime.stuck(pid)) return then(context);
  context.call(runtime.impl().home->janitor, control(runtime, NativeCommand::released, pid),
               {kForever},
               [then = std::move(then)](ProcessContext& own, CallResult) { then(own); });
}

void load_native(ProcessContext& context, NativeRuntime& runtime, const Term& pid,
                 child_event::Release how, Duration timeout, CallContinuation then) {
  const Term state = how.state ? tuple(*std::move(how.state)) : Term();
  const Term kind = integer(static_cast<int>(how.kind));
  context.call(pid, control(runtime, NativeCommand::release, state, kind, how.example), {timeout},
               std::move(then));
}

void load_pieces(ProcessContext& context, NativeRuntime& runtime, const Term& pid, Duration timeout,
                 CallContinuation then) {
  const Term kind = integer(static_cast<int>(child_event::Release::Kind::final));
  context.call(pid, control(runtime, NativeCommand::release, atom(kInPieces), kind, Term()),
               {timeout}, std::move(then));
}

void await_load(ProcessContext& context, NativeRuntime& runtime, const Term& pid, Duration timeout,
                CallContinuation then) {
  context.call(pid, control(runtime, NativeCommand::await_load), {timeout}, std::move(then));
}

// The child minds the time itself.
void pause_native(ProcessContext& context, NativeRuntime& runtime, const Term& pid,
                  Duration timeout, NativeContinuation then) {
  const auto patience = std::chrono::duration_cast<std::chrono::milliseconds>(timeout);
  context.call(pid, control(runtime, NativeCommand::pause, integer(patience.count())), {kForever},
               replying(std::move(then), "it could not be paused"));
}

void resume_native(ProcessContext& context, NativeRuntime& runtime, const Term& pid) {
  context.send(pid, control(runtime, NativeCommand::resume));
}

void expect_transfer(ProcessContext& context, NativeRuntime& runtime, const Term& pid) {
  context.send(pid, control(runtime, NativeCommand::expect_transfer));
}

void is_native_idle(ProcessContext& context, NativeRuntime& runtime, const Term& pid,
                    Duration timeout, NativeContinuation then) {
  context.call(pid, control(runtime, NativeCommand::is_idle), {timeout},
               replying(std::move(then), "it ended"));
}

void seal_native(ProcessContext& context, NativeRuntime& runtime, const Term& pid, NativeSeal how,
                 Duration timeout, NativeContinuation then) {
  context.call(pid,
               control(runtime, NativeCommand::seal, Term::boolean(how == NativeSeal::with_state)),
               {timeout}, replying(std::move(then), "save_state()"));
}

void unseal_native(ProcessContext& context, NativeRuntime& runtime, const Term& pid) {
  context.send(pid, control(runtime, NativeCommand::unseal));
}

void read_piece(ProcessContext& context, NativeRuntime& runtime, const Term& pid,
                std::size_t offset, Duration timeout, NativeContinuation then) {
  context.call(pid, control(runtime, NativeCommand::read_piece, Term::unsigned_integer(offset)),
               {timeout}, replying(std::move(then), "its state could not be read"));
}

void write_piece(ProcessContext& context, NativeRuntime& runtime, const Term& pid,
                 std::size_t offset, std::size_t total, const Term& bytes, Duration timeout,
                 NativeContinuation then) {
  context.call(pid,
               control(runtime, NativeCommand::write_piece, Term::unsigned_integer(offset),
                       Term::unsigned_integer(total), bytes),
               {timeout}, replying(std::move(then), "the new instance took no state"));
}

void conflict_native(ProcessContext& context, NativeRuntime& runtime, const Term& pid, Term state,
                     Duration timeout, NativeContinuation then) {
  context.call(pid, control(runtime, NativeCommand::conflict, std::move(state)), {timeout},
               replying(std::move(then), "conflict()"));
}

void halt_native(ProcessContext& context, NativeRuntime& runtime, const Term& pid, Duration timeout,
                 ProcessWork then) {
  context.call(pid, control(runtime, NativeCommand::halt), {timeout},
               [then = std::move(then)](ProcessContext& own, const CallResult&) { then(own); });
}

void free_native_name(ProcessContext& context, NativeRuntime& runtime, const Term& pid,
                      Duration timeout, CallContinuation then) {
  context.call(pid, control(runtime, NativeCommand::free_name), {timeout}, std::move(then));
}

void forward_native(ProcessContext& context, NativeRuntime& runtime, const Term& pid,
                    const Term& new_pid, ProcessWork forwarded, NativeStopContinuation ended) {
  context.unlink(pid);
  context.call(pid, control(runtime, NativeCommand::wait), {kForever},
               when_ended(std::move(ended)));
  context.call(pid, control(runtime, NativeCommand::forward, new_pid), {kForever},
               [forwarded = std::move(forwarded)](ProcessContext& own, const CallResult&) {
                 forwarded(own);
               });
}

}  // namespace supervisorring
