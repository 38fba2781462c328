// PortLink: a node's way out when the program lives beside a BEAM, in place of connections.h.
//
// Out go orders, which the BEAM carries out; in come inputs. The grammar:
// docs/internals/protocol.md. What is sent to a pid or name that is not of this program becomes an
// order, and so do monitors and calls, which the BEAM answers by their number.
//
// A process of this program that others see is bound to a process of the BEAM (ProcessTable).
//
// The port program and its worker processes also give each other inputs. The BEAM passes those on
// as bytes, so it need not be able to decode them.
#pragma once

#include <deque>
#include <optional>
#include <unordered_map>
#include <unordered_set>
#include <vector>

#include "otp/dist/frame.h"
#include "otp/node/beam_backlogs.h"
#include "otp/node/connections.h"
#include "otp/node/log_limit.h"
#include "otp/node/process_table.h"
#include "otp/util/shared_function.h"

namespace supervisorring {

class Kernel;

// After a second of silence the application replaces the program.
inline constexpr Duration kHeartbeat = std::chrono::milliseconds(200);

// Kept for pids to which no process is bound yet, or any more. The newest stay.
inline constexpr std::size_t kMaxEarlyMessages = 1'000;

class PortLink {
 public:
  PortLink(Kernel& kernel, const std::vector<Term>& connected);

  // ---- for the rest of the node -------------------------------------------------------------
  void order(const Term& order);
  void tell_worker_process(const Term& port, const Term& input);
  void tell_port_program(const Term& input);
  void log(LogLevel level, const std::string& text);
  void send(const Term& from, const Term& to, const Term& message, Connect connect);
  void link(const Term& self, const Term& pid);
  void unlink(const Term& self, const Term& pid);
  void monitor(PidNumber self, RefKey key, const Term& target);
  void demonitor(RefKey key);
  void call(RefKey key, const Term& to, const Term& request, Duration timeout);
  // '$beam':run/3 and await_run/1 become the orders of those names.
  void erpc(RefKey key, const Term& node, const Term& module, const Term& function,
            std::vector<Term> arguments, Duration timeout);
  void cancel(RefKey key);  // nothing when it has been answered
  // False: `to` is a process of this program.
  bool take_exit_signal(const Term& from, const Term& to, const Term& reason);
  void bound(const ProcessEntry& self);
  void ended(const ProcessEntry& self, const Term& reason);
  bool is_connected(const Term& node) const;
  std::vector<Term> connected() const;  // in the order of terms

  // ---- inputs -------------------------------------------------------------------------------
  void on_input(SharedFunction<void(ProcessContext&, const Term&)> handler) {
    handler_ = std::move(handler);
  }
  void handle_bytes(BytesView bytes);
  void handle_written(std::size_t count);
  void handle_timeout();

  // ---- outputs ------------------------------------------------------------------------------
  // All orders of this step leave in one frame, except that a child's large message ends it.
  void flush(const std::optional<HaltNode>& halt);
  std::optional<Instant> next_timeout() const { return heartbeat_at_; }

 private:
  bool is_of_port_program(const Term& target) const;
  void end_frame();
  void count_backlog(const Term& from, const Term& to, std::size_t bytes);
  void release_senders(std::optional<ConnectionId>);
  void handle_frame(BytesView body);
  void handle_undecodable(BytesView frame, const std::string& error);
  void handle_input(const Term& input);
  void handle_relayed(const Term& input);
  void handle_message(const Term& pid, const Term& message);
  void handle_down(const Term& key, const Term& object, const Term& reason);
  void handle_exit(const Term& self, const Term& from, const Term& reason);
  void handle_called(const Term& id, const Term& result);
  void handle_node(const Term& node, bool up);
  void refuse(const std::string& line);

  Kernel& kernel_;
  SharedFunction<void(ProcessContext&, const Term&)> handler_;
  FrameReader frames_;
  Bytes relayed_;              // the pieces of a large input so far
  Bytes output_;               // the frames of this step
  std::size_t unwritten_ = 0;  // of earlier steps
  Bytes orders_;               // of the next frame: their external terms
  std::uint32_t count_ = 0;
  std::unordered_set<Term> connected_;
  BeamBacklogs backlogs_;
  std::unordered_map<RefKey, PidNumber> monitors_;
  std::unordered_set<RefKey> calls_;         // under way
  std::deque<std::pair<Term, Term>> early_;  // pid, message; see kMaxEarlyMessages
  std::optional<Instant> heartbeat_at_;
  LogLimit bad_lines_;
};

}  // namespace supervisorring
