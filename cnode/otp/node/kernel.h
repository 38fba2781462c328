// Kernel: the parts of one node, wired together. Node (node.h) hides it from the rest.
//
// Every part holds a reference to the Kernel and reaches the others through it.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "otp/dist/flags.h"
#include "otp/node/calls.h"
#include "otp/node/congestion.h"
#include "otp/node/connections.h"
#include "otp/node/context.h"
#include "otp/node/effect.h"
#include "otp/node/epmd_client.h"
#include "otp/node/function_table.h"
#include "otp/node/identity.h"
#include "otp/node/kept_files.h"
#include "otp/node/log_limit.h"
#include "otp/node/node.h"
#include "otp/node/process_table.h"
#include "otp/node/recent_log.h"
#include "otp/node/ring_time.h"
#include "otp/node/run_queue.h"
#include "otp/node/signals.h"
#include "otp/node/system_message.h"
#include "otp/node/timers.h"
#include "otp/util/shared_function.h"

namespace supervisorring {

class PortLink;

class Kernel {
 public:
  Kernel(NodeConfig config, WorkerPool* workers);
  ~Kernel();
  Kernel(const Kernel&) = delete;

  // ---- used by every part -------------------------------------------------------------------
  NodeConfig config;
  WorkerPool* workers;
  Identity identity;
  Time time{};
  std::shared_ptr<RingTime> ring_time = std::make_shared<RingTime>();
  Instant read_lease_end = Instant::max();
  Effects effects;  // of this step; the connections still hold their output
  ProcessTable processes;
  RunQueue queue;
  Congestion congestion{processes};
  Timers timers;
  Signals signals;
  Calls calls;
  FunctionTable functions;
  Connections connections;
  EpmdClient epmd;
  KeptFiles files;
  RecentLog recent_log;
  const std::unique_ptr<PortLink> port;  // null unless it lives beside a BEAM
  Term asking;  // the other node whose message a service handles; []: this one

  std::uint64_t random();
  void log(LogLevel level, std::string text);
  // A warning that `source` can cause as often as it likes: an address or another node.
  void log_about(const std::string& source, std::string text);
  void halt(int status, const std::string& why);
  bool halted() const { return halted_; }
  // nullopt: the name is taken or the table is full.
  std::optional<Term> spawn(std::unique_ptr<Process> process, const SpawnOptions& options);
  // A message from this node to `to` (pid, alias, name or {Name, Node}).
  void send(const Term& from, const Term& to, const Term& message, Connect connect);

  // A message from another node. The node's own processes do not take what only the node says.
  void message_from_outside(const Term& node, const ProcessEntry& to, Term&& message);

  // Runs a callback of the process, then ends it when it called exit(). The node's own ones go on.
  template <class Callback>
  void enter(ProcessEntry& self, Callback&& callback) {
    Context context(*this, self);
    callback(static_cast<ProcessContext&>(context));
    if (!context.exit_reason() && !self.ending) self.process->turn_ended(context);
    if (context.exit_reason() && !self.ending && !self.of_the_node)
      signals.end(self, *context.exit_reason());
  }
  void deliver(ProcessEntry& self, Term&& message) {
    enter(self, [&](ProcessContext& context) {
      if (is_system_message(message) && !self.process->handles_system_messages()) {
        answer_system_message(context, *self.process, message);
      } else {
        self.process->take_message(context, std::move(message));
      }
    });
  }

  // ---- used by Node -------------------------------------------------------------------------
  bool started() const { return started_; }
  bool live() const { return live_; }
  void start(Time now);
  void go_live();  // once the creation is known: spawns the services and the program's processes
  void add_at_start(SharedFunction<void(ProcessContext&)> what) {
    at_start_.push_back(std::move(what));
  }
  void run(SharedFunction<void(ProcessContext&)> what);
  void step();  // performs queued signals, up to the limit of one step
  void fire_timers();
  Effects take_effects();
  std::optional<Instant> next_timeout() const;

 private:
  void perform(Signal& signal);
  ProcessEntry* add_service(std::unique_ptr<Process> process, const char* name);
  void limit_reading();

  std::uint64_t random_state_;
  LogLimit lines_about_others_;
  bool started_ = false;
  bool live_ = false;
  bool halted_ = false;
  bool reading_limited_ = false;
  std::optional<HaltNode> halt_;
  std::vector<SharedFunction<void(ProcessContext&)>> at_start_;
  ProcessEntry* own_ = nullptr;  // what at_start_ and run() run in
};

}  // namespace supervisorring
