#include "supervision/member/join_guard.h"

#include <algorithm>
#include <unordered_map>

#include "cluster/gossip/ring_message.h"
#include "cluster/member/requests.h"
#include "supervision/member/peer_process.h"
#include "supervision/supervisor/beam_modules.h"
#include "supervision/supervisor/child_host.h"

namespace supervisorring {

namespace {

constexpr Duration kDefinitionsTimeout = std::chrono::seconds(5);
constexpr Duration kLookForDefinition = std::chrono::milliseconds(100);
constexpr Duration kLateHello = std::chrono::seconds(10);
// A supervisor that one member ended everywhere has ended on all members by then.
constexpr Duration kEndReachesAll = std::chrono::seconds(2);

}  // namespace

std::unique_ptr<JoinGuard> HostFactory::join_guard(const JoinGuardParts& parts, const Term& from,
                                                   std::vector<Term> members) {
  return std::make_unique<JoinGuard>(parts, from, std::move(members));
}

void JoinGuard::started(ProcessContext& context) {
  begun_ = context.time().now;
  until_ = begun_ + kHelloTimeout;
  reading_until_ = begun_ + kDefinitionsTimeout;
  handle_message(context, Term());
}

// Asks when every member is known and every definition is read, or their time is up.
void JoinGuard::handle_message(ProcessContext& context, const Term&) {
  if (open_ > 0) return;
  const Instant now = context.time().now;
  if ((all_known() || now >= until_) && (!reading() || now >= reading_until_))
    return ask_all(context);
  context.send_after(kLook, context.self(), atom("look"));
}

bool JoinGuard::all_known() const {
  for (const Term& node : members_)
    if (const PeerInfo* peer = parts_.peers.find(node); !peer || !(peer->hello || peer->legacy))
      return false;
  return true;
}

bool JoinGuard::reading() const {
  const Database* const database = parts_.stores.database.get();
  if (database && !parts_.ring.settled() && database->session.identity().empty()) return true;
  for (const Term& node : members_) {
    const PeerInfo* peer = parts_.peers.find(node);
    if (!peer || !peer->hello) continue;
    for (const Term& name : peer->hello->supervisors)
      if (const SupervisorState* sup = parts_.supervisors.find(name);
          sup && sup->phase == SupervisorPhase::reading)
        return true;
  }
  return false;
}

// A member that is in the ring stays. It forms no view with the other one (view_driver.cpp).
std::string JoinGuard::other_store() const {
  if (parts_.ring.settled()) return "";
  for (const Term& node : members_) {
    const PeerInfo* const peer = parts_.peers.find(node);
    if (booting_.contains(node) && !(peer && peer->hello)) continue;
    if (std::string why = parts_.stores.other_store(node); !why.empty()) return why;
  }
  return "";
}

void JoinGuard::note_registered(const Term& node, const CallResult& names) {
  if (!names.ok || !names.value.is_proper_list()) return;
  const auto has = [&](const char* name) {
    return std::ranges::count(names.value.elements(), atom(name)) > 0;
  };
  if (!has(kNanoRingName) || has("supervisorring_member_sup")) booting_.insert(node);
}

void JoinGuard::ask_all(ProcessContext& context) {
  open_ = 1;
  for (const Term& node : members_) {
    const PeerInfo* peer = parts_.peers.find(node);
    if (!peer || !peer->hello) {
      ask_beam(context, node);
      continue;
    }
    for (const Term& name : peer->hello->supervisors)
      found_.push_back({node, name, {}, owned_here(*peer->hello, name)});
  }
  refresh_children();
  ask_for_added(context);
  answered(context);
}

// The list that the members keep is not known here yet. Each supervisor is asked for once.
void JoinGuard::ask_for_added(ProcessContext& context) {
  std::unordered_set<Term> seen;
  for (std::size_t i = 0; i < found_.size(); ++i) {
    const PeerInfo* const peer = parts_.peers.find(found_[i].member);
    if (!peer || !peer->hello || !found_[i].owned_here || !seen.insert(found_[i].name).second)
      continue;
    ++open_;
    context.call(tuple(kPeerName, found_[i].member), tuple(atom("added"), found_[i].name),
                 CallOptions{kAnswer}, [this, i](ProcessContext& later, CallResult answer) {
                   if (answer.ok) found_[i].children.append_range(read_specs(answer.value));
                   answered(later);
                 });
  }
}

// Looks once for each supervisor, however many members run it.
void JoinGuard::refresh_children() {
  std::unordered_set<Term> seen;
  for (RemoteSupervisor& found : found_)
    if (found.owned_here && seen.insert(found.name).second)
      found.children = known_children(found.name);
}

// Members of ours read the same definition, so the children known here are those that run there.
std::vector<ChildSpec> JoinGuard::known_children(const Term& supervisor) const {
  const SupervisorState* sup = parts_.supervisors.find(supervisor);
  if (!sup) return {};
  std::vector<ChildSpec> children;
  for (const SharedSpec& spec : sup->static_children.specs()) children.push_back(*spec);
  if (sup->list)
    for (const SharedSpec& spec : sup->list->children()) children.push_back(*spec);
  return children;
}

// Goes by the `members` that the other member announced. owner_resolver.h reports a disagreement.
bool JoinGuard::owned_here(const PeerHello& hello, const Term& supervisor) const {
  const SupervisorState* const sup = parts_.supervisors.find(supervisor);
  if (!sup) return false;
  const auto set = hello.members.find(supervisor);
  if (set == hello.members.end() || set->second.kind == OwnerSet::Kind::native) return true;
  // Here all members own the children, whatever the other member announced.
  if (sup->runs() && sup->owners.who.set.is_all()) return true;
  return set->second.kind == OwnerSet::Kind::listed &&
         std::ranges::count(set->second.nodes, parts_.ring.self()) > 0;
}

std::string JoinGuard::refused(const Term& legacy, const Term& supervisor) const {
  const SupervisorState* const sup = parts_.supervisors.find(supervisor);
  // A legacy member that has not answered is still starting, and hands nothing over meanwhile.
  if (sup && sup->phase == SupervisorPhase::reading && !sup->beams->current() &&
      sup->beams->has_answered(legacy)) {
    const std::string name = to_text(supervisor);
    return to_text(legacy) + " runs the supervisor " + name +
           ", whose definition cannot be read from it: use --supervisor " + name + "=MODULE@" +
           std::string(legacy.atom_name()) +
           "=ARGUMENT, with the module and the argument of its start_link";
  }
  // Only before this node is up: later its supervisors are placed by all members
  // (owner_resolver.h).
  if (parts_.ring.is_up(parts_.ring.self()) || !sup || sup->flags.members.is_all()) return "";
  return to_text(legacy) + " runs the supervisor " + to_text(supervisor) +
         " and places its children by all members; here it is defined with members => " +
         to_text(to_term(sup->flags.members), 200);
}

void JoinGuard::skip(ProcessContext& context, const Term& node, const std::string& what,
                     const Term& why) {
  // A C node: it says itself what it runs, but has not yet.
  if (why.is_tagged("exception", 3) && why[1].is_atom("undef")) return;
  context.log(LogLevel::warning,
              "join guard: " + to_text(node) + " did not say " + what + ": " + to_text(why, 200));
}

void JoinGuard::ask_beam(ProcessContext& context, const Term& node) {
  ++open_;
  context.erpc(node, atom("erlang"), atom("registered"), {}, kAnswer,
               [this, node](ProcessContext& ctx, CallResult answer) {
                 note_registered(node, answer);
                 if (!answer.ok || !answer.value.is_list())
                   skip(ctx, node, "what is registered there", answer.value);
                 else if (std::ranges::count(answer.value.elements(), kPeerName) > 0)
                   hello_is_late_ = true;
                 else
                   for (const Term& name : answer.value.elements())
                     if (name.is_atom() && name.atom_name().ends_with(kManager))
                       ask_manager(ctx, node, name);
                 answered(ctx);
               });
}

void JoinGuard::ask_manager(ProcessContext& context, const Term& node, const Term& manager) {
  const std::string_view name = manager.atom_name();
  const SupervisorState* const sup =
      parts_.supervisors.find(atom(name.substr(0, name.size() - kManager.size())));
  if (sup && sup->phase == SupervisorPhase::reading && context.time().now < reading_until_) {
    awaits_definition_ = true;
    return;
  }

  ++open_;
  context.erpc(
      node, atom("sys"), atom("get_state"), {manager}, kAnswer,
      [this, node, manager](ProcessContext& ctx, CallResult answer) {
        auto state = answer.ok ? read_manager_state(answer.value)
                               : Result<LegacyManagerState>(Error{"no answer"});
        if (!state) {
          skip(ctx, node, "what " + to_text(manager) + " supervises", answer.value);
        } else {
          found_.push_back({node, state->name, state->children, true, refused(node, state->name)});
          for (const Term& module : state->handlers)
            ask_handler(ctx, node, found_.size() - 1, module);
        }
        answered(ctx);
      });
}

void JoinGuard::ask_handler(ProcessContext& context, const Term& node, std::size_t supervisor,
                            const Term& module) {
  ++open_;
  context.erpc(node, module, atom("get_all"), {}, kAnswer,
               [this, node, supervisor, module](ProcessContext& ctx, CallResult answer) {
                 if (!answer.ok || !answer.value.is_list())
                   skip(ctx, node, "the children of " + to_text(module), answer.value);
                 else found_[supervisor].children.append_range(read_specs(answer.value));
                 answered(ctx);
               });
}

// This node would own children of a supervisor that is down here: they would run nowhere.
void JoinGuard::start_again(ProcessContext& context) {
  if (parts_.ring.leaving()) return;
  for (const RemoteSupervisor& found : found_) {
    const SupervisorState* const sup = parts_.supervisors.find(found.name);
    if (!sup || !sup->down_since || *sup->down_since + kEndReachesAll > begun_) continue;
    // It ended on purpose, and only here.
    if (sup->local_end == SupEndCause::auto_shutdown) continue;
    context.log(LogLevel::notice, "supervisor " + to_text(found.name) + " ended here (" + sup->why +
                                      ") and runs on " + to_text(found.member) +
                                      ": starting it again");
    parts_.top.start(context, parts_.supervisors.by_name.at(std::string(found.name.atom_name())));
  }
}

Shortfall JoinGuard::shortfall_of(const SupervisorState& sup) const {
  Shortfall known{.has_share = parts_.ring.is_up(parts_.ring.self()) && sup.lacking.empty()};
  bool all_said_hello = true, has_beam_owner = false;

  for (const RemoteSupervisor& found : found_) {
    const PeerInfo* const peer = parts_.peers.find(found.member);
    const bool is_legacy = peer == nullptr || !peer->hello;
    all_said_hello = all_said_hello && !is_legacy;
    if (found.name != sup.name) continue;

    if (is_legacy) {
      known.runs_on_legacy = true;
    } else if (peer->is_beam()) {
      known.runs_on_beam = true;
      const auto set = peer->hello->members.find(sup.name);
      has_beam_owner = has_beam_owner || set == peer->hello->members.end() ||
                       std::ranges::count(set->second.nodes, found.member) > 0;
    }

    for (const ChildSpec& spec : found.children) {
      const auto child = sup.local ? sup.local->find(spec.id) : std::nullopt;
      if (has_class_for(parts_.workers, spec)) known.has_some_class = true;
      else if (child && child->pid.is_pid()) known.holds_stranded_child = true;
    }
  }

  known.can_decline =
      has_beam_owner && all_said_hello && !sup.flags.on_demand && all_know_fallbacks(parts_.peers);
  return known;
}

// Takes the children that a BEAM is to run out of found_, so that check_join() judges the rest.
void JoinGuard::leave_to_beams(ProcessContext& context) {
  const auto has_class = [this](const ChildSpec& spec) {
    return has_class_for(parts_.workers, spec);
  };

  std::unordered_map<Term, std::string> given_up;  // the missing classes, by supervisor
  for (const auto& [name, sup] : parts_.supervisors) {
    const Share share = share_of(shortfall_of(*sup));
    for (RemoteSupervisor& found : found_) {
      if (found.name != sup->name) continue;
      if (share == Share::partial) std::erase_if(found.children, std::not_fn(has_class));
      if (share == Share::none && found.owned_here)
        given_up[sup->name] += without_class(found.children, has_class);
    }
  }
  std::erase_if(given_up, [](const auto& each) { return each.second.empty(); });

  // A node that would join for nothing has been started wrongly, and is refused instead.
  if (given_up.size() == parts_.supervisors.by_name.size() &&
      !parts_.ring.is_up(parts_.ring.self()))
    given_up.clear();

  std::erase_if(found_, [&](const auto& found) { return given_up.contains(found.name); });
  for (const auto& [name, sup] : parts_.supervisors)
    parts_.resolver.set_lacking(context, *sup, std::move(given_up[sup->name]));
}

void JoinGuard::answered(ProcessContext& context) {
  if (--open_ > 0) return;
  if (std::exchange(awaits_definition_, false)) {
    found_.clear();
    context.send_after(kLookForDefinition, context.self(), atom("look"));
    return;
  }
  // One of ours must not be judged as a legacy member. Its hello says what it runs.
  if (std::exchange(hello_is_late_, false) && context.time().now < begun_ + kLateHello) {
    found_.clear();
    return void(context.send_after(kLook, context.self(), atom("look")));
  }
  for (RemoteSupervisor& found : found_)
    if (const SupervisorState* const sup = parts_.supervisors.find(found.name);
        sup && sup->flags.on_demand)
      found.children.push_back(sup->flags.on_demand->spec_for(atom("on_demand")));
  start_again(context);
  leave_to_beams(context);
  const std::string store = other_store();
  const auto verdict =
      !store.empty()
          ? Error{store}
          : check_join(
                found_,
                [this](const Term& name) { return parts_.supervisors.find(name) != nullptr; },
                [this](const ChildSpec& spec) { return has_class_for(parts_.workers, spec); });
  context.reply(from_, verdict ? tuple(atom("ok"), atom("true"))
                               : tuple(atom("error"), Term::binary(verdict.error())));
  context.exit(atom("normal"));
}

}  // namespace supervisorring
