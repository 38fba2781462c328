#include "supervision/processes/global_sup.h"

#include <algorithm>
#include <set>

#include "cluster/member/nano_ring.h"
#include "cluster/member/node_names.h"
#include "cluster/member/requests.h"
#include "placement/owners/supervisors.h"

namespace supervisorring {

namespace {

// The original's README names this MaxR. Its period is twice the local supervisor's MaxT.
constexpr std::int64_t kGlobalIntensity = 2;
constexpr Duration kFirstPause = std::chrono::milliseconds(200);
constexpr Duration kLastPause = std::chrono::seconds(5);
const Term kTakeIt = atom("$take_definition");
const Term kReadAgain = atom("$read_definition");

}  // namespace

std::optional<Term> spawn_global_sup(ProcessContext& context, ProcessFactory& processes,
                                     const std::shared_ptr<SupervisorState>& sup) {
  auto pid = context.spawn(processes.global_sup(sup), SpawnOptions{name_of_global_sup(sup->name),
                                                                   TrapExit::yes, context.self()});
  if (pid) return pid;
  sup->phase = SupervisorPhase::down;
  sup->why = "there is no room for its global supervisor";
  context.log(LogLevel::error, "supervisor " + to_text(sup->name) + ": " + sup->why);
  return std::nullopt;
}

void GlobalSup::started(ProcessContext& context) {
  sup_->ended_by_intensity = false;
  parts_.faults.supervisor_started(sup_->name);
  context.cast(kSuperSupName, tuple(atom("monitor"), name_of_global_sup(sup_->name)));
  if (const auto* local = std::get_if<LocalDefinition>(&sup_->definition.source))
    return take_definition(context, SupervisorInit{local->flags, local->children, {}});
  read_definition(context);
}

// The node that was named, or another member that runs the supervisor: each try asks the next one.
std::optional<Term> GlobalSup::next_source() {
  std::vector<Term> nodes;
  const Term& named = std::get<RemoteDefinition>(sup_->definition.source).node;
  if (named.is_atom()) nodes.push_back(named);
  for (const Term& node : parts_.ring.up())
    if (const PeerInfo* const peer = parts_.peers.find(node);
        peer != nullptr && peer->hello && node != named && peer->hello->runs(sup_->name))
      nodes.push_back(node);
  if (nodes.empty()) return std::nullopt;
  // A BEAM also has the handlers that a definition may name.
  if (!named.is_atom())
    std::ranges::stable_partition(nodes, [this](const Term& node) {
      return parts_.peers.find(node)->hello->kind.is_atom("beam");
    });
  return nodes[tries_++ % nodes.size()];
}

// A member of ours that runs the supervisor has its definition; any other node has the module.
void GlobalSup::read_definition(ProcessContext& context) {
  const auto source = next_source();
  if (!source) return wait_for_source(context);
  context.erpc(*source, atom("supervisorring"), atom("definition"), {sup_->name},
               std::chrono::seconds(10),
               [this, source = *source](ProcessContext& later, CallResult answer) {
                 Term& named = std::get<RemoteDefinition>(sup_->definition.source).node;
                 if (!answer.ok || !answer.value.is_tagged("ok", 3))
                   return named.is_atom() ? call_init(later) : wait_for_source(later);
                 if (!named.is_atom()) named = source;  // where its modules are
                 sup_->module = answer.value[1];
                 definition_answered(later, {true, tuple(atom("ok"), answer.value[2])});
               });
}

// No node was named, and no member that runs the supervisor has answered. Who has misspelt its name
// sees those that there are.
void GlobalSup::wait_for_source(ProcessContext& context) {
  std::set<Term, Precedes> others;
  for (const Term& node : parts_.ring.up())
    if (const PeerInfo* const peer = parts_.peers.find(node); peer != nullptr && peer->hello)
      others.insert(peer->hello->supervisors.begin(), peer->hello->supervisors.end());
  std::string why = "no member that runs it has said how it is defined";
  if (!others.empty() && !others.contains(sup_->name)) {
    why = "no member runs a supervisor of this name; they run " +
          names({others.begin(), others.end()});
    if (sup_->why != why)
      context.log(LogLevel::warning, "supervisor " + to_text(sup_->name) + ": " + why);
  }
  sup_->why = std::move(why);
  context.send_after(kFirstPause, context.self(), kReadAgain);
}

void GlobalSup::call_init(ProcessContext& context) {
  const auto& remote = std::get<RemoteDefinition>(sup_->definition.source);
  sup_->module = remote.module;
  context.erpc(
      remote.node, remote.module, atom("init"), {remote.argument}, std::chrono::seconds(10),
      [this](ProcessContext& ctx, CallResult answer) { definition_answered(ctx, answer); });
}

void GlobalSup::definition_answered(ProcessContext& context, const CallResult& answer) {
  const auto& remote = std::get<RemoteDefinition>(sup_->definition.source);
  std::string why;
  if (answer.ok) {
    auto init = check_init(remote.module, answer.value);
    if (auto* good = std::get_if<SupervisorInit>(&init))
      return learn_format(context, std::move(*good));
    why = to_text(std::get<Term>(init), 500);
  } else {
    why = to_text(answer.value, 300);
  }
  why = "the definition of " + to_text(sup_->name) +
        " could not be read: " + to_text(remote.module) + ":init(" + to_text(remote.argument, 100) +
        ") on " + to_text(remote.node) + ": " + why;
  if (sup_->why != why) context.log(LogLevel::warning, why + "; trying again");
  sup_->why = why;
  back_off_ = back_off_ == Duration::zero() ? kFirstPause : std::min(back_off_ * 2, kLastPause);
  context.send_after(back_off_, context.self(), kReadAgain);
}

// If no member has told the ring's hash format, the definition's node does. The ring gets the
// format before $take_definition arrives here, so before the first child starts.
void GlobalSup::learn_format(ProcessContext& context, SupervisorInit init) {
  const Membership* const ring =
      parts_.settings.nano_ring ? parts_.settings.nano_ring->membership() : nullptr;
  if (!ring || ring->format_source() != FormatSource::none)
    return take_definition(context, std::move(init));
  read_ = std::move(init);
  context.erpc(std::get<RemoteDefinition>(sup_->definition.source).node, atom("erlang"),
               atom("term_to_binary"), {atom("a")}, kAskTimeout,
               [this](ProcessContext& later, CallResult answer) {
                 parts_.settings.nano_ring->hint_format(later, answer);
                 later.send(later.self(), kTakeIt);
               });
}

void GlobalSup::take_definition(ProcessContext& context, SupervisorInit init) {
  sup_->flags = init.flags;
  sup_->static_children = StaticChildren(std::move(init.children));
  if (sup_->handlers != init.handlers) {
    sup_->handlers = std::move(init.handlers);
    sup_->list = sup_->make_list(*parts_.settings.host, parts_.children);
  }
  sup_->why.clear();
  const std::int64_t period = std::min<std::int64_t>(init.flags.period, INT64_MAX / 2) * 2;
  intensity_.emplace(kGlobalIntensity, period);
  start_both(context);
}

void GlobalSup::start_both(ProcessContext& context) {
  restarting_ = false;
  const auto local = context.spawn(parts_.processes.local_sup(sup_, context.self()),
                                   SpawnOptions{sup_->name, TrapExit::yes, context.self()});
  if (!local) {
    context.log(LogLevel::error,
                "the name " + to_text(sup_->name) + " is taken: the supervisor does not start");
    sup_->why = "its name is taken";
    return context.exit(atom("shutdown"));
  }
  local_ = *local;
  sup_->phase = SupervisorPhase::running;
  const auto manager =
      context.spawn(parts_.processes.manager(sup_),
                    SpawnOptions{name_of_child_manager(sup_->name), TrapExit::no, context.self()});
  if (!manager) {
    context.log(LogLevel::error, "the name " + to_text(name_of_child_manager(sup_->name)) +
                                     " is taken: the supervisor does not start");
    sup_->why = "the name of its child manager is taken";
    return context.exit(atom("shutdown"));
  }
  manager_ = *manager;
  context.log(LogLevel::info, "supervisor " + to_text(sup_->name) + " runs here");
  announce(context);
}

void GlobalSup::announce(ProcessContext& context) {
  context.send(kPeerName, tuple(atom("$announce"), sup_->name));
}

void GlobalSup::handle_message(ProcessContext& context, const Term& message) {
  if (message.is_tagged("EXIT", 3)) return handle_exit(context, message[1], message[2]);
  if (message == kReadAgain) return read_definition(context);
  if (message == kTakeIt && read_)
    return take_definition(context, *std::exchange(read_, std::nullopt));
  if (!message.is_tagged("$gen_call", 3)) return;
  const auto child = [](std::string_view id, const Term& pid) {
    return tuple(atom(id), pid.is_pid() ? pid : atom("undefined"),
                 atom(id == "LocalSup" ? "supervisor" : "worker"), atom("dynamic"));
  };
  if (message[2].is_atom("which_children"))
    context.reply(message[1], list({child("ChildManager", manager_), child("LocalSup", local_)}));
  else context.reply(message[1], tuple(atom("error"), tuple(atom("unknown_call"), message[2])));
}

void GlobalSup::handle_exit(ProcessContext& context, const Term& pid, const Term& reason) {
  const bool was_local = pid == local_, was_manager = pid == manager_;
  if (!was_local && !was_manager) return;
  (was_local ? local_ : manager_) = Term();
  if (!restarting_) {
    restarting_ = true;
    sup_->phase = SupervisorPhase::restarting;
    if (was_local && sup_->local_end == SupEndCause::auto_shutdown) {
      sup_->why = "its significant children ended (auto_shutdown)";
      context.log(LogLevel::notice,
                  "supervisor " + to_text(sup_->name) + " ends here: " + sup_->why);
      return context.exit(atom("shutdown"));
    }
    context.log(LogLevel::warning, (was_local ? "local supervisor " : "child manager of ") +
                                       to_text(sup_->name) + " ended: " + to_text(reason, 200));
    if (!intensity_->add(context.time().now)) {
      sup_->ended_by_intensity = true;
      sup_->why = "its local supervisor ended " + std::to_string(intensity_->counted()) +
                  " times in too short a time";
      context.log(LogLevel::error,
                  "global supervisor of " + to_text(sup_->name) + " gives up: " + sup_->why);
      return context.exit(atom("shutdown"));
    }
    if (manager_.is_pid()) context.exit_signal(manager_, atom("shutdown"));
    if (local_.is_pid()) context.exit_signal(local_, atom("shutdown"));
  }
  if (!local_.is_pid() && !manager_.is_pid()) start_both(context);
}

void GlobalSup::ended(ProcessContext& context, const Term& reason) {
  sup_->phase = SupervisorPhase::down;
  sup_->down_since = context.time().now;
  if (sup_->why.empty()) sup_->why = "it ended: " + to_text(reason, 200);
  announce(context);
}

}  // namespace supervisorring
