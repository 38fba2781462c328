// Signals: links, monitors and exits between processes of this node and of others.
//
// The rules are those of the Reference Manual ("Processes") and of OTP's Distribution Protocol
// chapter ("Link Protocol"). What is for a local process goes through the run queue. Whether a link
// or monitor is still there is looked at when it arrives, so nothing comes after unlink() or
// demonitor().
#pragma once

#include <string_view>
#include <unordered_map>
#include <vector>

#include "otp/dist/control.h"
#include "otp/node/process_table.h"
#include "otp/node/run_queue.h"

namespace supervisorring {

class Kernel;

class Signals {
 public:
  explicit Signals(Kernel& kernel) : kernel_(kernel) {}

  // ---- what a local process does ------------------------------------------------------------
  void link(ProcessEntry& self, const Term& pid);
  void unlink(ProcessEntry& self, const Term& pid);
  // Keeps `watch` under `key`, which is that of `ref`.
  void monitor(ProcessEntry& self, RefKey key, const Term& ref, const Term& target, Watch watch);
  void demonitor(ProcessEntry& self, RefKey key, const Term& ref);
  void exit_signal(const Term& from, const Term& to, const Term& reason);
  // Calls ended(), then tells links and monitors. The entry is gone afterwards.
  void end(ProcessEntry& self, const Term& reason);

  // ---- what other nodes send ----------------------------------------------------------------
  // False, with a line in the log: `from`, whom the message names, is no process of the sender.
  bool is_of(const Term& node, const Term& from, const char* message);
  void handle_link(const Term& node, const Link& message);
  void handle_unlink(const Unlink& message);
  void handle_unlink_id(const Term& node, const UnlinkId& message);
  void handle_unlink_id_ack(const UnlinkIdAck& message);
  void handle_exit(const Term& node, const Exit& message);
  void handle_exit2(const Exit2& message);
  void handle_monitor(const Term& node, const MonitorP& message);
  void handle_demonitor(const DemonitorP& message);
  void handle_monitor_exit(const Term& node, const MonitorPExit& message);
  // There is no connection to `node` any more, or none could be made. This costs what is linked to
  // that node or monitors it, not what lives here.
  void node_down(const Term& node);
  // To be called when a process here begins to hold such a thing for a process of `node`.
  enum class Tie : std::uint8_t { link, watching, watcher, monitors_nodes };
  void tie(const Term& node, const ProcessEntry& self, Tie);

  // ---- from the run queue -------------------------------------------------------------------
  void perform_exit(ProcessEntry& self, const Term& from, const Term& reason, bool by_link);
  void perform_down(ProcessEntry& self, RefKey key, const Term& object, const Term& reason);

  void monitor_nodes(ProcessEntry& self);
  // {nodeup, Node} or {nodedown, Node}
  void tell_node_monitors(const Term& message);

  std::uint64_t next_order() { return ++order_; }
  // Beside a BEAM, and `target` is no process of this program.
  bool outside(const Term& target) const;

 private:
  void monitor_local(ProcessEntry& self, RefKey key, const Term& ref, ProcessEntry* target,
                     const Term& object);
  void refuse_exit(const ProcessEntry& self, const Term& from, const Term& reason);
  void release_watches(ProcessEntry& self);
  void tell_links(ProcessEntry& self, const Term& reason);
  void tell_watchers(ProcessEntry& self, const Term& reason);

  // Numbers of processes, each with a Tie in the last two bits. What is no longer so stays until
  // the list is full.
  using Ties = std::vector<std::uint32_t>;
  void add(Ties& ties, const ProcessEntry& self, Tie);
  void tidy(Ties& ties) const;
  void break_tie(ProcessEntry& self, Tie, const Term& node);

  Kernel& kernel_;
  std::unordered_map<Term, Ties> ties_;  // by the other node
  Ties node_monitors_;
  std::uint64_t order_ = 0;
  std::uint64_t unlink_id_ = 0;
};

}  // namespace supervisorring
