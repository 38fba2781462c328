// Process: something with a pid that lives on the node's own thread; ProcessContext: what it may
// do.
//
// Derive from Process, then spawn() it from another process. Signals, links, monitors and exits are
// as the Erlang Reference Manual has them ("Processes"). A C++ child is a Process too
// (native_child.h).
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "otp/node/effect.h"
#include "otp/util/shared_function.h"
#include "supervisorring/term.h"
#include "supervisorring/time.h"

namespace supervisorring {

class ProcessContext;
class RingTime;

class Process {
 public:
  virtual ~Process() = default;

  // First. The pid exists and the name is registered.
  virtual void started(ProcessContext&) {}
  // For a process that keeps its messages; others use handle_message.
  virtual void take_message(ProcessContext& context, Term&& message) {
    handle_message(context, message);
  }
  virtual void handle_message(ProcessContext&, const Term& message) = 0;
  // The answer to sys:get_state/1 (system_message.h).
  virtual Term state_for_sys() const { return atom("cpp"); }
  // True: {system, From, Request} comes as a message, too.
  virtual bool handles_system_messages() const { return false; }
  // True: other processes' messages may overtake its large ones. The rest share one order.
  virtual bool sends_alone() const { return false; }
  // What it has sent is piling up, or no longer is. Only such a process is told.
  enum class Congested : std::uint8_t { no, by_peer, by_port };
  virtual void set_congested(Congested) {}
  // The code of a C++ child has results (worker_pool.h).
  virtual void worker_ready(ProcessContext&) {}
  // After each message, answer and piece of work, unless that has ended the process.
  virtual void turn_ended(ProcessContext&) {}
  // Last. The process may still send, but not spawn, link or monitor. Then links and monitors are
  // told.
  virtual void ended(ProcessContext&, const Term& reason) { (void)reason; }
};

enum class TrapExit : bool { no, yes };

struct SpawnOptions {
  Term name;  // an atom, or [] for none
  TrapExit trap_exit = TrapExit::no;
  Term link_to;  // a pid linked before started(), or []
  // beside a BEAM: the pid of the BEAM process that stands for it, or []
  Term proxy = {};
  // Nothing would start it again and the node cannot do without it: neither exit() nor any exit
  // signal ends it. With trap_exit it still hears of links.
  bool of_the_node = false;
};

struct CallOptions {
  Duration timeout = std::chrono::seconds(5);
  // The pid that a process of this node sees as its caller. The reply still comes here.
  Term on_behalf_of = {};
};

struct CallResult {
  bool ok;
  Term value;  // the reply; not ok: noproc, noconnection, timeout, or the exit reason
};
using CallContinuation = SharedFunction<void(ProcessContext&, CallResult)>;
using ProcessWork = SharedFunction<void(ProcessContext&)>;

// The node as one of its processes sees it. Valid during the callback to which it is given.
class ProcessContext {
 public:
  virtual ~ProcessContext() = default;

  virtual const Term& self() const = 0;       // own pid
  virtual const Term& node_name() const = 0;  // own node, an atom
  virtual Time time() const = 0;
  virtual const std::shared_ptr<RingTime>& ring_time() const = 0;
  // The servers of this node may answer from memory until then.
  virtual Instant& read_lease_end() = 0;
  virtual std::uint64_t random() = 0;

  // ---- messages ---------------------------------------------------------------------------------
  // `to`: a pid, an alias (a reference), a registered name or {Name, Node}. Connects where needed.
  virtual void send(const Term& to, const Term& message) = 0;
  // Does not connect: erlang:send/3 with noconnect.
  virtual void send_noconnect(const Term& to, const Term& message) = 0;
  void cast(const Term& to, const Term& request);  // {'$gen_cast', Request}
  // Answers a '$gen_call' that came from `from` = {Pid, Tag}.
  void reply(const Term& from, const Term& value);
  // Ends the call of `from` in the caller as if this process had ended for `reason`. A caller
  // without an alias waits for its time-out.
  void fail_call(const Term& from, const Term& reason);
  // Either of them: `from` gets what another call has come to.
  void answer(const Term& from, const CallResult& result);
  // gen_server:call. `then` runs once, in this process, unless that has ended.
  virtual void call(const Term& to, const Term& request, CallOptions options,
                    CallContinuation then) = 0;
  // erpc:call, also to the own node. Not ok: {exception, Reason, Stack}, {exit, Reason},
  // {throw, Value}, or {erpc, noconnection | timeout | notsup}.
  virtual void erpc(const Term& node, const Term& module, const Term& function,
                    std::vector<Term> arguments, Duration timeout, CallContinuation then) = 0;

  // Runs `work` in the context of the local process `pid`, in order with messages sent to it. Never
  // when it has ended by then.
  virtual void run_in(const Term& pid, ProcessWork work) = 0;

  // ---- timers -----------------------------------------------------------------------------------
  virtual Term send_after(Duration delay, const Term& to, const Term& message) = 0;  // a reference
  // false: fired or unknown
  virtual bool cancel_timer(const Term& timer) = 0;

  // ---- links, monitors, names ---------------------------------------------------------------
  virtual void link(const Term& pid) = 0;
  virtual void unlink(const Term& pid) = 0;
  virtual Term monitor(const Term& target) = 0;       // pid, name or {Name, Node}; a reference
  virtual void demonitor(const Term& reference) = 0;  // and flushes: no 'DOWN' arrives after it
  virtual void exit_signal(const Term& to, const Term& reason) = 0;  // exit(Pid, Reason)
  virtual void trap_exit(TrapExit) = 0;
  // From now on {nodeup, Node} and {nodedown, Node} messages arrive
  virtual void monitor_nodes() = 0;
  virtual bool register_name(const Term& name) = 0;  // the own pid; false when the name is taken
  virtual bool unregister_name() = 0;                // false when it has none
  virtual std::optional<Term> whereis(const Term& name) const = 0;
  virtual bool is_alive(const Term& local_pid) const = 0;
  virtual bool is_connected(const Term& node) const = 0;
  virtual Term make_ref() = 0;

  // ---- life ---------------------------------------------------------------------------------
  // nullopt: name taken or table full
  virtual std::optional<Term> spawn(std::unique_ptr<Process>, SpawnOptions) = 0;
  // Ends this process when the callback returns
  virtual void exit(const Term& reason) = 0;

  // ---- the node's surroundings --------------------------------------------------------------
  virtual void log(LogLevel, std::string text) = 0;
  // Writes a file of the data directory, before any message sent after this call leaves the node.
  virtual void persist(const std::string& name, Bytes content) = 0;
  virtual void remove_file(const std::string& name) = 0;
  // Ends the node when all that was sent has been written; the program returns `status`.
  virtual void halt(int status, const std::string& why) = 0;
  // Tries once. {nodeup, Node} or {nodedown, Node} says how it went
  virtual void connect(const Term& node) = 0;
};

}  // namespace supervisorring
