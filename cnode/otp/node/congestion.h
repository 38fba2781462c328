// Congestion: which processes are suspended because what they have sent is piling up, as a busy
// port suspends its senders on a BEAM.
//
// Invariant: a process that has been told that it is congested has an entry here, until it is told
// that this is over.
#pragma once

#include <algorithm>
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
    entry->process->set_congested(true);
    if (std::ranges::count(connections, connection) == 0) connections.push_back(connection);
  }

  // Releases the senders to this connection for which `is_clear(sender)` holds.
  template <class IsClear>
  void release(ConnectionId connection, IsClear is_clear) {
    for (auto held = held_.begin(); held != held_.end();) {
      if (is_clear(held->first)) std::erase(held->second, connection);
      if (!held->second.empty()) {
        ++held;
        continue;
      }
      if (ProcessEntry* const entry = processes_.find_pid(held->first))
        entry->process->set_congested(false);
      held = held_.erase(held);
    }
  }

 private:
  ProcessTable& processes_;
  std::map<Term, std::vector<ConnectionId>, Precedes> held_;
};

}  // namespace supervisorring
