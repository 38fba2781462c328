#include "otp/node/kernel.h"

#include <algorithm>

#include "otp/node/port_link.h"
#include "otp/node/services.h"
#include "otp/term/hash_seed.h"
#include "supervisorring/exit_status.h"

namespace supervisorring {

Kernel::Kernel(NodeConfig config_in, WorkerPool* workers_in)
    : config(std::move(config_in)),
      workers(workers_in),
      identity(check_node_name(config.name) ? atom(config.name) : atom("nonode@nohost"),
               config.creation),
      processes(identity),
      signals(*this),
      calls(*this),
      connections(*this),
      epmd(*this),
      files(*this),
      port(config.beam_connected ? std::make_unique<PortLink>(*this, *config.beam_connected)
                                 : nullptr),
      random_state_(config.seed) {
  define_builtin_functions(*this);
}

Kernel::~Kernel() = default;

std::uint64_t Kernel::random() { return detail::splitmix64(random_state_); }

void Kernel::log(LogLevel level, std::string text) {
  recent_log.add(time.wall, level, text);
  if (port) return port->log(level, text);
  effects.emplace_back(LogLine{level, std::move(text)});
}

void Kernel::log_about(const std::string& source, std::string text) {
  const auto before = lines_about_others_.admit(time.now, source);
  if (!before) return;
  if (!before->empty()) log(LogLevel::warning, *before);
  log(LogLevel::warning, std::move(text));
}

void Kernel::halt(int status, const std::string& why) {
  if (halted_) return;
  halted_ = true;
  halt_ = HaltNode{status, why};
}

namespace {

// Its timers and reminders, which begin with `$`, and who comes and goes.
bool only_the_node_says(const Term& message) {
  const Term& tag = message.is_tuple() && message.size() > 0 ? message[0] : message;
  if (!tag.is_atom()) return false;
  if (tag.is_atom("nodeup") || tag.is_atom("nodedown")) return true;
  return tag.atom_name().starts_with('$') && !tag.is_atom("$gen_call") && !tag.is_atom("$gen_cast");
}

}  // namespace

void Kernel::message_from_outside(const Term& node, const ProcessEntry& to, Term&& message) {
  if (!to.of_the_node) return queue.message(to.number, std::move(message));
  if (!only_the_node_says(message)) return queue.message(to.number, std::move(message), node);
  const std::string sender = to_text(node, 300);
  log_about(sender, sender + " sent " + to_text(message, 100) + " to " +
                        to_text(to.name.is_nil() ? to.pid : to.name) +
                        ", which only this node itself may say: refused");
}

// ---- life -----------------------------------------------------------------------------------

void Kernel::start(Time now) {
  time = now;
  started_ = true;
  const auto name = check_node_name(config.name);
  if (!name) return halt(to_int(ExitStatus::usage), name.error());
  if (port) return go_live();
  epmd.start();
}

ProcessEntry* Kernel::add_service(std::unique_ptr<Process> process, const char* name) {
  ProcessEntry* const entry =
      processes.add(std::move(process), name == nullptr ? Term() : atom(name));
  entry->of_the_node = true;
  entry->trap_exit = true;
  return entry;
}

void Kernel::go_live() {
  live_ = true;
  own_ = add_service(std::make_unique<OwnProcess>(), nullptr);
  if (!port) {  // a BEAM has its own
    add_service(std::make_unique<NetKernel>(), "net_kernel");
    add_service(std::make_unique<Rex>(*this), "rex");
  }
  const auto waiting = std::move(at_start_);
  at_start_.clear();
  for (const auto& what : waiting) run(what);
}

void Kernel::run(SharedFunction<void(ProcessContext&)> what) {
  if (halted_) return;
  if (!live_) return at_start_.push_back(std::move(what));
  enter(*own_, what);
}

std::optional<Term> Kernel::spawn(std::unique_ptr<Process> process, const SpawnOptions& options) {
  ProcessEntry* const entry = processes.add(std::move(process), options.name, options.proxy);
  if (entry == nullptr) return std::nullopt;
  entry->trap_exit = options.trap_exit == TrapExit::yes;
  entry->of_the_node = options.of_the_node;
  queue.push({SignalKind::start, entry->number});
  if (options.link_to.is_pid()) signals.link(*entry, options.link_to);
  if (port && entry->bound != ProcessEntry::Bound::no) port->bound(*entry);
  return entry->pid;
}

// ---- messages -------------------------------------------------------------------------------

void Kernel::send(const Term& from, const Term& to, const Term& message, Connect connect) {
  const Term& own_node = identity.node();
  if (to.is_pid()) {
    if (const auto number = processes.number_of(to)) return queue.message(*number, message);
    if (port) return port->send(from, to, message, connect);
    if (to.node() == own_node) return;  // of an earlier life of this node
    connections.send(to.node(), connect, from, Send{to, message});
  } else if (to.is_reference()) {
    if (to.node() == own_node) {
      if (const auto owner = calls.alias_owner(to)) queue.message(*owner, message);
      else if (port && !identity.key_of(to)) port->send(from, to, message, connect);
    } else if (port) {
      port->send(from, to, message, connect);
    } else {
      connections.send(to.node(), connect, from, AliasSend{from, to, message});
    }
  } else if (to.is_atom()) {
    if (ProcessEntry* const entry = processes.find_name(to)) queue.message(entry->number, message);
    else if (port) port->send(from, to, message, connect);
  } else if (to.is_tuple(2) && to[0].is_atom() && to[1].is_atom()) {
    if (to[1] == own_node) return send(from, to[0], message, connect);
    if (port) return port->send(from, to, message, connect);
    connections.send(to[1], connect, from, RegSend{from, to[0], message});
  }
}

// ---- steps ----------------------------------------------------------------------------------

void Kernel::perform(Signal& signal) {
  ProcessEntry* const self = processes.find(signal.to);
  if (self == nullptr || self->ending) {
    if (signal.kind == SignalKind::work) queue.take_work();
    return;
  }
  switch (signal.kind) {
    case SignalKind::start:
      return enter(*self, [&](ProcessContext& context) { self->process->started(context); });
    case SignalKind::message:
      asking = std::move(signal.from);
      if (!calls.take_reply(*self, signal.body)) deliver(*self, std::move(signal.body));
      return;
    case SignalKind::work: return enter(*self, queue.take_work());
    case SignalKind::link_exit: return signals.perform_exit(*self, signal.from, signal.body, true);
    case SignalKind::exit: return signals.perform_exit(*self, signal.from, signal.body, false);
    case SignalKind::down: return signals.perform_down(*self, signal.key, signal.from, signal.body);
  }
}

void Kernel::step() {
  if (connections.has_lost()) connections.settle();
  for (std::size_t done = 0; done < kMaxSignalsPerStep && !queue.empty() && !halted_; ++done) {
    perform(queue.front());
    queue.pop();
    if (connections.has_lost()) connections.settle();
  }
  limit_reading();
}

void Kernel::limit_reading() {
  const bool limited =
      reading_limited_ ? queue.size() >= kRunQueueLowWater : queue.size() > kRunQueueHighWater;
  if (limited == std::exchange(reading_limited_, limited)) return;
  connections.limit_reading(limited);
  if (port) effects.emplace_back(PauseReading{kPortConnection, limited});
}

void Kernel::fire_timers() {
  while (const auto timer = timers.take_due(time.now)) {
    if (timer->kind == TimerKind::call_timeout) {
      calls.handle_timeout(timer->owner, timer->call);
    } else {
      send(identity.pid(timer->owner), timer->to, timer->message, Connect::yes);
    }
  }
}

Effects Kernel::take_effects() {
  connections.flush();
  if (port) port->flush(halt_);
  if (halt_) effects.emplace_back(*halt_);
  halt_.reset();
  return std::exchange(effects, {});
}

std::optional<Instant> Kernel::next_timeout() const {
  if (halted_) return std::nullopt;
  if (!queue.empty() || connections.has_lost()) return time.now;
  std::optional<Instant> next = timers.next();
  for (const auto& other : {connections.next_timeout(), epmd.next_timeout(), files.next_timeout(),
                            port ? port->next_timeout() : std::nullopt}) {
    if (other && (!next || *other < *next)) next = other;
  }
  return next;
}

}  // namespace supervisorring
