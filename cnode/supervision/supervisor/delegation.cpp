#include "supervision/supervisor/delegation.h"

#include <algorithm>
#include <ranges>
#include <utility>

#include "cluster/member/requests.h"
#include "otp/supervisor/start_answer.h"
#include "supervision/member/join_check.h"

namespace supervisorring {

namespace {

using HasModule = BeamModules::HasModule;

constexpr Duration kActivateForTimeout = std::chrono::seconds(60);
constexpr Duration kSearchIsKept = std::chrono::minutes(1);
// A reload of the code or a restore changes no member. So a state is tried a few times without a
// pause, and then at this interval.
constexpr int kRoundsWithoutPause = 3;
constexpr Duration kPauseBetweenRounds = std::chrono::seconds(1);
// To forget one only costs another search.
constexpr std::size_t kMaxOutdated = 100'000;

}  // namespace

void Delegation::members_changed(ProcessContext& context) {
  searches_.clear();
  outdated_.clear();
  takeovers_.members_changed();
  modules_.ask_again(context);
}

bool Delegation::accept(const Term& id, const Term& request) {
  const Term& owner = request[2];
  const ViewNumber view{request[3].as_int64().value_or(0)};
  if (!sup_.manager || !sup_.manager->declarations().accept_delegation(id, owner, view))
    return false;

  if (request.is_tagged("fall_back", 5)) sup_.manager->fallbacks().keep(id, owner, request[4]);
  return true;
}

// The owner and the view become the third and the fourth element of the request.
bool Delegation::ask(ProcessContext& context, const Term& node, const Term& id,
                     std::vector<Term> request, Duration timeout, const CallContinuation& then) {
  const auto view = sup_.manager->declarations().delegate(id, node);
  if (!view) return false;

  const auto answered = [=, this](ProcessContext& own, const CallResult& result) {
    // Without an answer, only the declarations of a new view tell whether it holds the child.
    if (!result.ok) parts_.views.renew(own, sup_.name);
    if (!result.ok || !result.value.is_atom("declined")) return then(own, result);

    if (sup_.manager) sup_.manager->declarations().delegation_declined(id, node, *view);
    then(own, {false, atom("noconnection")});
  };
  request.insert(request.begin() + 2, {context.node_name(), to_term(*view)});
  context.call(tuple(sup_.name, node), Term::tuple(std::move(request)), {timeout}, answered);
  return true;
}

// ---- plain children --------------------------------------------------------------------------

bool Delegation::has_fallback(const ChildSpec& spec) const {
  return !spec.is_on_demand() && !modules_.beams(start_target(spec).module, HasModule::yes).empty();
}

bool Delegation::start(ProcessContext& context, const ChildSpec& spec,
                       const CallContinuation& then) {
  return modules_.may_decline() &&
         fall_back(context, spec, tuple(atom("start_child"), to_wire(spec)), then);
}

bool Delegation::start(ProcessContext& context, const SupRequest& request,
                       const CallContinuation& then) {
  using Kind = SupRequest::Kind;
  if (!request.is(Kind::add_child, Kind::start_new_child) || !modules_.may_decline() ||
      sup_.flags.on_demand)
    return false;
  const auto checked = sup_.list->parse(request.argument());
  const auto* const spec = std::get_if<ChildSpec>(&checked);
  if (spec == nullptr) return false;

  return fall_back(context, *spec, request.term(), then) ||
         (request.is(Kind::add_child) && give_up_share(context, *spec, request.argument(), then));
}

bool Delegation::fall_back(ProcessContext& context, const ChildSpec& spec, const Term& request,
                           const CallContinuation& then) {
  const Term reason = sup_.manager->fallbacks().reason_to_decline(spec);
  if (reason.is_nil()) return false;
  modules_.ask_about(context, spec);

  const Term module = start_target(spec).module;
  std::vector<Term> nodes = modules_.beams(module, HasModule::yes);
  if (nodes.empty()) nodes = modules_.beams(module, HasModule::unknown);
  if (nodes.empty() || sup_.manager->children().view(spec.id)) return false;

  // As on this member, a start may take any time.
  if (ask(context, nodes[spec.id.hash() % nodes.size()], spec.id,
          {atom("fall_back"), request, reason}, Duration::max(), then))
    return true;
  // A pinned child may not be known here yet, and any other is only between two views.
  if (spec.is_pinned()) return false;
  then(context, {false, atom("noconnection")});
  return true;
}

// Beside a legacy member, no view can record a holder other than the owner. So the BEAM that starts
// the child gets this node's whole share with it.
bool Delegation::give_up_share(ProcessContext& context, const ChildSpec& child, const Term& spec,
                               const CallContinuation& then) {
  if (!sup_.manager->fallbacks().reason_to_decline(child).is_atom("no_class")) return false;
  const auto owners = parts_.resolver.ring_of(sup_);
  const auto beam = std::ranges::find_if(parts_.peers.connected, [&](const auto& each) {
    return can_be_fallback(parts_.peers, each.first, sup_.name) && owners->has(each.first);
  });
  if (beam == parts_.peers.connected.end()) return false;

  const std::string missing = without_class({child}, [](const ChildSpec&) { return false; });
  const auto answered = [=, this](ProcessContext& own, const CallResult& answer) {
    if (answer.ok && read_start_answer(answer.value).kind == StartAnswer::Kind::started)
      parts_.resolver.set_lacking(own, sup_, missing);
    then(own, answer);
  };
  context.call(tuple(sup_.name, beam->first), tuple(atom("add_child_here"), spec), {kChangeTimeout},
               answered);
  return true;
}

// ---- servers on demand -----------------------------------------------------------------------

bool Delegation::create(ProcessContext& context, const Term& id, const TermAnswer& then) {
  std::vector<Term> creators = takeovers_.creators();
  return !creators.empty() && !sup_.saved->has_state(id) &&
         try_next(context, id, std::move(creators), StartFailure(Term()), then);
}

void Delegation::activate(ProcessContext& context, const Term& id, const StartFailure& here,
                          const TermAnswer& then) {
  const auto decide = [=, this](ProcessContext& own, bool) {
    const Instant now = own.time().now;
    if (!declines(id)) takeovers_.note_failure(id, here, now);
    if (known_failure(id, now)) return then(own, tuple(atom("failed"), here.reason));
    if (try_next(own, id, members_to_try(id, here), here, then)) return;

    if (declines(id)) {
      outdated_[id] = Outdated::is_last_resort;
      forget(id);
      return then(own, error_answer(atom("not_ready")));
    }
    if (here.is_of_state()) {
      Search& search = note_failure(id, now);
      search = {.at = now, .rounds = search.rounds + 1, .reason = here.reason};
    } else {
      forget(id);
    }
    then(own, tuple(atom("failed"), here.reason));
  };

  // A class may fail before its first load, which would have asked.
  if (here.kind == StartFailure::Kind::class_fault && !modules_.may_decline())
    modules_.find_server_module(context, decide);
  else decide(context, false);
}

bool Delegation::note_outdated(const Term& id) {
  if (parts_.resolver.ring_of(sup_)->members().size() < 2) return false;
  if (outdated_.size() >= kMaxOutdated) outdated_.clear();
  return outdated_.try_emplace(id, Outdated::declines).first->second == Outdated::declines;
}

bool Delegation::declines(const Term& id) const {
  const auto found = outdated_.empty() ? outdated_.end() : outdated_.find(id);
  return found != outdated_.end() && found->second == Outdated::declines;
}

std::optional<Term> Delegation::known_failure(const Term& id, Instant now) const {
  const auto found = searches_.empty() ? searches_.end() : searches_.find(id);
  if (found == searches_.end()) return std::nullopt;
  const Search& search = found->second;
  const bool pauses = !search.reason.is_nil() && search.rounds >= kRoundsWithoutPause &&
                      now < search.at + kPauseBetweenRounds;
  return pauses ? std::optional(search.reason) : std::nullopt;
}

std::vector<Term> Delegation::members_to_try(const Term& id, const StartFailure& failure) const {
  const StartRemedy remedy = remedy_for(failure.kind);
  if (remedy == StartRemedy::ask_every_member || !sup_.missing_code.is_nil())
    return std::ranges::to<std::vector>(parts_.resolver.ring_of(sup_)->members());

  const std::vector<Term> beams = beams_for_servers();
  if (remedy != StartRemedy::ask_a_beam || beams.empty()) return {};
  return {beams[id.hash() % beams.size()]};
}

std::vector<Term> Delegation::beams_for_servers() const {
  if (modules_.may_decline() || !sup_.flags.on_demand) return modules_.beams();
  return modules_.beams(sup_.flags.on_demand->module, HasModule::yes);
}

// Returns false if the server has failed on all of those members.
bool Delegation::try_next(ProcessContext& context, const Term& id, std::vector<Term> members,
                          const StartFailure& here, const TermAnswer& then) {
  const auto search = searches_.find(id);
  std::erase_if(members, [&](const Term& node) {
    return node == context.node_name() ||
           (search != searches_.end() && search->second.tried.contains(node));
  });
  if (members.empty() || !sup_.manager) return false;

  const Term node = std::ranges::count(members, last_delegate_) > 0 ? last_delegate_ : members[0];
  const Term try_again = error_answer(atom("not_ready"));
  const auto answered = [=, this](ProcessContext& own, const CallResult& result) {
    const bool has_failed = result.value.is_tagged("failed", 2);
    if (has_failed) note_failure(id, own.time().now).tried.insert(node);
    if (result.ok && result.value.is_tagged("ok", 2)) {
      last_delegate_ = node;
      forget(id);
      // A state of a newer version is no fault.
      if (!here.is_of_state() && !beams_for_servers().empty())
        takeovers_.note_served_by_beam(id, here.reason, own.time().now);
    }
    then(own, result.ok && !has_failed ? result.value : try_again);
  };
  if (!ask(context, node, id, {atom("activate_for"), id}, kActivateForTimeout, answered))
    then(context, try_again);
  return true;
}

Delegation::Search& Delegation::note_failure(const Term& id, Instant now) {
  while (!searches_.empty() && searches_.begin()->second.at + kSearchIsKept < now)
    searches_.erase(searches_.begin());

  Search search = searches_.contains(id) ? searches_.at(id) : Search{};
  searches_.erase(id);
  search.at = now;
  search.reason = Term();
  return searches_.try_emplace(id, std::move(search)).first->second;
}

}  // namespace supervisorring
