// The guard of a paused instance on a BEAM, as in supervisorring_transfer.erl.
#include "beam_shim.h"

namespace supervisorring::sim {
namespace {

class BeamGuard : public Process {
 public:
  BeamGuard(ShimPtr shim, Term pid) : shim_(std::move(shim)), pid_(std::move(pid)) {}

  void handle_message(ProcessContext& context, const Term& order) override {
    if (order.is_tagged("suspend", 3)) return suspend(context, order[1], time_of(order[2]));
    if (order.is_tagged("transfer", 4))
      return transfer(context, order[1], order[2], time_of(order[3]));
    if (order.is_tagged("retire", 3) && order[1] == pid_ && suspended_)
      return forward_mailbox(context, order[2], Term());
    if (order.is_tagged("retire", 3)) return finish(context, order[1]);
    if (order.is_atom("passivate")) return finish(context, pid_);
    if (!order.is_atom("resume")) return;
    if (suspended_) tell(context, "resume");
    finish(context, pid_);
  }

 private:
  static Duration time_of(const Term& ms) { return std::chrono::milliseconds(ms.to_int64()); }
  static Term system(const char* request) { return tuple(atom("sys"), atom(request)); }
  static bool timed_out(const CallResult& result) {
    return !result.ok && result.value.is_atom("timeout");
  }

  void tell(ProcessContext& context, const char* request) const {
    context.send(pid_, tuple(atom("$gen_call"), atom("nobody"), system(request)));
  }
  void report(ProcessContext& context, const Term& command, const Term& result) const {
    Shim::report(context, tuple(atom("handoff_done"), shim_->config.supervisor, command, result));
  }

  void suspend(ProcessContext& context, const Term& command, Duration limit) {
    suspended_ = true;
    context.call(pid_, system("suspend"), {limit},
                 [this, command](ProcessContext& own, const CallResult& result) {
                   report(
                       own, command,
                       timed_out(result)
                           ? tuple(atom("raised"), atom("suspend"), result.value)
                           : tuple(atom(shim_->config.is_on_demand() ? "idle" : "paused"), pid_));
                 });
  }

  void transfer(ProcessContext& context, const Term& command, const Term& call, Duration limit) {
    if (std::exchange(suspended_, true)) tell(context, "resume");
    // The simulated module has conflict/3, so the histories decide nothing.
    const Term function = atom(call[1].is_atom("migrate") ? "migrate" : "conflict");
    const bool defined =
        !shim_->config.is_on_demand() && (function.is_atom("conflict") || shim_->config.migrates);
    const auto ran = [=, this](ProcessContext& own, const CallResult& outcome) {
      own.call(pid_, system("suspend"), {limit}, [=, this](ProcessContext& in, CallResult seen) {
        if (!outcome.ok || timed_out(seen))
          return report(in, command,
                        tuple(atom("raised"), function, outcome.ok ? seen.value : outcome.value));
        report(in, command,
               tuple(atom("transferred"), defined ? function : atom("none"),
                     Term::boolean(defined && seen.value.is_atom("true"))));
      });
    };
    context.call(pid_, system("watch"), {limit}, [=](ProcessContext& own, CallResult watched) {
      if (timed_out(watched)) ran(own, watched);
      else if (!defined) ran(own, {true, Term()});
      else run_beam_callback(own, function, call[2][1], call[2][2], ran);
    });
  }

  // Passes on `calls` one by one, and then those that have come meanwhile.
  void forward_mailbox(ProcessContext& context, const Term& successor, const Term& calls,
                       std::size_t next = 0) {
    if (next < calls.elements().size())
      return context.call(successor, calls[next][2], {},
                          [=, this](ProcessContext& own, const CallResult& result) {
                            if (result.ok) own.reply(calls[next][1], result.value);
                            forward_mailbox(own, successor, calls, next + 1);
                          });
    context.call(pid_, system("take_mailbox"), {},
                 [this, successor](ProcessContext& own, const CallResult& taken) {
                   if (!taken.ok || taken.value.is_nil()) finish(own, pid_);
                   else forward_mailbox(own, successor, taken.value);
                 });
  }

  void finish(ProcessContext& context, const Term& pid) const {
    const auto row = shim_->rows.find(pid);
    if (row != shim_->rows.end() && row->second.role.is_atom("retired") && !row->second.is_proxy) {
      shim_->rows.erase(row);
      context.exit_signal(pid, atom("shutdown"));
    }
    context.exit(atom("normal"));
  }

  const ShimPtr shim_;
  const Term pid_;
  bool suspended_ = false;
};

}  // namespace

std::unique_ptr<Process> new_beam_guard(ShimPtr shim, const Term& pid) {
  return std::make_unique<BeamGuard>(std::move(shim), pid);
}

void run_beam_callback(ProcessContext& context, const Term& function, const Term& from,
                       const Term& to, CallContinuation then) {
  const Term how = atom(function.is_atom("conflict") ? "merge" : "set");
  context.call(from, atom("get_state"), {}, [=](ProcessContext& own, const CallResult& state) {
    if (state.ok) own.call(to, tuple(how, state.value), {}, then);
    else then(own, state);
  });
}

}  // namespace supervisorring::sim
