// The owner of the port, as in supervisorring_port.erl and supervisorring_orders.erl.
#include "sim_beam.h"

#include <algorithm>

#include "beam_shim.h"
#include "cluster/views/enum_atoms.h"
#include "otp/dist/frame.h"
#include "otp/node/ring_time.h"
#include "sim_disk.h"
#include "supervision/member/shared_state.h"
#include "supervision/port/port_supervision.h"
#include "worker/threads/inline_worker_pool.h"

namespace supervisorring::sim {
namespace {

// Inputs gather for at most this long before the program reads them.
constexpr std::uint64_t kMostPortDelayUs = 300;

class BeamRelay : public Process {
 public:
  explicit BeamRelay(ShimPtr shim) : shim_(std::move(shim)) {}

  // Gossip is acknowledged here, also while the program is being replaced.
  void handle_message(ProcessContext& context, const Term& message) override {
    const bool wrapped =
        message.is_tagged("$gen_cast", 2) || message.is_tagged("supervisorring_peer", 3);
    const Term body = wrapped ? message[message.size() - 1] : Term();
    if (shim_->acks && (body.is_tagged("reconcile", 4) || body.is_tagged("digest", 4)))
      context.send_noconnect(body[2], tuple(body[3], atom("is_up")));
    Shim::report(context, tuple(atom("message"), context.self(), message));
  }

 private:
  const ShimPtr shim_;
};

struct PortProgram {
  InlineWorkerPool pool;
  WorkerRegistry registry;
  NativeRuntime runtime{pool};
  Time time;                                 // for the classes
  std::unique_ptr<Composition> composition;  // outlives the node's processes
  std::unique_ptr<Node> node;
  std::vector<Term> gathered;               // inputs that it has not read yet
  std::map<Term, Term, Precedes> monitors;  // its numbers, by reference
};

class BeamPort : public Process {
 public:
  explicit BeamPort(ShimPtr shim) : shim_(std::move(shim)), sup_(shim_->config.supervisor) {}

  void started(ProcessContext& context) override {
    context.monitor_nodes();
    context.spawn(new_beam_gate(shim_), {atom(kBeamGateName)});
    for (const Term& name : {atom("Elixir.NanoRing"), kSuperSupName, kPeerName,
                             name_of_global_sup(sup_), sup_, name_of_child_manager(sup_)})
      relays_.push_back(*context.spawn(std::make_unique<BeamRelay>(shim_), {name}));
    start_program(context);
  }

  void handle_message(ProcessContext& context, const Term& message) override {
    if (message.is_tagged("report", 2)) return report(context, message[1]);
    if (message.is_tagged("$gen_call", 3)) {
      const Term id = context.make_ref();
      return ask(context,
                 {id, tuple(atom("request"), id, message[2][0], message[2][1]), message[1]});
    }
    if (message.is_tagged("leave", 3)) return ask(context, {message, message});
    if (message.is_tagged("nodeup", 2)) {
      connected_.insert(message[1]);
      return input(context, message);
    }
    if (message.is_tagged("nodedown", 2)) {
      connected_.erase(message[1]);
      return input(context, tuple(message[0], message[1], atom("connection_closed")));
    }
    if (message.is_atom("start_program")) return start_program(context);
    if (program_) handle_for_program(context, message);
  }

 private:
  // An input that comes again to a successor until it is answered.
  struct Request {
    Term tag, input;
    Term from = {};
  };

  void handle_for_program(ProcessContext& context, const Term& message) {
    if (message.is_tagged("kill_program", 2))
      return kill_program(context, Duration(message[1].to_int64()));
    if (message.is_tagged("of_proxy", 3)) {
      if (message[1] == integer(shim_->generation)) input(context, message[2]);
      return;
    }
    if (message.is_tagged("DOWN", 5)) {
      if (const auto monitor = program_->monitors.extract(message[1]))
        input(context, tuple(atom("down"), monitor.mapped(), message[3], message[4]));
      return;
    }
    if (message.is_atom("flush") && !program_->gathered.empty()) {
      Bytes frame;
      append_frame(frame, external_form(Term::list(std::exchange(program_->gathered, {}))));
      program_->node->port_received(frame, context.time());
    } else if (message.is_atom("timeout")) {
      timer_at_.reset();
      program_->node->timeout(context.time());
    } else if (message.is_tagged("written", 3)) {
      program_->node->run(
          [this, message](ProcessContext& own) {
            tell_written(*program_->composition, own, static_cast<StoredMap>(message[1].to_int64()),
                         message[2]);
          },
          context.time());
    }
    take_effects(context);
  }

  // ---- lives of the program ------------------------------------------------------------------

  Term supervisor_term() const {
    std::vector<Term> children;
    for (const auto& [pid, row] : shim_->rows) {
      if (!row.role.is_atom("holder")) continue;
      const bool ran =
          row.state == ChildRow::State::running || row.state == ChildRow::State::exited;
      std::vector<Term::Pair> child{{atom("id"), row.id},
                                    {atom("spec"), row.spec},
                                    {atom("pid"), ran ? pid : atom("undefined")},
                                    {atom("token"), row.token},
                                    {atom("request"), row.request},
                                    {atom("seq"), row.place}};
      if (!row.reason.is_nil()) child.emplace_back(atom(ran ? "exited" : "failed"), row.reason);
      children.push_back(Term::map(std::move(child)));
    }
    std::ranges::sort(children, {},
                      [](const Term& child) { return child.find("seq")->to_int64(); });
    const BeamConfig& config = shim_->config;
    return Term::map({{atom("name"), sup_},
                      {atom("module"), config.module},
                      {atom("flags"), config.flags},
                      {atom("specs"), config.specs},
                      {atom("global"), relays_[3]},
                      {atom("local"), relays_[4]},
                      {atom("manager"), relays_[5]},
                      {atom("children"), Term::list(std::move(children))}});
  }

  void start_program(ProcessContext& context) {
    CompositionConfig config = shim_->config.configure();
    auto attach = std::make_shared<PortAttach>();
    attach->node = context.node_name();
    attach->generation = static_cast<std::uint64_t>(++shim_->generation);
    attach->nano_ring = relays_[0];
    attach->super_sup = relays_[1];
    attach->peer = relays_[2];
    attach->connected.assign(connected_.begin(), connected_.end());
    attach->kept.assign(shim_->kept.begin(), shim_->kept.end());
    attach->join = config.ring.join;
    const bool first = attach->generation == 1;
    if (!first) attach->supervisors.push_back(parse_port_supervisor(supervisor_term()).value());
    config.ring.format = hash_format_of_otp(attach->otp);
    config.ring.format_of_vm = true;
    config.ring.resume = kept_sets(*attach);
    config.port = attach;

    NodeConfig node;
    node.name = std::string(attach->node.atom_name());
    node.seed = context.random();
    node.creation = 0x40000000u | (static_cast<std::uint32_t>(node.seed) >> 2);
    node.beam_connected = attach->connected;
    program_ = std::make_unique<PortProgram>();
    program_->runtime.set_clock([program = program_.get()] { return program->time; });
    if (shim_->config.add_class) shim_->config.add_class(program_->registry);
    program_->node = std::make_unique<Node>(std::move(node), &program_->pool);
    program_->composition = std::make_unique<Composition>(*program_->node, program_->registry,
                                                          program_->runtime, std::move(config));
    program_->node->start(context.time());
    take_effects(context);
    if (first) input(context, tuple(atom("supervisor"), supervisor_term()));
    for (const Request& request : requests_) input(context, request.input);
  }

  void kill_program(ProcessContext& context, Duration down) {
    for (const auto& [reference, number] : program_->monitors) context.demonitor(reference);
    program_.reset();
    context.cancel_timer(timer_);
    timer_at_.reset();
    context.send(atom(kBeamGateName), atom("program_gone"));
    discard_if(context,
               [](const ChildRow& row) { return row.role.is_atom("candidate") || row.is_proxy; });
    context.send_after(down, context.self(), atom("start_program"));
  }

  // ---- inputs --------------------------------------------------------------------------------

  void input(ProcessContext& context, const Term& term) {
    if (!program_) return;
    if (program_->gathered.empty())
      context.send_after(std::chrono::microseconds(context.random() % kMostPortDelayUs),
                         context.self(), atom("flush"));
    program_->gathered.push_back(term);
  }

  void ask(ProcessContext& context, Request request) {
    input(context, request.input);
    requests_.push_back(std::move(request));
  }

  void report(ProcessContext& context, const Term& term) {
    if (term.is_tagged("message", 3) && term[2].is_tagged("$gen_call", 3))
      ask(context, {term[2][1][1], term});
    else input(context, term);
  }

  // Returns who has waited for the answer, or [].
  Term end_request(const Term& tag) {
    const auto found = std::ranges::find(requests_, tag, &Request::tag);
    if (found == requests_.end()) return {};
    const Term from = found->from;
    requests_.erase(found);
    return from;
  }

  // ---- orders --------------------------------------------------------------------------------

  void take_effects(ProcessContext& context) {
    program_->time = context.time();
    while (program_->pool.run()) program_->node->workers_ready(context.time());
    if (const auto broken = program_->composition->check_invariants())
      context.log(LogLevel::error, std::string(*broken));
    for (Effect& effect : program_->node->take_effects()) {
      if (auto* file = std::get_if<PersistFile>(&effect))
        context.persist(file->name, std::move(file->content));
      if (const auto* file = std::get_if<RemoveFile>(&effect)) context.remove_file(file->name);
      if (const auto* frame = std::get_if<SendBytes>(&effect)) {
        const Term orders = decode_whole(BytesView(frame->bytes).substr(4)).value();
        for (const Term& order : orders.elements()) perform(context, order);
      }
    }
    const auto next = program_->node->next_timeout();
    if (!next || (timer_at_ && *timer_at_ <= *next)) return;
    context.cancel_timer(timer_);
    timer_at_ = next;
    timer_ = context.send_after(*next - context.time().now, context.self(), atom("timeout"));
  }

  static void set_time(ProcessContext& context, const Term& order) {
    context.ring_time()->set(context.time(), std::chrono::milliseconds(order[1].to_int64()));
    context.ring_time()->set_doubt(std::chrono::milliseconds(order[2].to_int64()));
  }

  static void set_read_lease(ProcessContext& context, const Term& order) {
    const auto left = std::chrono::microseconds(order[1].to_int64()) - context.time().wall;
    const std::chrono::microseconds longest = std::chrono::hours(1'000);
    context.read_lease_end() = context.time().now + std::min(left, longest);
  }

  void perform(ProcessContext& context, const Term& order) {
    static const std::set<std::string_view> kIgnored{
        "heartbeat",     "ready",         "ring",         "owners",      "notify",        "cancel",
        "supervisor_up", "state_dropped", "child_failed", "dead_letter", "not_handed_off"};
    const std::string_view what = order[0].atom_name();
    if (kIgnored.contains(what) || perform_signal(context, what, order) ||
        perform_for_child(context, what, order))
      return;
    if (what == "keep") shim_->kept.insert_or_assign(order[1], order[2]);
    else if (what == "time") set_time(context, order);
    else if (what == "read_lease") set_read_lease(context, order);
    else if (what == "unkeep") shim_->kept.erase(order[1]);
    else if (what == "answer") context.reply(end_request(order[1]), order[2]);
    else if (what == "acks") shim_->acks = false;
    else if (what == "view") follow_view(context, order[1]);
    else if (what == "log") context.log(level_of(order[1]), std::string(order[2].bytes()));
    else if (what == "exit_signal") context.exit_signal(order[2], order[3]);
    else if (what == "hide") return;  // No `global` is simulated.
    else if (what == "halt") halt(context, order);
    else context.log(LogLevel::error, "the simulated shim does not know " + to_text(order, 200));
  }

  void halt(ProcessContext& context, const Term& order) {
    if (order[1] == integer(kRestartsEmpty)) {
      shim_->config.on_superseded();
      return beam_kill_program(context, Duration());
    }
    if (program_->composition->has_left_its_data()) shim_->config.on_data_left();
    context.halt(static_cast<int>(order[1].to_int64()), std::string(order[2].bytes()));
  }

  bool perform_signal(ProcessContext& context, std::string_view what, const Term& order) {
    if (what == "send" || what == "send_noconnect") {
      if (order[2].is_tuple() && order[2].size() >= 2) end_request(order[2][0]);
      if (what == "send") context.send(order[1], order[2]);
      else context.send_noconnect(order[1], order[2]);
    } else if (what == "confirm_sent") {
      input(context, tuple(atom("sent"), order[1]));
    } else if (what == "monitor") {
      program_->monitors.emplace(context.monitor(order[2]), order[1]);
    } else if (what == "demonitor") {
      std::erase_if(program_->monitors, [&](const auto& each) {
        if (each.second != order[1]) return false;
        context.demonitor(each.first);
        return true;
      });
    } else if (what == "call") {
      context.call(order[2], order[3], {timeout_of(order[4])}, called(order[1]));
    } else if (what == "erpc") {
      const auto arguments = order[5].elements();
      context.erpc(order[2], order[3], order[4], {arguments.begin(), arguments.end()},
                   timeout_of(order[6]), called(order[1]));
    } else if (what == "connect") {
      context.connect(order[1]);
    } else {
      return false;
    }
    return true;
  }

  bool perform_for_child(ProcessContext& context, std::string_view what, const Term& order) {
    using State = ChildRow::State;
    if (what == "start_child") {
      start_child(context, {order[3], order[4], order[2], atom("holder"), order[5], order[6]});
    } else if (what == "start_proxy") {
      start_proxy(context, {order[3], Term(), order[2], atom("holder"), order[5], order[6]});
    } else if (what == "start_candidate" && order[4].is_atom("proxy")) {
      start_proxy(context, {order[3], Term(), order[2], atom("candidate")});
    } else if (what == "end_proxy") {
      context.send(order[1], tuple(order[0], order[2]));
    } else if (what == "start_candidate") {
      start_child(context, {order[3], order[5], order[2], atom("candidate")});
    } else if (what == "discard") {
      discard_if(context, [&](const ChildRow& row) { return row.token == order[3]; });
    } else if (what == "handoff") {
      context.send(atom(kBeamGateName), tuple(atom("execute"), order[2], order[3], order[4]));
    } else if (what == "end_start") {
      for (const auto& [pid, row] : shim_->rows)
        if (row.token == order[3] && row.state == State::starting)
          context.exit_signal(pid, atom("kill"));
    } else if (what == "exit_child") {
      if (shim_->rows.contains(order[2])) context.exit_signal(order[2], order[3]);
      else input(context, tuple(atom("child_exited"), sup_, order[2], atom("noproc")));
    } else if (what == "child_done") {
      std::erase_if(shim_->rows, [&](const auto& each) {
        const auto& [pid, row] = each;
        return (row.state == State::exited && pid == order[2]) ||
               (row.state == State::failed && row.token == order[2]);
      });
    } else {
      return what == "warn_links";  // The simulated children have no links.
    }
    return true;
  }

  void start_child(ProcessContext& context, ChildRow row) {
    if (const Term other = shim_->running(row.id); other.is_pid() && row.role.is_atom("holder"))
      return input(context, tuple(atom("child_started"), sup_, row.token,
                                  tuple(atom("error"), tuple(atom("already_started"), other))));
    const auto make = shim_->config.is_on_demand() ? new_beam_server : new_beam_counter;
    const Term pid = *context.spawn(make(shim_, row.id), {});
    shim_->rows.emplace(pid, std::move(row));
  }

  void start_proxy(ProcessContext& context, ChildRow row) {
    row.is_proxy = true;
    shim_->rows.emplace(*context.spawn(new_beam_proxy(shim_), {}), std::move(row));
  }

  void discard_if(ProcessContext& context, const SharedFunction<bool(const ChildRow&)>& unwanted) {
    std::erase_if(shim_->rows, [&](const auto& each) {
      if (!unwanted(each.second)) return false;
      context.exit_signal(each.first, atom("kill"));
      return true;
    });
  }

  void follow_view(ProcessContext& context, const Term& nodes) {
    std::vector<Term> gone;
    const Term before = std::exchange(view_, nodes);
    for (const Term& node : before.elements())
      if (std::ranges::count(nodes.elements(), node) == 0) gone.push_back(node);
    context.send(atom(kBeamGateName), tuple(atom("members_gone"), Term::list(std::move(gone))));
  }

  CallContinuation called(const Term& id) {
    return [this, id, generation = shim_->generation](ProcessContext& own, CallResult result) {
      if (generation == shim_->generation)
        input(own,
              tuple(atom("called"), id, tuple(atom(result.ok ? "ok" : "error"), result.value)));
    };
  }

  static Duration timeout_of(const Term& ms) {
    return ms.is_int64() ? Duration(std::chrono::milliseconds(ms.to_int64())) : kForever;
  }
  static LogLevel level_of(const Term& level) {
    return level.is_atom("error")     ? LogLevel::error
           : level.is_atom("warning") ? LogLevel::warning
                                      : LogLevel::info;
  }

  const ShimPtr shim_;
  const Term sup_;
  std::vector<Term> relays_;  // nano_ring, super_sup, peer, global, local, manager
  std::set<Term, Precedes> connected_;
  std::vector<Request> requests_;
  std::unique_ptr<PortProgram> program_;  // null between two of them
  std::optional<Instant> timer_at_;
  Term timer_, view_;
};

}  // namespace

void make_beam(Node& node, BeamConfig config) {
  const auto shim = std::make_shared<Shim>(Shim{std::move(config)});
  define_beam_api(node, shim);
  node.at_start([shim](ProcessContext& context) {
    context.spawn(std::make_unique<BeamPort>(shim), {atom(kBeamPortName)});
  });
}

void beam_leave(ProcessContext& context, LeaveCause cause) {
  const Term name = enum_atom(cause, std::array{"stop", "forget", "fault"});
  context.send(atom(kBeamPortName), tuple(atom("leave"), name, atom("default")));
}

void tell_written(Composition& composition, ProcessContext& context, StoredMap map,
                  const Term& result) {
  const bool failed = result.is_atom("failed");
  if (map == StoredMap::children) return composition.list_written(context, result.to_int64());
  if (map == StoredMap::views)
    return composition.views_written(context,
                                     failed ? std::nullopt : std::optional(Bytes(result.bytes())));
  composition.states_written(context,
                             failed ? std::optional(store::DiskError{kNoSpace}) : std::nullopt);
}

void beam_written(ProcessContext& context, StoredMap map, const Term& result) {
  context.send(atom(kBeamPortName),
               tuple(atom("written"), integer(static_cast<std::int64_t>(map)), result));
}

void beam_kill_program(ProcessContext& context, Duration down) {
  context.send(atom(kBeamPortName), tuple(atom("kill_program"), integer(down.count())));
}

}  // namespace supervisorring::sim
