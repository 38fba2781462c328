// The gate of a BEAM member, as in supervisorring_gate.erl: it executes the verbs of a handoff, and
// holds the calls by id to a child that is paused.
#include <algorithm>

#include "beam_shim.h"

namespace supervisorring::sim {
namespace {

class BeamGate : public Process {
 public:
  explicit BeamGate(ShimPtr shim) : shim_(std::move(shim)) {}

  void handle_message(ProcessContext& context, const Term& message) override {
    if (message.is_tagged("$gen_call", 3) && message[2].is_tagged("enter", 3)) {
      enter(context, message[2][1][1], {message[1], message[2][2]});
    } else if (message.is_tagged("$gen_cast", 2) && message[1].is_tagged("leave", 3)) {
      close_calls(context, [&](const Call& call) { return call.ticket == message[1][2]; });
    } else if (message.is_tagged("DOWN", 5)) {
      close_calls(context, [&](const Call& call) { return call.monitor == message[1]; });
      if (const auto id = passivating_.extract(message[1])) {
        const auto& pause = children_[id.mapped()].pause;
        if (pause && pause->pid == message[3]) resume(context, id.mapped());
      }
    } else if (message.is_tagged("members_gone", 2)) {
      close_calls(context, [&](const Call& call) {
        return std::ranges::count(message[1].elements(), call.from[0].node()) > 0;
      });
    } else if (message.is_tagged("execute", 4)) {
      execute(context, message[1], message[2], message[3]);
    } else if (message.is_tagged("drain_limit", 3)) {
      Child& child = children_[message[1]];
      if (child.pause && child.pause->command == message[2]) drained(context, message[1], child);
    } else if (message.is_atom("program_gone")) {
      for (auto& [id, child] : children_)
        if (!shim_->kept_value(tuple(atom("handoff"), shim_->config.supervisor, id)).is_tuple())
          resume(context, id);
    }
  }

 private:
  struct Call {
    Term from, ticket;
    Term monitor = {};
  };
  struct Pause {
    Term pid;
    Term command = {}, verb = {};  // of a `pause` or `passivate` that waits for the open calls
    Term guard = {};
  };
  struct Child {
    std::optional<Pause> pause;
    std::vector<Call> open, held;
  };

  void enter(ProcessContext& context, const Term& id, Call call) {
    Child& child = children_[id];
    if (child.pause) return child.held.push_back(std::move(call));
    const Term pid = shim_->running(id);
    if (!pid.is_pid()) return context.reply(call.from, atom("none"));
    call.monitor = context.monitor(call.from[0]);
    context.reply(call.from, tuple(atom("go"), pid));
    child.open.push_back(std::move(call));
  }

  void close_calls(ProcessContext& context, const SharedFunction<bool(const Call&)>& is_over) {
    for (auto& [id, child] : children_) {
      std::erase_if(child.held, is_over);
      std::erase_if(child.open, [&](const Call& call) {
        if (!is_over(call)) return false;
        context.demonitor(call.monitor);
        return true;
      });
      if (child.pause && child.open.empty()) drained(context, id, child);
    }
  }

  void execute(ProcessContext& context, const Term& id, const Term& command, const Term& verb) {
    Child& child = children_[id];
    if (verb.is_tagged("pause", 4) || verb.is_tagged("passivate", 3)) {
      // A passivation has no command of its own by which its timer could be recognized.
      child.pause = Pause{verb[1], verb[0].is_atom("pause") ? command : context.make_ref(), verb};
      if (child.open.empty()) return drained(context, id, child);
      context.send_after(std::chrono::milliseconds(verb[verb.size() - 1].to_int64()),
                         context.self(), tuple(atom("drain_limit"), id, child.pause->command));
    } else if (verb.is_tagged("transfer", 4)) {
      context.send(guard(context, child, verb[2]),
                   tuple(atom("transfer"), command, verb[1], verb[3]));
    } else if (verb.is_tagged("adopt", 3)) {
      const bool adopted = adopt(context, verb[1], verb[2]);
      if (adopted && !child.pause) child.pause = Pause{verb[1]};
      report(context, command, atom(adopted ? "adopted" : "gone"));
    } else if (verb.is_tagged("passivate_paused", 2)) {
      const bool is_idle = child.pause && child.pause->pid == verb[1] && child.held.empty();
      if (is_idle) {
        mark_retired(context, verb[1]);
        context.send(guard(context, child, verb[1]), atom("passivate"));
        child.pause.reset();
      }
      report(context, command, tuple(atom(is_idle ? "passivated" : "busy"), verb[1]));
    } else if (verb.is_tagged("retire", 4)) {
      retire(context, child, verb[1], verb[2]);
      report(context, command, atom("retired"));
    } else {
      resume(context, id);
    }
  }

  void drained(ProcessContext& context, const Term& id, Child& child) {
    const Term command = std::exchange(child.pause->command, Term()), verb = child.pause->verb;
    if (command.is_nil()) return;
    if (verb[0].is_atom("passivate")) {
      passivating_.emplace(context.monitor(verb[1]), id);
      return context.cast(verb[1], atom("$passivate"));
    }
    if (!verb[2].is_atom("true")) return report(context, command, tuple(atom("paused"), verb[1]));
    context.send(guard(context, child, verb[1]), tuple(atom("suspend"), command, verb[3]));
  }

  Term guard(ProcessContext& context, Child& child, const Term& pid) {
    if (!child.pause) child.pause = Pause{pid};
    if (!child.pause->guard.is_pid())
      child.pause->guard = *context.spawn(new_beam_guard(shim_, child.pause->pid), {});
    return child.pause->guard;
  }

  bool adopt(ProcessContext& context, const Term& pid, const Term& place) {
    const auto found = shim_->rows.find(pid);
    if (found == shim_->rows.end() || !context.is_alive(pid)) return false;
    ChildRow& row = found->second;
    if (!row.role.is_atom("candidate")) return false;
    mark_retired(context, shim_->running(row.id));
    row.role = atom("holder");
    row.place = place;
    return true;
  }

  void mark_retired(ProcessContext& context, const Term& pid) {
    if (!context.is_alive(pid)) shim_->rows.erase(pid);
    else if (shim_->rows.contains(pid)) shim_->rows.at(pid).role = atom("retired");
  }

  void retire(ProcessContext& context, Child& child, const Term& old, const Term& successor) {
    mark_retired(context, old);
    context.send(guard(context, child, old), tuple(atom("retire"), old, successor));
    if (successor.node() == context.node_name()) return void(child.pause = Pause{successor});
    child.pause.reset();
    for (const Call& call : std::exchange(child.held, {}))
      context.reply(call.from, tuple(atom("at"), successor.node()));
  }

  void resume(ProcessContext& context, const Term& id) {
    Child& child = children_[id];
    if (child.pause && child.pause->guard.is_pid())
      context.send(child.pause->guard, atom("resume"));
    child.pause.reset();
    for (Call& call : std::exchange(child.held, {})) enter(context, id, std::move(call));
  }

  void report(ProcessContext& context, const Term& command, const Term& result) const {
    Shim::report(context, tuple(atom("handoff_done"), shim_->config.supervisor, command, result));
  }

  const ShimPtr shim_;
  std::map<Term, Child, Precedes> children_;    // by id
  std::map<Term, Term, Precedes> passivating_;  // ids, by monitor
};

}  // namespace

std::unique_ptr<Process> new_beam_gate(ShimPtr shim) {
  return std::make_unique<BeamGate>(std::move(shim));
}

}  // namespace supervisorring::sim
