#include "supervision/supervisor/fallback_starts.h"

#include <algorithm>
#include <utility>

#include "cluster/member/requests.h"
#include "otp/supervisor/start_answer.h"
#include "supervision/member/join_check.h"
#include "worker/server/server_record.h"
#include "worker/server/takeover.h"

namespace supervisorring {

namespace {

// An activation waits for it, and its caller has 5 s by default.
constexpr Duration kModuleAnswer = std::chrono::seconds(1);

}  // namespace

bool can_be_fallback(const Peers& peers, const Term& node, const Term& supervisor) {
  const PeerInfo* const peer = peers.find(node);
  return peer != nullptr && peer->is_beam() && !peer->leaving && peer->hello->runs(supervisor);
}

bool all_know_fallbacks(const Peers& peers) {
  return std::ranges::none_of(peers.ring.up(), [&](const Term& node) {
    const PeerInfo* const peer = peers.find(node);
    return peer != nullptr && peer->legacy;
  });
}

std::vector<Term> FallbackStarts::fallbacks() const {
  if (!sup_.manager || sup_.manager->members().nobody()) return {};

  std::vector<Term> nodes;
  for (const Term& node : sup_.manager->holders().others())
    if (sup_.manager->members().ring()->has(node) && can_be_fallback(peers_, node, sup_.name))
      nodes.push_back(node);
  return nodes.empty() || all_know_fallbacks(peers_) ? nodes : std::vector<Term>();
}

std::vector<Term> FallbackStarts::fallbacks_where(const ChildSpec& spec, HasModule wanted) const {
  const auto answers = modules_.find(start_target(spec).module);
  const auto answer_of = [&](const Term& node) {
    const bool is_asked = answers != modules_.end() && answers->second.contains(node);
    return is_asked ? answers->second.at(node) : HasModule::unknown;
  };

  std::vector<Term> nodes = fallbacks();
  std::erase_if(nodes, [&](const Term& node) { return answer_of(node) != wanted; });
  return nodes;
}

bool FallbackStarts::has_fallback(const ChildSpec& spec) const {
  return !modules_.empty() && !spec.is_on_demand() &&
         !fallbacks_where(spec, HasModule::yes).empty();
}

void FallbackStarts::ask_about(ProcessContext& context, const ChildSpec& spec) {
  if (!may_decline() || spec.is_on_demand()) return;
  const Term module = start_target(spec).module;
  if (modules_.try_emplace(module).second) ask_all(context, module);
}

void FallbackStarts::ask_again(ProcessContext& context) {
  example_.reopen();
  for (auto& [module, answers] : modules_) {
    std::erase_if(answers, [this](const auto& each) { return !peers_.ring.is_up(each.first); });
    ask_all(context, module);
  }
}

void FallbackStarts::ask_all(ProcessContext& context, const Term& module) {
  for (const Term& node : fallbacks())
    ask(context, module, node, kChangeTimeout, [](ProcessContext&, const CallResult&) {});
}

void FallbackStarts::ask(ProcessContext& context, const Term& module, const Term& node,
                         Duration timeout, CallContinuation then) {
  const auto answered = [=, this, then = std::move(then)](ProcessContext& own,
                                                          const CallResult& answer) {
    const bool has_module = answer.value.is_tagged("module", 2) || answer.value.is_atom("true");
    if (answer.ok) modules_[module][node] = has_module ? HasModule::yes : HasModule::no;
    then(own, answer);
  };

  // BEAMs mostly have the same classes, and a class wins over a module.
  if (may_decline())
    context.erpc(node, atom("code"), atom("ensure_loaded"), {module}, timeout, answered);
  else
    context.erpc(node, atom("supervisorring_module_check"), atom("runs_module"), {module}, timeout,
                 answered);
}

bool FallbackStarts::delegate(ProcessContext& context, const ChildSpec& spec,
                              CallContinuation then) {
  return may_decline() &&
         pass_on(context, spec, tuple(atom("start_child"), to_wire(spec)), std::move(then));
}

bool FallbackStarts::delegate(ProcessContext& context, const SupRequest& request,
                              const CallContinuation& then) {
  using Kind = SupRequest::Kind;
  if (!request.is(Kind::add_child, Kind::start_new_child) || !may_decline() || sup_.flags.on_demand)
    return false;
  const auto checked = sup_.list->parse(request.argument());
  const auto* const spec = std::get_if<ChildSpec>(&checked);
  if (spec == nullptr) return false;

  return pass_on(context, *spec, request.term(), then) ||
         (request.is(Kind::add_child) &&
          pass_on_with_share(context, *spec, request.argument(), then));
}

// Beside a legacy member, no view can record a holder other than the owner. So the BEAM that starts
// the child gets this node's whole share with it.
bool FallbackStarts::pass_on_with_share(ProcessContext& context, const ChildSpec& child,
                                        const Term& spec, CallContinuation then) {
  if (!sup_.manager->fallbacks().reason_to_decline(child).is_atom("no_class")) return false;
  const auto owners = resolver_.ring_of(sup_);
  const auto beam = std::ranges::find_if(peers_.connected, [&](const auto& each) {
    return can_be_fallback(peers_, each.first, sup_.name) && owners->has(each.first);
  });
  if (beam == peers_.connected.end()) return false;

  const std::string missing = without_class({child}, [](const ChildSpec&) { return false; });
  context.call(
      tuple(sup_.name, beam->first), tuple(atom("add_child_here"), spec), {kChangeTimeout},
      [=, this, then = std::move(then)](ProcessContext& own, const CallResult& answer) {
        if (answer.ok && read_start_answer(answer.value).kind == StartAnswer::Kind::started)
          resolver_.set_lacking(own, sup_, missing);
        then(own, answer);
      });
  return true;
}

bool FallbackStarts::pass_on(ProcessContext& context, const ChildSpec& spec, const Term& request,
                             CallContinuation then) {
  const Term reason = sup_.manager->fallbacks().reason_to_decline(spec);
  if (reason.is_nil()) return false;
  ask_about(context, spec);

  std::vector<Term> nodes = fallbacks_where(spec, HasModule::yes);
  if (nodes.empty()) nodes = fallbacks_where(spec, HasModule::unknown);
  if (nodes.empty() || sup_.manager->children().view(spec.id)) return false;

  const Term node = nodes[spec.id.hash() % nodes.size()];
  const auto view = sup_.manager->declarations().delegate(spec.id, node);
  // A pinned child may not be known here yet, and any other is only between two views.
  if (!view && spec.is_pinned()) return false;
  if (!view) {
    then(context, {false, atom("noconnection")});
    return true;
  }

  const auto answered = [=, this, id = spec.id, then = std::move(then)](ProcessContext& own,
                                                                        const CallResult& result) {
    // Without an answer, only the declarations of a new view tell whether it holds the child.
    if (!result.ok) views_.renew(own, sup_.name);
    if (!result.ok || !result.value.is_atom("declined")) return then(own, result);

    if (sup_.manager) sup_.manager->declarations().delegation_declined(id, node, *view);
    then(own, {false, atom("noconnection")});
  };
  // As on this member, a start may take any time.
  context.call(tuple(sup_.name, node),
               tuple(atom("fall_back"), request, context.node_name(), to_term(*view), reason),
               {Duration::max()}, answered);
  return true;
}

// ---- servers on demand -----------------------------------------------------------------------

std::vector<Term> FallbackStarts::beams() const {
  if (may_decline()) return fallbacks();
  if (!sup_.flags.on_demand || modules_.empty()) return {};
  return fallbacks_where(sup_.flags.on_demand->spec_for(Term()), HasModule::yes);
}

void FallbackStarts::find_beams(ProcessContext& context, const ProcessWork& then) {
  if (may_decline()) return then(context);
  ask_whether_takeover(context, [then](ProcessContext& own, bool) { then(own); });
}

void FallbackStarts::ask_whether_takeover(ProcessContext& context,
                                          const std::function<void(ProcessContext&, bool)>& then) {
  if (!may_take_over()) return then(context, false);

  const ChildSpec spec = sup_.flags.on_demand->spec_for(Term());
  if (!fallbacks_where(spec, HasModule::yes).empty()) return then(context, true);
  const std::vector<Term> unasked = fallbacks_where(spec, HasModule::unknown);
  if (unasked.empty()) return then(context, false);

  ask(context, sup_.flags.on_demand->module, unasked.front(), kModuleAnswer,
      [=, this](ProcessContext& own, const CallResult& answer) {
        // A takeover refuses more, so it is the safe guess.
        if (answer.ok) ask_whether_takeover(own, then);
        else then(own, true);
      });
}

void FallbackStarts::mark_takeover(ProcessContext& context, const Term& record,
                                   const Record& then) {
  const auto parsed = ServerRecord::from(record);
  if (!parsed) return then(context, record);
  ask_whether_takeover(context, [=](ProcessContext& own, bool is_takeover) {
    then(own, is_takeover ? parsed->as_takeover() : record);
  });
}

void FallbackStarts::find_example(ProcessContext& context, const Record& then) {
  if (!wants_example()) return then(context, Term());
  ask_whether_takeover(context, [=, this](ProcessContext& own, bool is_takeover) {
    if (is_takeover) return example_.find(own, sup_.name, then);
    example_.close();
    then(own, Term());
  });
}

void FallbackStarts::note_refusal(const Term& id, const Term& reason, Instant now) {
  if (!sup_.flags.on_demand || !takeover::is_unfit_class(reason)) return;
  unfit_ = reason;
  if (!creators().empty()) note_served_by_beam(id, reason, now);
}

std::vector<Term> FallbackStarts::creators() const {
  if (unfit_.is_nil() || !may_take_over()) return {};
  return fallbacks_where(sup_.flags.on_demand->spec_for(Term()), HasModule::yes);
}

void FallbackStarts::note_served_by_beam(const Term& id, const Term& reason, Instant now) {
  sent_back_ = {id, reason.is_nil() ? unfit_ : reason, now};
}

std::optional<FallbackStarts::SentBack> FallbackStarts::sent_back(Instant now) const {
  const bool is_recent = sent_back_ && now - sent_back_->at < ServerFailures::kRemembered;
  return is_recent ? sent_back_ : std::nullopt;
}

// ---- on the BEAM -----------------------------------------------------------------------------

bool FallbackStarts::accept(const Term& id, const Term& delegation) {
  const Term &owner = delegation[2], &view = delegation[3], &reason = delegation[4];
  if (!sup_.manager || !sup_.manager->declarations().accept_delegation(
                           id, owner, ViewNumber{view.as_int64().value_or(0)}))
    return false;

  sup_.manager->fallbacks().keep(id, owner, reason);
  return true;
}

}  // namespace supervisorring
