// Congestion: which processes are suspended because what they have sent is piling up, as a busy
// port suspends its senders on a BEAM.
//
// Invariant: a process that has been told that it is congested has an entry here, until it is told
// that this is over.
#pragma once

#include <algorithm>
#include <iterator>
#include <map>
#include <vector>

#include "otp/node/effect.h"
#include "otp/node/process_table.h"

namespace supervisorring {

class Congestion {
 public:
  explicit Congestion(ProcessTable& processes) : processes_(processes) {}

  void hold(ConnectionId connection, const Term& sender) {
    ProcessEntry* const entry = sender.is_pid() ? processes_.find_pid(sender) : nullptr;
    if (entry == nullptr || !entry->process->sends_alone()) return;
    std::vector<ConnectionId>& connections = held_[sender];
    if (std::ranges::count(connections, connection) == 0) connections.push_back(connection);
    entry->process->set_congested(cause_of(connections));
  }

  // Releases the senders to this connection for which `is_clear(sender)` holds.
  template <class IsClear>
  void release(ConnectionId connection, IsClear is_clear) {
    for (auto held = held_.begin(); held != held_.end();) {
      auto& [sender, connections] = *held;
      const bool is_released = is_clear(sender) && std::erase(connections, connection) > 0;
      if (ProcessEntry* const entry = is_released ? processes_.find_pid(sender) : nullptr)
        entry->process->set_congested(cause_of(connections));
      held = connections.empty() ? held_.erase(held) : std::next(held);
    }
  }

 private:
  static Process::Congested cause_of(const std::vector<ConnectionId>& connections) {
    if (connections.empty()) return Process::Congested::no;
    return std::ranges::count(connections, kPortConnection) > 0 ? Process::Congested::by_port
                                                                : Process::Congested::by_peer;
  }

  ProcessTable& processes_;
  std::map<Term, std::vector<ConnectionId>, Precedes> held_;
};

}  // namespace supervisorring
