#include "sim_legacy.h"

#include <algorithm>
#include <deque>
#include <map>
#include <set>

#include "cluster/gossip/ring_file.h"
#include "cluster/gossip/ring_message.h"
#include "cluster/hash_ring/consistent_hash.h"

namespace supervisorring::sim {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

// An LWWElemSet as the original keeps and reads it: every change, in the order of terms.
class OriginalSet {
 public:
  void merge(const Term& set) {
    const auto received = LwwStruct::from_term(set).value();
    for (const auto& [element, at] : received.adds) adds_[element].insert(at);
    for (const auto& [element, at] : received.removes) removes_[element].insert(at);
  }
  void add(const Term& element, std::chrono::microseconds wall) {
    adds_[element].insert(Timestamp::of_wall(wall).to_term());
  }
  void remove(const Term& element, std::chrono::microseconds wall) {
    removes_[element].insert(Timestamp::of_wall(wall).to_term());
  }
  bool is_member(const Term& element) const {
    const auto added = adds_.find(element), removed = removes_.find(element);
    if (added == adds_.end() || removed == removes_.end()) return added != adds_.end();
    return compare(*removed->second.rbegin(), *added->second.rbegin()) <= 0;
  }
  std::vector<Term> members() const {  // in ascending order
    std::vector<Term> members;
    for (const auto& [element, times] : adds_)
      if (is_member(element)) members.push_back(element);
    return members;
  }
  bool is_empty() const { return adds_.empty(); }
  Term to_term() const {
    LwwStruct all;
    for (const auto& [element, times] : adds_)
      for (const Term& at : times) all.adds.push_back({element, at});
    for (const auto& [element, times] : removes_)
      for (const Term& at : times) all.removes.push_back({element, at});
    return all.to_term();
  }

 private:
  using Changes = std::map<Term, std::set<Term, LwwSet::KeyOrder>, LwwSet::KeyOrder>;
  Changes adds_, removes_;
};

struct Legacy {
  LegacyConfig config;
  Term self;
  OriginalSet nodes, up;
  std::map<std::string, Term> children;  // that run here, with their pids
  std::map<std::string, Term> specs;     // by id
};
using LegacyPtr = std::shared_ptr<Legacy>;

Term manager_name(const Legacy& legacy) { return atom(legacy.config.supervisor + ".ChildManager"); }

// ---- 'Elixir.NanoRing' ----------------------------------------------------------------------

class LegacyRing : public Process {
 public:
  explicit LegacyRing(LegacyPtr legacy) : legacy_(std::move(legacy)) {}

  void started(ProcessContext& context) override {
    if (legacy_->config.ring_file) {
      legacy_->nodes.merge(*legacy_->config.ring_file);
      legacy_->up = legacy_->nodes;
    }
    if (legacy_->nodes.is_empty()) {
      legacy_->nodes.add(legacy_->self, context.time().wall);
      legacy_->up.add(legacy_->self, context.time().wall);
    }
    context.send_after(seconds(1), context.self(), atom("send_gossip"));
    changed(context);
  }

  void handle_message(ProcessContext& context, const Term& message) override {
    if (!awaited_.is_nil()) {
      const bool ack = message.is_tuple(2) && message[0] == awaited_ && message[1].is_atom("is_up");
      const bool late = message.is_tagged("give_up", 2) && message[1] == awaited_;
      if (!ack && !late) return void(waiting_.push_back(message));
      awaited_ = Term();
      if (late) legacy_->up.remove(asked_, context.time().wall);
      changed(context);
      context.send_after(seconds(1) + milliseconds(context.random() % 8), context.self(),
                         atom("send_gossip"));
      for (const Term& each : std::exchange(waiting_, {})) handle_message(context, each);
      return;
    }
    if (message.is_atom("send_gossip")) return gossip(context);
    if (message.is_atom("halt") && !legacy_->nodes.is_member(legacy_->self)) return halt(context);
    const auto parsed = parse_ring_message(message, kLatest);
    if (!parsed) return;
    const auto wall = context.time().wall;
    if (auto* m = std::get_if<ring_message::Reconcile>(&*parsed))
      handle_reconcile(context, *m, message[1][1]);
    else if (auto* add = std::get_if<ring_message::AddNode>(&*parsed)) {
      if (!legacy_->nodes.is_member(add->node))
        legacy_->nodes.add(add->node, wall), legacy_->up.add(add->node, wall);
    } else if (auto* del = std::get_if<ring_message::DelNode>(&*parsed)) {
      if (legacy_->nodes.is_member(del->node)) legacy_->nodes.remove(del->node, wall);
    } else if (auto* get = std::get_if<ring_message::GetSet>(&*parsed)) {
      context.reply(get->from,
                    (get->set == RingSet::nodes ? legacy_->nodes : legacy_->up).to_term());
    }
    changed(context);
  }

 private:
  void handle_reconcile(ProcessContext& context, const ring_message::Reconcile& gossip,
                        const Term& ring) {
    context.send(gossip.from, ack_message(gossip.reference));
    const Term sender = gossip.from.node();
    const bool away = legacy_->nodes.is_member(sender) && !legacy_->up.is_member(sender);
    legacy_->nodes.merge(*ring.find("node_set"));
    legacy_->up.merge(*ring.find("up_set"));
    if (away) legacy_->up.add(sender, context.time().wall);
  }

  void gossip(ProcessContext& context) {
    if (!legacy_->nodes.is_member(legacy_->self))
      context.send_after(seconds(5), context.self(), atom("halt"));
    std::vector<Term> others = legacy_->up.members();
    std::erase(others, legacy_->self);
    if (others.empty())
      return void(context.send_after(seconds(1), context.self(), atom("send_gossip")));
    asked_ = others[context.random() % others.size()];
    awaited_ = context.make_ref();
    context.send(nano_ring_at(asked_),
                 reconcile_message(ring_term(legacy_->nodes.to_term(), legacy_->up.to_term()),
                                   context.self(), awaited_));
    context.send_after(milliseconds(100), context.self(), tuple(atom("give_up"), awaited_));
  }

  void halt(ProcessContext& context) {
    context.remove_file(kRingFileName);
    context.halt(0, "removed from the ring");
  }

  // Writes the ring file, updates the view, and has the child manager move children.
  void changed(ProcessContext& context) {
    std::vector<Term> nodes = legacy_->nodes.members(), up = legacy_->up.members();
    RingChange& view = *legacy_->config.view;
    view.settled = true;
    if (nodes != view.new_nodes)
      context.persist(kRingFileName,
                      external_form(legacy_->nodes.to_term(), HashFormat::minor_version_1));
    view.new_nodes = std::move(nodes);
    if (up == view.new_up) return;
    view.new_up = std::move(up);
    context.cast(manager_name(*legacy_), atom("sync_children"));
  }

  LegacyPtr legacy_;
  Term asked_, awaited_;
  std::deque<Term> waiting_;
};

// ---- a child --------------------------------------------------------------------------------

class LegacyCounter : public Process {
 public:
  LegacyCounter(LegacyPtr legacy, std::string id)
      : legacy_(std::move(legacy)), id_(std::move(id)) {}
  void started(ProcessContext&) override { legacy_->config.copies->insert(id_); }
  void handle_message(ProcessContext& context, const Term& message) override {
    if (!message.is_tagged("$gen_call", 3)) return;
    if (message[2].is_tagged("set", 2)) count_ = message[2][1].to_int64();
    if (message[2].is_atom("increment")) ++count_;
    context.reply(message[1], integer(count_));
  }
  void ended(ProcessContext&, const Term&) override {
    legacy_->config.copies->erase(legacy_->config.copies->find(id_));
  }

 private:
  LegacyPtr legacy_;
  std::string id_;
  std::int64_t count_ = 0;
};

// ---- <Sup> ----------------------------------------------------------------------------------

class LegacySup : public Process {
 public:
  explicit LegacySup(LegacyPtr legacy) : legacy_(std::move(legacy)) {}
  void handle_message(ProcessContext& context, const Term& message) override {
    if (!message.is_tagged("$gen_call", 3)) return;
    const Term& request = message[2];
    if (request.is_tagged("start_child", 2)) context.reply(message[1], start(context, request[1]));
    else if (request.is_tagged("stop", 2)) context.reply(message[1], stop(context, request[1]));
    else if (request.is_atom("which_children")) context.reply(message[1], which_children());
    else context.reply(message[1], tuple(atom("error"), request));
  }

 private:
  Term start(ProcessContext& context, const Term& spec) {
    const Term& child = spec.is_map() ? *spec.find("id") : spec[0];
    const std::string id(child.atom_name());
    if (const auto runs = legacy_->children.find(id); runs != legacy_->children.end())
      return tuple(atom("error"), tuple(atom("already_started"), runs->second));
    const auto pid =
        context.spawn(std::make_unique<LegacyCounter>(legacy_, id), SpawnOptions{child});
    if (!pid) return tuple(atom("error"), atom("name_taken"));
    legacy_->children[id] = *pid;
    return tuple(atom("ok"), *pid);
  }
  Term stop(ProcessContext& context, const Term& child) {
    const auto runs = legacy_->children.find(std::string(child.atom_name()));
    if (runs == legacy_->children.end()) return tuple(atom("error"), atom("not_found"));
    context.exit_signal(runs->second, atom("kill"));
    legacy_->children.erase(runs);
    return atom("ok");
  }
  Term which_children() const {
    std::vector<Term> all;
    for (const auto& [id, pid] : legacy_->children)
      all.push_back(tuple(atom(id), pid, atom("worker"), list({atom("counter")})));
    return Term::list(std::move(all));
  }
  LegacyPtr legacy_;
};

// ---- <Sup>.ChildManager ---------------------------------------------------------------------

class LegacyManager : public Process {
 public:
  explicit LegacyManager(LegacyPtr legacy) : legacy_(std::move(legacy)) {}
  void handle_message(ProcessContext& context, const Term& message) override {
    if (busy_) return void(waiting_.push_back(message));
    if (message.is_tagged("$gen_cast", 2) && message[1].is_atom("sync_children"))
      return sync(context);
    if (message.is_tagged("$gen_call", 3) && message[2].is_tagged("get_node", 2)) {
      const auto owner = owner_of(message[2][1]);
      if (owner) context.reply(message[1], *owner);
    }
  }

 private:
  std::optional<Term> owner_of(const Term& id) const {
    if (!ring_ || ring_->empty()) return std::nullopt;
    const auto owner =
        ring_->owner_of(atom(legacy_->config.supervisor), id, HashFormat::minor_version_1);
    return owner ? std::optional(*owner) : std::nullopt;
  }

  void sync(ProcessContext& context) {
    ring_ = Ring::make(legacy_->config.view->new_up);
    busy_ = true;
    steps_.clear();
    for (const auto& [id, spec] : legacy_->specs) {
      const auto owner = owner_of(spec[0]);
      if (owner && *owner != legacy_->self && legacy_->children.contains(id))
        steps_.push_back({spec, *owner});
    }
    for (const auto& [id, spec] : legacy_->specs) {
      if (owner_of(spec[0]) == legacy_->self && !legacy_->children.contains(id))
        steps_.push_back({spec, legacy_->self});
    }
    next(context);
  }

  void next(ProcessContext& context) {
    if (steps_.empty()) {
      busy_ = false;
      for (auto waiting = std::exchange(waiting_, {}); !waiting.empty(); waiting.pop_front())
        handle_message(context, waiting.front());
      return;
    }
    const auto [spec, owner] = steps_.front();
    steps_.pop_front();
    if (owner == legacy_->self) {
      return context.call(atom(legacy_->config.supervisor), tuple(atom("start_child"), spec),
                          {kForEver}, [this](ProcessContext& then, CallResult) { next(then); });
    }
    context.erpc(owner, atom("Elixir.Supervisor"), atom("start_child"),
                 {atom(legacy_->config.supervisor), spec}, kForEver,
                 [this, spec = spec](ProcessContext& then, CallResult answer) {
                   Term started = answer.ok ? answer.value : Term();
                   if (started.is_tagged("error", 2)) started = started[1];
                   const bool runs =
                       (started.is_tagged("ok", 2) || started.is_tagged("already_started", 2)) &&
                       started[1].is_pid();
                   if (runs) migrate(then, spec, started[1]);
                   else end_old(then, spec);
                 });
  }

  // Module:migrate/3 of a user, as the README of the original shows it.
  void migrate(ProcessContext& context, const Term& spec, const Term& to) {
    context.call(
        spec[0], atom("get"), {}, [this, spec, to](ProcessContext& then, CallResult count) {
          if (!count.ok) return end_old(then, spec);
          then.call(to, tuple(atom("set"), count.value), {},
                    [this, spec](ProcessContext& last, CallResult) { end_old(last, spec); });
        });
  }

  void end_old(ProcessContext& context, const Term& spec) {
    context.call(atom(legacy_->config.supervisor), tuple(atom("stop"), spec[0]), {kForEver},
                 [this](ProcessContext& then, CallResult) { next(then); });
  }

  static constexpr Duration kForEver = std::chrono::hours(24);
  LegacyPtr legacy_;
  std::shared_ptr<const Ring> ring_;
  bool busy_ = false;
  struct Step {
    Term spec, owner;
  };
  std::deque<Step> steps_;
  std::deque<Term> waiting_;
};

// It only shows the arguments with which it has started the other two.
class LegacyGlobalSup : public Process {
 public:
  explicit LegacyGlobalSup(LegacyPtr legacy) : legacy_(std::move(legacy)) {}

  void handle_message(ProcessContext& context, const Term& message) override {
    if (!message.is_tagged("$gen_call", 3) || !message[2].is_tagged("get_childspec", 2)) return;
    const Term &from = message[1], &request = message[2], &id = request[1];
    const LegacyConfig& config = legacy_->config;
    const Term arguments = id.atom_name().ends_with("LocalSup")
                               ? list({atom(config.supervisor), config.flags})
                               : list({atom(config.supervisor), config.specs, atom("my_sup")});
    const Term start = tuple(id, atom("start_link"), arguments);
    context.reply(from, tuple(atom("ok"), Term::map({{atom("id"), id}, {atom("start"), start}})));
  }

 private:
  LegacyPtr legacy_;
};

class Idle : public Process {
  void handle_message(ProcessContext&, const Term&) override {}
};

}  // namespace

void make_legacy(Node& node, LegacyConfig config) {
  auto legacy = std::make_shared<Legacy>(Legacy{std::move(config), Term(), {}, {}, {}, {}});
  for (const Term& spec : legacy->config.specs.elements())
    legacy->specs[std::string(spec[0].atom_name())] = spec;
  node.define_function("erlang", "term_to_binary", 1,
                       [legacy](ProcessContext&, std::vector<Term> arguments, RpcDone done) {
                         done(Term::binary(external_form(arguments[0], legacy->config.format)));
                       });
  node.define_function("sys", "get_state", 1,
                       [legacy](ProcessContext&, std::vector<Term>, RpcDone done) {
                         done(Term::map({{atom("sup_ref"), atom(legacy->config.supervisor)},
                                         {atom("child_specs"), legacy->config.specs}}));
                       });
  node.define_function("Elixir.Supervisor", "start_child", 2,
                       [](ProcessContext& context, std::vector<Term> arguments, RpcDone done) {
                         context.call(arguments[0], tuple(atom("start_child"), arguments[1]), {},
                                      [done = std::move(done)](ProcessContext&, CallResult answer) {
                                        if (answer.ok) done(answer.value);
                                        else done(RpcError{atom("exit"), answer.value});
                                      });
                       });
  node.at_start([legacy](ProcessContext& context) {
    legacy->self = context.node_name();
    const std::string& sup = legacy->config.supervisor;
    const auto spawn = [&](std::unique_ptr<Process> process, const std::string& name) {
      context.spawn(std::move(process), SpawnOptions{atom(name)});
    };
    spawn(std::make_unique<Idle>(), "Elixir.Supervisorring.App.Sup.SuperSup");
    spawn(std::make_unique<LegacyGlobalSup>(legacy), sup + ".GlobalSup");
    spawn(std::make_unique<LegacySup>(legacy), sup);
    spawn(std::make_unique<LegacyManager>(legacy), sup + ".ChildManager");
    spawn(std::make_unique<LegacyRing>(legacy), kNanoRingName);
  });
}

}  // namespace supervisorring::sim
