#include "supervision/supervisor/definition_reader.h"

#include <algorithm>
#include <set>

#include "cluster/member/node_names.h"
#include "cluster/member/requests.h"

namespace supervisorring {

namespace {

constexpr Duration kDefinitionPause = std::chrono::milliseconds(200);
constexpr Duration kLongestDefinitionPause = std::chrono::seconds(5);
constexpr Duration kDefinitionTimeout = std::chrono::seconds(10);
// This is shorter than the join guard's wait, which has to know by then that the node is only busy.
constexpr Duration kLegacyIsBusy = std::chrono::seconds(2);
constexpr const char* kLookAgain = "$read_definition";

// `returned` is a result of init/1.
Result<BeamDefinitions::Shared> parse_definition(const Term& module, const Term& returned) {
  auto checked = check_init(module, returned);
  auto* const init = std::get_if<SupervisorInit>(&checked);
  if (init == nullptr) return Error{to_text(std::get<Term>(checked), 500)};

  return std::make_shared<const BeamDefinition>(BeamDefinition{
      module, init->flags, StaticChildren(std::move(init->children)), std::move(init->handlers)});
}

Term spec_request(const std::string& child) {
  return tuple(atom("get_childspec"), atom("Elixir.Supervisorring.GlobalSup." + child));
}

// Returns the arguments of the start function in an answer to spec_request(), or [].
Term start_arguments(const CallResult& answer) {
  if (!answer.ok || !answer.value.is_tagged("ok", 2)) return {};
  const auto checked = check_child_spec(answer.value[1], std::nullopt);
  const auto* const spec = std::get_if<ChildSpec>(&checked);
  return spec == nullptr ? Term() : spec->start[2];
}

}  // namespace

void DefinitionReader::start(ProcessContext& context) {
  beams_ = {};
  sup_.definition_box.open(context.self());
  look(context);
}

bool DefinitionReader::handle(ProcessContext& context, const Term& message) {
  if (message.is_tagged("DOWN", 5)) {
    const auto ended = std::ranges::find_if(
        sources_, [&](const auto& each) { return each.second.monitor == message[1]; });
    if (ended != sources_.end() && beams_.of(ended->first)) forget(context, Term(ended->first));
    else if (ended != sources_.end()) ended->second.has_ended = true;
    follow(context);
    look_later(context);
    return true;
  }

  if (message.is_atom(kLookAgain)) has_timer_ = false;
  else if (!sup_.definition_box.handle(context, message)) return false;
  look(context);
  return true;
}

// ---- following the BEAM members --------------------------------------------------------------

bool DefinitionReader::is_source(const Term& node) const {
  const PeerInfo* const peer = peers_.find(node);
  return peer != nullptr && peers_.ring.is_up(node) &&
         (peer->legacy || (peer->is_beam() && peer->hello->runs(sup_.name)));
}

void DefinitionReader::look(ProcessContext& context) {
  std::vector<Term> gone;
  for (const auto& [node, source] : sources_)
    if (!is_source(node)) gone.push_back(node);
  for (const Term& node : gone) forget(context, node);

  if (!beams_.current()) {
    look_later(context);
    if (named().node.is_atom()) ask_named(context);
    else explain_wait(context);
    // The named node comes first, unless it cannot be reached.
    if (asks_named_ && (was_named_up_ || context.is_connected(named().node))) return;
    ask_c_node(context);
  }

  for (const Term& node : peers_.ring.up())
    if (is_source(node) && !beams_.of(node) && !sources_[node].is_asked) ask_beam(context, node);
  follow(context);
}

// A legacy member does not announce that it has started the supervisor.
void DefinitionReader::look_later(ProcessContext& context) {
  if (!std::exchange(has_timer_, true))
    context.send_after(kDefinitionPause, context.self(), atom(kLookAgain));
}

void DefinitionReader::forget(ProcessContext& context, const Term& node) {
  context.demonitor(sources_.at(node).monitor);
  sources_.erase(node);
  beams_.forget(node);
}

void DefinitionReader::follow(ProcessContext& context) {
  // A member that has yet to answer may have the current definition.
  const auto is_awaited = [](const auto& each) { return each.second.is_asked; };
  if (beams_.current() && std::ranges::any_of(sources_, is_awaited)) return;

  if (const auto source = beams_.follow()) changed_(context, *source);
}

void DefinitionReader::ask_beam(ProcessContext& context, const Term& node) {
  Source& source = sources_[node];
  if (source.monitor.is_reference()) context.demonitor(source.monitor);
  const Term monitor = context.monitor(tuple(name_of_global_sup(sup_.name), node));
  source = {.monitor = monitor, .is_asked = true};

  const bool is_legacy = peers_.find(node)->legacy;
  const Then answered = [=, this](ProcessContext& own, const Answer& answer) {
    const auto asked = sources_.find(node);
    if (asked == sources_.end() || asked->second.monitor != monitor) return;
    asked->second.is_asked = false;

    const Origin origin = is_legacy ? Origin::legacy_member : Origin::member;
    const bool had_handlers = !beams_.handler_nodes(Term()).empty();
    if (!answer) beams_.record(node, nullptr, origin);
    else if (!*answer || asked->second.has_ended) beams_.forget(node);
    else beams_.record(node, *answer, origin);
    follow(own);

    if (!beams_.of(node)) look_later(own);
    else if (!had_handlers && !sup_.handlers.empty() && !sup_.list->complete())
      own.cast(name_of_child_manager(sup_.name), atom("sync_children"));
  };
  if (is_legacy) ask_legacy_member(context, node, answered);
  else ask_member(context, node, answered);
}

void DefinitionReader::ask_member(ProcessContext& context, const Term& node, const Then& then) {
  context.erpc(node, atom("supervisorring"), atom("definition"), {sup_.name}, kDefinitionTimeout,
               [then](ProcessContext& own, const CallResult& answer) {
                 if (!answer.ok || !answer.value.is_tagged("ok", 3))
                   return then(own, Error{to_text(answer.value, 300)});
                 const Term &module = answer.value[1], &flags_and_specs = answer.value[2];
                 then(own, parse_definition(module, ok_answer(flags_and_specs)));
               });
}

// The legacy library starts its local supervisor with [Name, Flags], and its child manager with
// [Name, Specs, Module]. Their parent is asked, since the manager may be waiting for this node.
void DefinitionReader::ask_legacy_member(ProcessContext& context, const Term& node,
                                         const Then& then) {
  const Term parent = tuple(name_of_global_sup(sup_.name), node);
  const auto has_flags = [=](ProcessContext& own, const CallResult& first) {
    // It does not answer before it has started its first children.
    if (!first.ok && first.value.is_atom("timeout")) return then(own, BeamDefinitions::Shared());
    const Term of_local = start_arguments(first);
    if (of_local.elements().size() != 2) return then(own, Error{to_text(first.value, 300)});

    own.call(parent, spec_request("ChildManager"), {kDefinitionTimeout},
             [then, flags = of_local[1]](ProcessContext& last, const CallResult& second) {
               const Term of_manager = start_arguments(second);
               if (of_manager.elements().size() != 3)
                 return then(last, Error{to_text(second.value, 300)});
               const Term &specs = of_manager[1], &module = of_manager[2];
               then(last, parse_definition(module, ok_answer(tuple(flags, specs))));
             });
  };
  context.call(parent, spec_request("LocalSup"), {kLegacyIsBusy}, has_flags);
}

// ---- the first definition --------------------------------------------------------------------

// A member of ours that runs the supervisor has its definition. Any other node has the module.
void DefinitionReader::ask_named(ProcessContext& context) {
  const bool is_up = peers_.ring.is_up(named().node);
  const bool has_come = !std::exchange(was_named_up_, is_up) && is_up;
  if (asks_named_ || (context.time().now < named_due_ && !has_come)) return;

  asks_named_ = true;
  const auto returned = [this](ProcessContext& own, const CallResult& result) {
    if (result.ok)
      named_answered(own, parse_definition(named().module, result.value), Origin::init_call);
    else named_answered(own, Error{to_text(result.value, 300)}, Origin::init_call);
  };
  ask_member(context, named().node, [this, returned](ProcessContext& own, const Answer& answer) {
    if (answer) return named_answered(own, answer, Origin::member);
    own.erpc(named().node, named().module, atom("init"), {named().argument}, kDefinitionTimeout,
             returned);
  });
}

void DefinitionReader::named_answered(ProcessContext& context, const Answer& answer,
                                      Origin origin) {
  asks_named_ = false;
  if (beams_.current()) return;
  if (answer) return begin_with(context, named().node, *answer, origin);

  const std::string why = "the definition of " + to_text(sup_.name) +
                          " could not be read: " + to_text(named().module) + ":init(" +
                          to_text(named().argument, 100) + ") on " + to_text(named().node) + ": " +
                          answer.error();
  if (std::exchange(sup_.why, why) != why) context.log(LogLevel::warning, why + "; trying again");

  named_backoff_ = std::clamp(2 * named_backoff_, kDefinitionPause, kLongestDefinitionPause);
  named_due_ = context.time().now + named_backoff_;
  look(context);
}

// Asks the next of the C nodes that run the supervisor, unless a BEAM of ours does.
void DefinitionReader::ask_c_node(ProcessContext& context) {
  std::vector<Term> nodes;
  for (const Term& node : peers_.ring.up()) {
    const PeerInfo* const peer = peers_.find(node);
    if (peer == nullptr || !peer->hello || !peer->hello->runs(sup_.name)) continue;
    if (!peer->is_beam()) nodes.push_back(node);
    else if (!beams_.has_answered(node)) return;
  }
  if (nodes.empty() || std::exchange(asks_c_node_, true)) return;

  const Term node = nodes[c_nodes_asked_++ % nodes.size()];
  ask_member(context, node, [this, node](ProcessContext& own, const Answer& answer) {
    asks_c_node_ = false;
    if (answer && !beams_.current()) begin_with(own, node, *answer, Origin::member);
  });
}

void DefinitionReader::begin_with(ProcessContext& context, const Term& source,
                                  const BeamDefinitions::Shared& definition, Origin origin) {
  beams_.begin_with(definition, origin);
  changed_(context, source);
  look(context);
}

// Whoever has misspelt the supervisor's name sees those that there are.
void DefinitionReader::explain_wait(ProcessContext& context) {
  std::set<Term, Precedes> others;
  for (const Term& node : peers_.ring.up())
    if (const PeerInfo* const peer = peers_.find(node); peer != nullptr && peer->hello)
      others.insert(peer->hello->supervisors.begin(), peer->hello->supervisors.end());

  std::string why = "no member that runs it has said how it is defined";
  if (!others.empty() && !others.contains(sup_.name)) {
    why = "no member runs a supervisor of this name; they run " +
          names({others.begin(), others.end()});
    if (sup_.why != why)
      context.log(LogLevel::warning, "supervisor " + to_text(sup_.name) + ": " + why);
  }
  sup_.why = std::move(why);
}

}  // namespace supervisorring
