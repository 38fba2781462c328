#include "otp/node/signals.h"

#include <algorithm>

#include "otp/node/kernel.h"
#include "otp/node/port_link.h"

namespace supervisorring {
namespace {

// The node of what a watch looks at: a pid, {Name, Node}, or a node itself.
const Term& node_of(const Term& target) {
  if (target.is_pid()) return target.node();
  return target.is_tuple(2) ? target[1] : target;
}

template <class Map, class Wanted>
auto in_order_of_creation(const Map& map, Wanted&& wanted) {
  std::vector<const typename Map::value_type*> items;
  for (const auto& item : map)
    if (wanted(item)) items.push_back(&item);
  std::ranges::sort(items, {}, [](const auto* item) { return item->second.order; });
  return items;
}
template <class Map>
auto in_order_of_creation(const Map& map) {
  return in_order_of_creation(map, [](const auto&) { return true; });
}

}  // namespace

void Signals::link(ProcessEntry& self, const Term& pid) {
  if (!pid.is_pid() || pid == self.pid || self.ending) return;
  const auto [place, added] = self.links.try_emplace(pid, LinkState{next_order()});
  if (!added && place->second.active()) return;
  place->second.unlink_id = 0;
  if (outside(pid)) return kernel_.port->link(self.pid, pid);
  if (pid.node() == kernel_.identity.node()) {
    ProcessEntry* const other = kernel_.processes.find_pid(pid);
    if (other == nullptr || other->ending) {
      kernel_.queue.push({SignalKind::link_exit, self.number, 0, pid, atom("noproc")});
    } else {
      other->links.try_emplace(self.pid, LinkState{next_order()});
    }
    return;
  }
  tie(pid.node(), self, Tie::link);
  kernel_.connections.send(pid.node(), Connect::yes, self.pid, Link{self.pid, pid});
}

void Signals::unlink(ProcessEntry& self, const Term& pid) {
  const auto place = self.links.find(pid);
  if (place == self.links.end() || !place->second.active()) return;
  if (outside(pid)) {
    self.links.erase(place);
    return kernel_.port->unlink(self.pid, pid);
  }
  if (pid.node() == kernel_.identity.node()) {
    self.links.erase(place);
    if (ProcessEntry* const other = kernel_.processes.find_pid(pid)) other->links.erase(self.pid);
    return;
  }
  place->second.unlink_id = ++unlink_id_;
  if (!kernel_.connections.send(pid.node(), Connect::no, self.pid,
                                UnlinkId{unlink_id_, self.pid, pid}))
    self.links.erase(pid);
}

bool Signals::outside(const Term& target) const {
  if (!kernel_.port) return false;
  if (target.is_pid())
    return !kernel_.processes.number_of(target) && !kernel_.identity.number_of(target);
  if (target.is_atom()) return kernel_.processes.find_name(target) == nullptr;
  if (!target.is_tuple(2) || !target[0].is_atom() || !target[1].is_atom()) return false;
  return !(target[1] == kernel_.identity.node()) ||
         kernel_.processes.find_name(target[0]) == nullptr;
}

void Signals::monitor_local(ProcessEntry& self, RefKey key, const Term& ref, ProcessEntry* target,
                            const Term& object) {
  if (target == nullptr || target->ending) {
    kernel_.queue.push({SignalKind::down, self.number, key, object, atom("noproc")});
    return;
  }
  self.watching.at(key).target = target->pid;
  target->watchers.try_emplace(ref, Watcher{next_order(), self.pid, object});
}

void Signals::monitor(ProcessEntry& self, RefKey key, const Term& ref, const Term& target,
                      Watch watch) {
  watch.order = next_order();
  const Term& own_node = kernel_.identity.node();
  if (outside(target)) {
    watch.target = target;
    watch.outside = true;
    self.watching.try_emplace(key, std::move(watch));
    return kernel_.port->monitor(self.number, key, target);
  }
  const bool is_name_at_node = target.is_tuple(2) && target[0].is_atom() && target[1].is_atom();
  if (is_name_at_node && target[1] == own_node)
    return monitor(self, key, ref, target[0], std::move(watch));

  const bool is_valid = target.is_atom() || target.is_pid() || is_name_at_node;
  const Term object = target.is_atom() ? tuple(target, own_node) : target;
  watch.target = is_valid ? object : Term();
  self.watching.try_emplace(key, std::move(watch));
  if (!is_valid)
    return kernel_.queue.push({SignalKind::down, self.number, key, target, atom("badarg")});

  const Term& node = node_of(object);
  if (node == own_node)
    return monitor_local(self, key, ref, kernel_.processes.find_target(target), object);
  tie(node, self, Tie::watching);
  kernel_.connections.send(node, Connect::yes, self.pid,
                           MonitorP{self.pid, target.is_pid() ? target : target[0], ref});
}

void Signals::demonitor(ProcessEntry& self, RefKey key, const Term& ref) {
  const auto place = self.watching.find(key);
  if (place == self.watching.end()) return;
  const Term target = std::move(place->second.target);
  const bool outside = place->second.outside;
  self.watching.erase(place);
  if (outside) return kernel_.port->demonitor(key);
  // An erpc whose process is not known yet, or a target that was none
  if (!target.is_pid() && !target.is_tuple(2)) return;
  if (node_of(target) == kernel_.identity.node()) {
    if (!target.is_pid()) return;
    if (ProcessEntry* const other = kernel_.processes.find_pid(target)) other->watchers.erase(ref);
    return;
  }
  kernel_.connections.send(node_of(target), Connect::no, self.pid,
                           DemonitorP{self.pid, target.is_pid() ? target : target[0], ref});
}

void Signals::exit_signal(const Term& from, const Term& to, const Term& reason) {
  if (!to.is_pid()) return;
  if (kernel_.port && kernel_.port->take_exit_signal(from, to, reason)) return;
  if (const auto number = kernel_.processes.number_of(to)) {
    kernel_.queue.push({SignalKind::exit, *number, 0, from, reason});
  } else if (!(to.node() == kernel_.identity.node())) {
    kernel_.connections.send(to.node(), Connect::yes, from, Exit2{from, to, reason});
  }
}

void Signals::end(ProcessEntry& self, const Term& reason) {
  self.ending = true;
  {
    Context context(kernel_, self);
    self.process->ended(context, reason);
  }
  kernel_.processes.unregister_name(self);
  release_watches(self);
  tell_links(self, reason);
  tell_watchers(self, reason);
  if (kernel_.port) kernel_.port->ended(self, reason);
  kernel_.processes.remove(self);
}

void Signals::release_watches(ProcessEntry& self) {
  std::vector<RefKey> keys;
  for (const auto& [key, watch] : self.watching) keys.push_back(key);
  std::sort(keys.begin(), keys.end());
  for (const RefKey key : keys) {
    const Watch& watch = self.watching.at(key);
    if (watch.kind == WatchKind::monitor) {
      demonitor(self, key, kernel_.identity.ref_of(key, RefKind::plain));
    } else {
      kernel_.calls.abandon(self, key);
    }
  }
}

void Signals::tell_links(ProcessEntry& self, const Term& reason) {
  for (const auto* item : in_order_of_creation(self.links)) {
    const auto& [pid, link] = *item;
    if (!link.active()) continue;
    if (const auto number = kernel_.processes.number_of(pid)) {
      kernel_.queue.push({SignalKind::link_exit, *number, 0, self.pid, reason});
    } else {
      kernel_.connections.send(pid.node(), Connect::no, self.pid, Exit{self.pid, pid, reason});
    }
  }
}

void Signals::tell_watchers(ProcessEntry& self, const Term& reason) {
  for (const auto* item : in_order_of_creation(self.watchers)) {
    const auto& [ref, watcher] = *item;
    if (const auto number = kernel_.processes.number_of(watcher.pid)) {
      const auto key = kernel_.identity.key_of(ref);
      if (key) kernel_.queue.push({SignalKind::down, *number, *key, watcher.as, reason});
    } else {
      kernel_.connections.send(watcher.pid.node(), Connect::no, self.pid,
                               MonitorPExit{watcher.as, watcher.pid, ref, reason});
    }
  }
}

// ---- what other nodes send ------------------------------------------------------------------

bool Signals::is_of(const Term& node, const Term& from, const char* message) {
  if (from.node() == node) return true;
  const std::string sender = to_text(node, 300);
  kernel_.log_about(sender, std::string(message) + " from " + sender +
                                " for a process of another node, " + to_text(from, 300) +
                                ", was left out");
  return false;
}

void Signals::handle_link(const Term& node, const Link& message) {
  if (!is_of(node, message.from, "LINK")) return;
  ProcessEntry* const self = kernel_.processes.find_pid(message.to);
  if (self != nullptr && !self->ending && self->links.size() < kMaxLinks) {
    self->links.try_emplace(message.from, LinkState{next_order()});  // one being unlinked stays so
    return tie(node, *self, Tie::link);
  }
  kernel_.connections.send(
      node, Connect::no, message.to,
      Exit{message.to, message.from, atom(self == nullptr ? "noproc" : "system_limit")});
}

void Signals::handle_unlink(const Unlink& message) {
  if (ProcessEntry* const self = kernel_.processes.find_pid(message.to))
    self->links.erase(message.from);
}

void Signals::handle_unlink_id(const Term& node, const UnlinkId& message) {
  if (ProcessEntry* const self = kernel_.processes.find_pid(message.to)) {
    const auto place = self->links.find(message.from);
    if (place != self->links.end() && place->second.active()) self->links.erase(place);
  }
  kernel_.connections.send(node, Connect::no, message.to,
                           UnlinkIdAck{message.id, message.to, message.from});
}

void Signals::handle_unlink_id_ack(const UnlinkIdAck& message) {
  ProcessEntry* const self = kernel_.processes.find_pid(message.to);
  if (self == nullptr) return;
  const auto place = self->links.find(message.from);
  if (place != self->links.end() && place->second.unlink_id == message.id) self->links.erase(place);
}

void Signals::handle_exit(const Term& node, const Exit& message) {
  if (!is_of(node, message.from, "EXIT")) return;
  const auto number = kernel_.processes.number_of(message.to);
  if (number) kernel_.queue.push({SignalKind::link_exit, *number, 0, message.from, message.reason});
}

void Signals::handle_exit2(const Exit2& message) {
  const auto number = kernel_.processes.number_of(message.to);
  if (number) kernel_.queue.push({SignalKind::exit, *number, 0, message.from, message.reason});
}

void Signals::handle_monitor(const Term& node, const MonitorP& message) {
  if (!is_of(node, message.from, "MONITOR_P")) return;
  ProcessEntry* const target = kernel_.processes.find_target(message.target);
  const bool full = target != nullptr && target->watchers.size() >= kMaxWatchers;
  if (target != nullptr && !target->ending && !full) {
    target->watchers.try_emplace(message.reference,
                                 Watcher{next_order(), message.from, message.target});
    return tie(node, *target, Tie::watcher);
  }
  kernel_.connections.send(node, Connect::no, message.target,
                           MonitorPExit{message.target, message.from, message.reference,
                                        atom(full ? "system_limit" : "noproc")});
}

void Signals::handle_demonitor(const DemonitorP& message) {
  ProcessEntry* const target = kernel_.processes.find_target(message.target);
  if (target != nullptr) target->watchers.erase(message.reference);
}

void Signals::handle_monitor_exit(const Term& node, const MonitorPExit& message) {
  const auto number = kernel_.processes.number_of(message.to);
  const auto key = kernel_.identity.key_of(message.reference);
  if (!number || !key) return;
  ProcessEntry* const self = kernel_.processes.find(*number);
  if (self == nullptr) return;
  const auto watch = self->watching.find(*key);
  if (watch == self->watching.end() || !(node_of(watch->second.target) == node)) return;
  kernel_.queue.push({SignalKind::down, *number, *key, watch->second.target, message.reason});
}

// ---- other nodes that come and go -----------------------------------------------------------

void Signals::tie(const Term& node, const ProcessEntry& self, Tie tie) {
  add(ties_[node], self, tie);
}

void Signals::add(Ties& ties, const ProcessEntry& self, Tie tie) {
  static_assert(kPidNumberBits + 2 <= 32);
  const std::uint32_t added = self.number << 2 | static_cast<std::uint32_t>(tie);
  if (!ties.empty() && ties.back() == added) return;
  if (ties.size() == ties.capacity()) {
    tidy(ties);
    if (2 * ties.size() >= ties.capacity()) ties.reserve(2 * ties.size() + 4);
  }
  ties.push_back(added);
}

// Leaves each once, in the order of the processes, and those of processes that live.
void Signals::tidy(Ties& ties) const {
  std::sort(ties.begin(), ties.end());
  ties.erase(std::unique(ties.begin(), ties.end()), ties.end());
  std::erase_if(ties, [this](std::uint32_t one) { return !kernel_.processes.find(one >> 2); });
}

void Signals::node_down(const Term& node) {
  Ties ties = node_monitors_;
  if (const auto own = ties_.extract(node))
    ties.insert(ties.end(), own.mapped().begin(), own.mapped().end());
  tidy(ties);
  for (const std::uint32_t one : ties)
    break_tie(*kernel_.processes.find(one >> 2), static_cast<Tie>(one & 3), node);
}

void Signals::break_tie(ProcessEntry& self, Tie tie, const Term& node) {
  const auto linked_there = [&](const auto& item) { return item.first.node() == node; };
  const auto watched_there = [&](const auto& item) { return node_of(item.second.target) == node; };
  switch (tie) {
    case Tie::link:
      for (const auto* item : in_order_of_creation(self.links, linked_there)) {
        if (!item->second.active()) continue;
        kernel_.queue.push(
            {SignalKind::link_exit, self.number, 0, item->first, atom("noconnection")});
      }
      return erase_if(self.links, [&](const auto& item) {
        return linked_there(item) && !item.second.active();
      });
    case Tie::watching:
      for (const auto* item : in_order_of_creation(self.watching, watched_there)) {
        kernel_.queue.push({SignalKind::down, self.number, item->first, item->second.target,
                            atom("noconnection")});
      }
      return;
    case Tie::watcher:
      return erase_if(self.watchers,
                      [&](const auto& item) { return item.second.pid.node() == node; });
    case Tie::monitors_nodes:
      return kernel_.queue.message(self.number, tuple(atom("nodedown"), node));
  }
}

void Signals::monitor_nodes(ProcessEntry& self) {
  self.monitors_nodes = true;
  add(node_monitors_, self, Tie::monitors_nodes);
}

void Signals::tell_node_monitors(const Term& message) {
  tidy(node_monitors_);
  for (const std::uint32_t one : node_monitors_) kernel_.queue.message(one >> 2, message);
}

// ---- from the run queue ---------------------------------------------------------------------

void Signals::refuse_exit(const ProcessEntry& self, const Term& from, const Term& reason) {
  if (reason.is_atom("normal")) return;
  const std::string sender = to_text(from.is_pid() ? from.node() : from, 300);
  kernel_.log_about(sender, "refused to end " + to_text(self.name.is_nil() ? self.pid : self.name) +
                                ", without which this node cannot live: " + to_text(from, 300) +
                                " of " + sender + " sent it the exit signal " +
                                to_text(reason, 100));
}

void Signals::perform_exit(ProcessEntry& self, const Term& from, const Term& reason, bool by_link) {
  if (by_link) {
    const auto place = self.links.find(from);
    if (place == self.links.end() || !place->second.active()) return;
    self.links.erase(place);
  } else if (self.of_the_node) {
    return refuse_exit(self, from, reason);
  } else if (reason.is_atom("kill")) {
    return end(self, atom("killed"));
  }
  if (self.trap_exit) {
    kernel_.deliver(self, tuple(atom("EXIT"), from, reason));
  } else if (!self.of_the_node && (!reason.is_atom("normal") || from == self.pid)) {
    end(self, reason);
  }
}

void Signals::perform_down(ProcessEntry& self, RefKey key, const Term& object, const Term& reason) {
  const auto place = self.watching.find(key);
  if (place == self.watching.end()) return;
  if (place->second.kind != WatchKind::monitor)
    return kernel_.calls.perform_down(self, key, reason);
  self.watching.erase(place);
  const Term ref = kernel_.identity.ref_of(key, RefKind::plain);
  kernel_.deliver(self, tuple(atom("DOWN"), ref, atom("process"), object, reason));
}

}  // namespace supervisorring
