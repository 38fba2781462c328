#include "supervision/supervisor/global_sup.h"

#include <algorithm>

#include "cluster/member/nano_ring.h"
#include "cluster/member/requests.h"
#include "placement/owners/supervisors.h"

namespace supervisorring {

namespace {

// The original's README names this MaxR. Its period is twice the local supervisor's MaxT.
constexpr std::int64_t kGlobalIntensity = 2;
// A legacy node that has added this one needs some rounds of gossip to tell it so.
constexpr Duration kDefinitionPatience = std::chrono::seconds(15);
const Term kTakeIt = atom("$take_definition");
const Term kStopAwaiting = atom("$stop_awaiting");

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
    return start_with(context, {Term(), local->flags, StaticChildren(local->children), {}});

  reader_.emplace(parts_.peers, *sup_, [this](ProcessContext& own, const Term& source) {
    if (intensity_) redefine(own, source);
    else learn_format(own, source);
  });
  reader_->start(context);
}

// If no member has told the ring's hash format, the definition's node does. The ring gets the
// format before $take_definition arrives here, so before the first child starts.
void GlobalSup::learn_format(ProcessContext& context, const Term& source) {
  const Membership* const ring =
      parts_.settings.nano_ring ? parts_.settings.nano_ring->membership() : nullptr;
  if (!ring || ring->format_source() != FormatSource::none)
    return start_with(context, *sup_->beams->current());
  context.erpc(source, atom("erlang"), atom("term_to_binary"), {atom("a")}, kAskTimeout,
               [this](ProcessContext& later, CallResult answer) {
                 parts_.settings.nano_ring->hint_format(later, answer);
                 later.send(later.self(), kTakeIt);
               });
}

void GlobalSup::take_definition(const BeamDefinition& definition) {
  sup_->module = definition.module;
  sup_->flags = definition.flags;
  sup_->static_children = definition.children;
  if (std::exchange(sup_->handlers, definition.handlers) != definition.handlers) {
    sup_->list = sup_->make_list(*parts_.settings.host, parts_.children);
    if (sup_->manager) sup_->manager->names().set_list_has_all(false);
  }
  const std::int64_t period = std::min<std::int64_t>(definition.flags.period, INT64_MAX / 2) * 2;
  intensity_.emplace(kGlobalIntensity, period);
}

void GlobalSup::start_with(ProcessContext& context, const BeamDefinition& definition) {
  take_definition(definition);
  sup_->why.clear();
  start_both(context);
  stop_awaiting(context);
}

void GlobalSup::redefine(ProcessContext& context, const Term& source) {
  const BeamDefinition& definition = *sup_->beams->current();
  std::vector<Term> changed = definition.children.differences(sup_->static_children);
  context.log(LogLevel::notice, "supervisor " + to_text(sup_->name) +
                                    " follows the definition of " + to_text(source) +
                                    ", in which " + std::to_string(changed.size()) +
                                    " static children differ");

  take_definition(definition);
  if (sup_->local) sup_->local->set_flags(sup_->flags);
  if (manager_.is_pid())
    context.send(manager_, tuple(atom(kRedefined), Term::list(std::move(changed))));
  announce(context);
  // This node may lack a class for the new children, or have all that it needs now.
  if (parts_.settings.nano_ring) parts_.settings.nano_ring->ask_guard(context);
}

// A legacy node asks for one child after the other, so all of them share one deadline.
void GlobalSup::await_definition(ProcessContext& context, const Term& from) {
  if (!awaiting_) return context.reply(from, atom("ok"));
  if (awaiting_->empty()) context.send_after(kDefinitionPatience, context.self(), kStopAwaiting);
  awaiting_->push_back(from);
}

void GlobalSup::stop_awaiting(ProcessContext& context) {
  if (const auto callers = std::exchange(awaiting_, std::nullopt))
    for (const Term& from : *callers) context.reply(from, atom("ok"));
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
  if (reader_ && reader_->handle(context, message)) return;
  if (message == kTakeIt && !intensity_ && sup_->beams->current())
    return start_with(context, *sup_->beams->current());
  if (message == kStopAwaiting) return stop_awaiting(context);
  if (!message.is_tagged("$gen_call", 3)) return;
  if (message[2].is_atom(kAwaitDefinition)) return await_definition(context, message[1]);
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
  sup_->definition_box.close();
  sup_->phase = SupervisorPhase::down;
  sup_->down_since = context.time().now;
  if (sup_->why.empty()) sup_->why = "it ended: " + to_text(reason, 200);
  announce(context);
}

}  // namespace supervisorring
