#include "supervision/supervisor/listeners.h"

#include <algorithm>
#include <memory>
#include <string>
#include <vector>

namespace supervisorring {

namespace {

Term name_of_notifier(const Term& supervisor) {
  return atom(std::string(supervisor.atom_name()) + ".Notifier");
}

std::vector<Term> connected_beams(const Peers& peers) {
  std::vector<Term> beams;
  for (const auto& [node, peer] : peers.connected)
    if (peer.is_beam()) beams.push_back(node);
  std::sort(beams.begin(), beams.end(), Precedes());
  return beams;
}

// Announces one instance of a C node to the first BEAM that has listeners, whose notifier then
// monitors it. If the instance outlives that notifier, another one is told of its exit.
class InstanceAnnouncer final : public Process {
 public:
  InstanceAnnouncer(const Peers& peers, SupervisedChild child, Term pid)
      : peers_(peers), child_(std::move(child)), pid_(std::move(pid)) {}

  void started(ProcessContext& context) override {
    find_notifier(context, connected_beams(peers_), &InstanceAnnouncer::announce_start);
  }

  void handle_message(ProcessContext& context, const Term& message) override {
    if (!message.is_tagged("DOWN", 5)) return;
    if (message[3] != pid_) has_lost_notifier_ = true;
    else if (!has_lost_notifier_) context.exit(atom("normal"));
    else find_notifier(context, connected_beams(peers_), &InstanceAnnouncer::announce_stop);
  }

 private:
  using Announce = void (InstanceAnnouncer::*)(ProcessContext&, const Term& notifier) const;

  void find_notifier(ProcessContext& context, const std::vector<Term>& beams, Announce announce) {
    if (beams.empty()) return context.exit(atom("normal"));
    context.erpc(beams.front(), atom("erlang"), atom("whereis"),
                 {name_of_notifier(child_.supervisor)}, CallOptions{}.timeout,
                 [this, announce, rest = std::vector(beams.begin() + 1, beams.end())](
                     ProcessContext& own, const CallResult& found) {
                   if (found.ok && found.value.is_pid()) (this->*announce)(own, found.value);
                   else find_notifier(own, rest, announce);
                 });
  }

  void announce_start(ProcessContext& context, const Term& notifier) const {
    context.cast(notifier, tuple(atom("started"), child_.id, pid_));
    context.monitor(notifier);
    context.monitor(pid_);
  }

  void announce_stop(ProcessContext& context, const Term& notifier) const {
    context.send(notifier, tuple(atom("stopped"), child_.id, pid_));
    context.exit(atom("normal"));
  }

  const Peers& peers_;
  const SupervisedChild child_;
  const Term pid_;
  bool has_lost_notifier_ = false;
};

}  // namespace

bool is_listened_to(const Term& name) {
  return name.is_tagged("via", 3) && name[1].is_atom("Elixir.DistributedSupervisor.Registry");
}

void announce_instance(ProcessContext& context, MemberKind kind, const Peers& peers,
                       const SupervisedChild& child, const Term& pid) {
  if (kind == MemberKind::beam)
    context.cast(name_of_notifier(child.supervisor), tuple(atom("started"), child.id, pid));
  else if (!context.spawn(std::make_unique<InstanceAnnouncer>(peers, child, pid), {}))
    context.log(LogLevel::warning, "the listeners of " + to_text(child.supervisor, 100) +
                                       " miss the child " + to_text(child.id, 200) +
                                       ": this node has too many processes");
}

void announce_termination(ProcessContext& context, const Peers& peers, const Term& supervisor) {
  for (const Term& beam : connected_beams(peers))
    context.cast(tuple(name_of_notifier(supervisor), beam),
                 tuple(atom("node_terminate"), context.node_name(), atom("shutdown"), Term()));
}

}  // namespace supervisorring
