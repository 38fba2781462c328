#include "placement/owners/owner_resolver.h"

#include <algorithm>
#include <utility>

#include "cluster/member/node_names.h"
#include "cluster/member/requests.h"
#include "placement/membership/view_driver.h"
#include "placement/owners/child_faults.h"
#include "placement/owners/draining.h"
#include "placement/owners/supervisors.h"
#include "placement/owners/weights.h"

namespace supervisorring {

namespace {

std::string key_of(const Term& name) { return std::string(name.atom_name()); }

std::string text_of(const OwnerSet& set) { return to_text(to_term(set), 200); }

std::string told_by(const std::vector<MemberFacts>& runners) {
  std::string text;
  for (const MemberFacts& each : runners)
    text += (text.empty() ? "" : ", ") + to_text(each.node, 100) + " says " + text_of(*each.says);
  return text;
}

bool may_run(SupervisorPhase phase) {
  return phase != SupervisorPhase::down && phase != SupervisorPhase::reading;
}

// Until it is known not to be.
bool is_ours(const PeerInfo* peer, Instant now) {
  return peer == nullptr || peer->hello || !peer->legacy ||
         (!peer->has_no_such_process && now - peer->since < kSilentIsLegacy);
}

}  // namespace

// ---- facts ----------------------------------------------------------------------------------

OwnerResolver::OwnerResolver(const RingView& ring, const MemberSettings& settings,
                             const Peers& peers, const ViewDriver& views,
                             const Supervisors& supervisors, Draining& draining, Weights& weights,
                             ChildFaults& faults)
    : ring_(ring),
      settings_(settings),
      peers_(peers),
      views_(views),
      supervisors_(supervisors),
      draining_(draining),
      weights_(weights),
      faults_(faults) {}

MemberKind OwnerResolver::kind_of(const Term& node) const {
  const auto known = kinds_.find(node);
  return known == kinds_.end() ? MemberKind::unknown : known->second;
}

bool OwnerResolver::places_by_all(const Term& node, const Term& supervisor) const {
  const auto legacy = legacy_runs_.find({key_of(supervisor), key_of(node)});
  return legacy != legacy_runs_.end() && legacy->second;
}

bool OwnerResolver::is_to_run(const Term& node, const SupervisorState& supervisor) const {
  if (node == ring_.self()) return supervisor.lacking.empty();
  const auto said = said_.find(node);
  return said == said_.end() || said->second.is_to_run(supervisor.name);
}

std::vector<MemberFacts> OwnerResolver::facts(std::vector<Term> up) const {
  std::ranges::sort(up, precedes);
  std::vector<MemberFacts> out;
  for (const Term& node : up) {
    const PeerInfo* const peer = node == ring_.self() ? nullptr : peers_.find(node);
    out.push_back({.node = node,
                   .kind = kind_of(node),
                   .is_ours = is_ours(peer, now_),
                   .leaving = peer && peer->leaving,
                   .drained = draining_.said(node),
                   .weight = weights_.of(node)});
  }
  return out;
}

std::vector<MemberFacts> OwnerResolver::facts(const SupervisorState& sup,
                                              std::vector<Term> up) const {
  const Term& self = ring_.self();
  const bool is_up = std::ranges::count(up, self) > 0;
  if (!is_up) up.push_back(self);
  std::vector<MemberFacts> out = facts(std::move(up));
  for (MemberFacts& each : out) {
    bool& declines = each.kind == MemberKind::beam ? each.lacks_code : each.lacks_it;
    if (each.node == self) {
      each.up = is_up;
      declines = !sup.lacking.empty();
      if (sup.owners.previous) each.says = sup.owners.previous;
      else if (may_run(sup.phase)) each.says = sup.flags.members;
    }
    if (each.node == self || sup.owners.previous) continue;
    each.places_by_all = places_by_all(each.node, sup.name);
    const auto said = said_.find(each.node);
    if (said == said_.end()) continue;
    declines = !said->second.is_to_run(sup.name);
    if (!said->second.runs(sup.name)) continue;
    const auto& members = said->second.members;
    const auto set = members.find(sup.name);
    each.says = set == members.end() ? OwnerSet{} : set->second;
  }
  return out;
}

bool OwnerResolver::any_set(const SupervisorState& sup) const {
  return !sup.flags.members.is_all() || std::ranges::any_of(said_, [&](const auto& each) {
    return (!each.second.is_to_run(sup.name) || each.second.members.contains(sup.name)) &&
           ring_.is_up(each.first);
  });
}

bool OwnerResolver::everybody_is_known(const Term& supervisor) const {
  return std::ranges::all_of(ring_.up(), [&](const Term& node) {
    return node == ring_.self() || said_.contains(node) ||
           legacy_runs_.contains({key_of(supervisor), key_of(node)});
  });
}

bool OwnerResolver::all_are_ours() const {
  const auto ours = [this](const Term& node) {
    return node == ring_.self() || kind_of(node) == MemberKind::native ||
           kind_of(node) == MemberKind::beam;
  };
  return std::ranges::all_of(ring_.up(), ours) &&
         std::ranges::none_of(ring_.nodes(), [this](const Term& node) {
           return kind_of(node) == MemberKind::foreign;
         });
}

// ---- who owns -------------------------------------------------------------------------------

std::shared_ptr<const Ring> OwnerResolver::ring_of(const Eligible& who,
                                                   const std::shared_ptr<const Ring>& up) const {
  return ring_.rings()->of(who.members, up);
}

// True in most clusters: nobody is drained or has a weight, the supervisor has no `members`, and
// every C++ node is to run it.
bool OwnerResolver::all_own(const SupervisorState& sup) const {
  return sup.flags.members.is_all() && !draining_.any() && !weights_.any() && sup.lacking.empty() &&
         std::ranges::all_of(said_, [&](const auto& each) {
           return each.second.is_to_run(sup.name) && !each.second.members.contains(sup.name);
         });
}

void OwnerResolver::refresh_owners(SupervisorState& sup) {
  const auto& up = ring_.ring();
  Owners& now = sup.owners;
  Owners::Basis basis{up, facts_, sup.phase, sup.flags.members, now.previous.has_value()};
  if (now.basis == basis) return;
  now.basis = std::move(basis);
  if (all_own(sup) && !now.previous) {
    now.who = {};
    now.ring = up;
    return;
  }
  const auto members = up->members();
  now.who = eligible(facts(sup, {members.begin(), members.end()}));
  if (!now.ring || sorted_members(*now.ring) != now.who.members) now.ring = ring_of(now.who, up);
}

std::shared_ptr<const Ring> OwnerResolver::ring_of(SupervisorState& sup) {
  // Its ring may have members of either cluster, so it passes no call on.
  if (views_.identity().state() == ClusterIdentity::State::undecided) return Ring::make({});
  refresh_owners(sup);
  const auto agreed = ring_.minority() ? nullptr : agreed_ring(sup);
  return agreed && !agreed->empty() ? agreed : eligible_ring(sup);
}

std::shared_ptr<const Ring> OwnerResolver::agreed_ring(SupervisorState& sup) {
  const View* const view = views_.view();
  if (!view) return nullptr;
  // A member that stands aside with no children takes no part in views, so its last one is stale.
  if (!ring_.is_up(ring_.self()) && !ring_.leaving() && !sup.holds_children()) return nullptr;
  Owners& owners = sup.owners;
  if (std::exchange(owners.view, view->number) == view->number) return owners.agreed;
  const std::vector<Term> weighted = view->owners(sup.name);
  if (!view->runners(sup.name).contains(ring_.self())) owners.agreed.reset();
  else if (!owners.agreed || sorted_members(*owners.agreed) != weighted)
    owners.agreed = ring_.rings()->of(weighted, ring_.ring());
  return owners.agreed;
}

std::shared_ptr<const Ring> OwnerResolver::eligible_ring(SupervisorState& sup) {
  static const auto kNone = Ring::make({});
  refresh_owners(sup);
  return sup.owners.placed() ? sup.owners.ring : kNone;
}

std::shared_ptr<const Ring> OwnerResolver::ring_of_all() const {
  if (!draining_.any() && !weights_.any()) return ring_.ring();
  return ring_of(eligible(facts(ring_.up())), ring_.ring());
}

std::shared_ptr<const Ring> OwnerResolver::would_be(const SupervisorState& sup,
                                                    std::shared_ptr<const Ring> up) const {
  const auto members = up->members();
  return ring_of(eligible(facts(sup, {members.begin(), members.end()})), up);
}

bool OwnerResolver::settled(SupervisorState& sup) {
  refresh_owners(sup);
  return ring_.settled() && sup.owners.placed();
}

OwnerResolver::Owner OwnerResolver::owner_of(SupervisorState& sup, const Term& id) {
  const auto ring = ring_of(sup);
  if (!sup.owners.placed())
    return {std::nullopt, Term::binary("the members have not all said yet who they are")};
  // `all`: this member has not joined, and another may know.
  if (ring->empty())
    return {std::nullopt, tuple(atom("no_member_up"),
                                ring_.ring()->empty() ? atom("all") : to_term(sup.owners.who.set))};
  const HashFormat format = ring_.format();
  const auto key =
      sup.manager ? sup.manager->children().key_of(id, format) : child_digest(sup.name, id, format);
  if (!key) return {std::nullopt, Term::binary(key.error())};
  if (const Term node = sup.manager ? sup.manager->children().waits_for(id, *ring) : Term();
      node.is_atom())
    return {std::nullopt, tuple(atom("no_member_up"), list({node}))};
  return {ring->owner(*key), Term()};
}

bool OwnerResolver::nobody_holds(SupervisorState& sup) {
  if (!sup.manager || !settled(sup) || !views_.is_active() || ring_.minority() || ring_.leaving() ||
      !ring_of(sup)->empty() || !eligible_ring(sup)->empty())
    return false;
  return std::ranges::all_of(views_.view()->members, [this](const View::Member& member) {
    const PeerInfo* const peer = peers_.find(member.node);
    return ring_.is_up(member.node) && !(peer && peer->leaving);
  });
}

bool OwnerResolver::runs_nowhere(SupervisorState& sup, const Term& id) {
  if (!sup.manager || !settled(sup)) return false;
  if (sup.manager->children().waits_for(id, *ring_of(sup)).is_atom()) return true;
  // No change of a static child would outlast the arrival of a member.
  return nobody_holds(sup) &&
         ((sup.manager->names().spec_of(id) && !sup.is_static(id)) || faults_.has({sup.name, id}));
}

OwnerResolver::Owner OwnerResolver::owner_of(SupervisorState& sup, const ChildSpec& new_child) {
  if (!new_child.is_pinned()) return owner_of(sup, new_child.id);
  if (!sup.list->spreads_itself())
    return {std::nullopt, tuple(atom("cannot_be_pinned"), new_child.id)};
  // One that is there already has its owner, who says so.
  if (sup.list->keeps(new_child.id)) return owner_of(sup, new_child.id);
  if (!ring_of(sup)->has(new_child.node))
    return {std::nullopt, tuple(atom("no_member_up"), list({new_child.node}))};
  return {new_child.node, Term()};
}

bool OwnerResolver::only_here(const SupervisorState& sup, Without without) const {
  if (sup.owners.previous) return false;  // the others have not said yet what they run
  const auto is_self = [this](const MemberFacts& each) { return each.node == ring_.self(); };
  const auto members = ring_.ring()->members();
  auto then = facts(sup, {members.begin(), members.end()});
  if (without == Without::left) std::erase_if(then, is_self);
  else std::ranges::find_if(then, is_self)->drained = true;
  const auto owners = eligible(then).members;
  return std::ranges::count(owners, ring_.self()) > 0 ||
         std::ranges::none_of(then, [&](const MemberFacts& each) {
           return (each.says || each.places_by_all) && !each.leaving && !is_self(each) &&
                  std::ranges::count(owners, each.node) > 0;
         });
}

std::string OwnerResolver::note(SupervisorState& sup) {
  const bool nobody = settled(sup) && !sup.owners.who.set.is_all() && ring_of(sup)->empty();
  const Eligible& who = sup.owners.who;
  if (!sup.lacking.empty())
    return kind_of(ring_.self()) == MemberKind::beam
               ? "its children are left to the other members: there is no code here for " +
                     sup.lacking
               : "its children are left to the BEAM nodes: there is no C++ class here (--workers) "
                 "for " +
                     sup.lacking;
  if (!who.by_all.empty() && sup.flags.members.is_all())
    return names(who.by_all) +
           " gives its children to all members, also to C nodes that are not to run it: those "
           "children do not start";
  if (!who.by_all.empty())
    return "members => " + text_of(sup.flags.members) + " is not kept while " + names(who.by_all) +
           " runs it, which places by all members: all own its children";
  if (!who.differ.empty())
    return "the members disagree about who owns its children: " + told_by(who.differ) +
           "; they go by " + text_of(who.set) + " until they agree";
  if (nobody) return "no member of " + text_of(who.set) + " is up: its children run nowhere";
  return "";
}

// ---- telling --------------------------------------------------------------------------------

void OwnerResolver::started(ProcessContext& context) {
  is(context.node_name(), settings_.host->kind());
}

void OwnerResolver::is(const Term& node, MemberKind kind) {
  MemberKind& known = kinds_[node];
  if (std::exchange(known, kind) != kind) ++facts_;
}

void OwnerResolver::on_hello(const Term& node, const PeerHello& hello) {
  is(node, hello.kind.is_atom("cnode")  ? MemberKind::native
           : hello.kind.is_atom("beam") ? MemberKind::beam
                                        : MemberKind::foreign);
  ++facts_;
  said_.insert_or_assign(node, hello);
  std::erase_if(legacy_runs_,
                [name = key_of(node)](const auto& each) { return each.first.second == name; });
}

void OwnerResolver::on_runs(const Term& node, const PeerRuns& news) {
  if (const auto said = said_.find(node); said != said_.end()) said->second.apply(news);
  if (SupervisorState* const sup = supervisors_.find(news.supervisor)) sup->owners.basis.reset();
}

void OwnerResolver::is_legacy(const Term& node) {
  is(node, MemberKind::foreign);
  facts_ += said_.erase(node);
  asked_at_.reset();
}

// What a node has said counts while it is a member or connected.
void OwnerResolver::forget_strangers(ProcessContext& context) {
  if (forgot_at_ && context.time().now - *forgot_at_ < kForgetStrangersInterval) return;
  forgot_at_ = context.time().now;
  const auto stranger = [this](const Term& node) {
    return !peers_.connected.contains(node) && node != ring_.self() && !ring_.is_member(node);
  };
  draining_.forget_if(stranger);
  weights_.forget_if(stranger);
  const auto is_of_stranger = [&](const auto& each) { return stranger(each.first); };
  facts_ += std::erase_if(kinds_, is_of_stranger) + std::erase_if(said_, is_of_stranger);
  tell_of_absent(context);
}

// One that starts or stops it is not worth a line.
void OwnerResolver::tell_of_absent(ProcessContext& context) {
  for (const auto& [name, sup] : supervisors_) {
    std::vector<Term> absent;
    const auto owners = sup->runs() ? eligible_ring(*sup) : nullptr;
    for (const Term& node : ring_.up())
      if (const PeerInfo* const peer = peers_.find(node);
          peer && peer->hello && !peer->hello->runs(sup->name) && owners && owners->has(node))
        absent.push_back(node);
    std::string now = names(absent);
    Owners& known = sup->owners;
    if (now == known.absent && now != known.told_absent) {
      known.told_absent = now;
      if (!now.empty())
        context.log(LogLevel::warning,
                    "supervisor " + to_text(sup->name, 200) + " does not run on " + now +
                        (views_.view() ? ": its share of the children runs on the other members"
                                       : ": the children that belong there run nowhere"));
    }
    known.absent = std::move(now);
  }
}

void OwnerResolver::tick(ProcessContext& context) {
  forget_strangers(context);
  facts_ += std::erase_if(
      legacy_runs_, [this](const auto& each) { return !ring_.is_up(atom(each.first.second)); });
  refresh(context);
}

void OwnerResolver::refresh(ProcessContext& context) {
  now_ = context.time().now;
  bool others_own = weights_.any();
  if (draining_.any() || weights_.any()) {
    const auto up = facts(ring_.up());
    if (draining_.any()) others_own = draining_.refresh(context, up) || others_own;
    weights_.refresh(context, up);
    ++facts_;
  }
  for (const auto& [name, sup] : supervisors_) decide_again(context, *sup, others_own);
}

void OwnerResolver::refresh(ProcessContext& context, const SupervisorSet& supervisors) {
  for (const Term& name : supervisors)
    if (SupervisorState* const sup = supervisors_.find(name))
      decide_again(context, *sup, weights_.any());
}

void OwnerResolver::decide_again(ProcessContext& context, SupervisorState& sup, bool others_own) {
  if (!may_run(sup.phase)) return;
  const bool was_all = sup.owners.who.set.is_all();
  decide(context, sup);
  if (others_own || !was_all || !sup.owners.who.set.is_all())
    sup.manager_box.notify(context, MemberEvent::owners_changed);
}

void OwnerResolver::decide(ProcessContext& context, SupervisorState& sup) {
  Owners& now = sup.owners;
  const bool plain = all_own(sup);
  if (!plain && ring_.settled() && everybody_is_known(sup.name)) now.surveyed = true;
  if (plain || now.surveyed) now.previous.reset();
  report(context, sup);
  tell_host(sup);
}

void OwnerResolver::report(ProcessContext& context, SupervisorState& sup) {
  const std::string before = std::exchange(sup.owners.note, note(sup));
  const std::string& now = sup.owners.note;
  if (before == now) return;
  const std::string whose = "supervisor " + to_text(sup.name, 200) + ": ";
  if (now.empty())
    context.log(LogLevel::notice, whose + "its children are placed by members => " +
                                      text_of(sup.owners.who.set) + " again");
  else
    context.log(sup.owners.who.differ.empty() ? LogLevel::warning : LogLevel::error, whose + now);
}

// Callers on the BEAM look up owners themselves, among all up members or those named here.
void OwnerResolver::tell_host(SupervisorState& sup) {
  if (settings_.host->kind() != MemberKind::beam) return;
  Owners& owners = sup.owners;
  if (owners.previous) return;  // the predecessor has told it
  const Term key = tuple(atom("owners"), sup.name);
  // Requests find their way from any member, so callers may go by gossip until the view follows.
  // But gossip may soon list a member of another cluster, which would serve them from its store.
  const bool trusts_gossip =
      !views_.claims().knows_other_cluster() && !views_.peers().knows_other_store();
  const View* const view = trusts_gossip ? views_.view() : nullptr;
  const bool lags = view && std::ranges::any_of(ring_.up(), [&](const Term& node) {
                      return !view->find(node) && !views_.peers().stays_out(node);
                    });
  if (lags && owners.told_kind == Owners::Told::listed && !ring_.minority()) return;
  const bool is_gone = view && view->members.size() > ring_.up().size() && !ring_.leaving();
  const auto ring = lags || is_gone ? eligible_ring(sup) : ring_of(sup);
  if (trusts_gossip && owners.who.set.is_all() &&
      (ring == ring_.ring() || sorted_members(*ring) == ring_.up())) {
    if (owners.told_kind != Owners::Told::all) settings_.host->owners_are(sup.name, atom("all"));
    any_set(sup) ? settings_.host->keep(key, atom("all")) : settings_.host->unkeep(key);
    owners.told_kind = Owners::Told::all;
    return owners.told.clear();
  }
  auto members = sorted_members(*ring);
  if (owners.told_kind == Owners::Told::listed && owners.told == members) return;
  owners.told_kind = Owners::Told::listed;
  owners.told = std::move(members);
  settings_.host->owners_are(sup.name, Term::list(owners.told));
  settings_.host->keep(key, Term::list(owners.told));
}

void OwnerResolver::ended(SupervisorState& sup) {
  if (sup.owners.told_kind != Owners::Told::all) settings_.host->owners_are(sup.name, atom("all"));
  sup.owners = Owners{};
}

void OwnerResolver::set_lacking(ProcessContext& context, SupervisorState& sup, std::string code) {
  if (code == sup.lacking) return;
  sup.lacking = std::move(code);
  ++facts_;
  context.send(kPeerName, atom("$announce"));
}

// ---- legacy members --------------------------------------------------------------------------

void OwnerResolver::ask_legacy(ProcessContext& context) {
  const Instant now = context.time().now;
  if (asked_at_ && now - *asked_at_ < kAskLegacy) return;
  asked_at_ = now;
  for (const auto& [name, sup] : supervisors_) {
    if (!any_set(*sup)) continue;
    for (const Term& node : ring_.up()) {
      if (node == context.node_name() || kind_of(node) != MemberKind::foreign) continue;
      context.erpc(node, atom("erlang"), atom("whereis"), {name_of_child_manager(sup->name)},
                   kLegacyAnswer,
                   [this, supervisor = sup->name, node](ProcessContext& later, CallResult answer) {
                     if (kind_of(node) != MemberKind::foreign || !ring_.is_up(node)) return;
                     const auto [known, first] =
                         legacy_runs_.try_emplace({key_of(supervisor), key_of(node)}, false);
                     // Without an answer, what was known counts.
                     const bool runs = answer.ok ? answer.value.is_pid() : known->second;
                     if (std::exchange(known->second, runs) == runs && !first) return;
                     ++facts_;
                     refresh(later);
                   });
    }
  }
}

void OwnerResolver::find_by_all(ProcessContext& context, const Term& supervisor,
                                SharedFunction<void(ProcessContext&, std::vector<Term>)> then) {
  struct Asked {
    std::size_t open = 1;
    std::vector<Term> found;
  };
  const auto asked = std::make_shared<Asked>();
  for (const Term& node : ring_.up())
    if (places_by_all(node, supervisor)) asked->found.push_back(node);
  const auto answered = [asked, then = std::move(then)](ProcessContext& later) {
    if (--asked->open == 0) then(later, asked->found);
  };
  for (const Term& node : ring_.up()) {
    if (node == context.node_name() || said_.contains(node)) continue;
    ++asked->open;
    // A member of ours whose hello is on its way has a supervisorring_peer.
    context.erpc(node, atom("erlang"), atom("whereis"), {kPeerName}, kLegacyAnswer,
                 [asked, answered, supervisor, node](ProcessContext& later, CallResult peer) {
                   if (!peer.ok || peer.value.is_pid()) return answered(later);
                   later.erpc(node, atom("erlang"), atom("whereis"),
                              {name_of_child_manager(supervisor)}, kLegacyAnswer,
                              [asked, answered, node](ProcessContext& last, CallResult answer) {
                                if (answer.ok && answer.value.is_pid() &&
                                    std::ranges::count(asked->found, node) == 0)
                                  asked->found.push_back(node);
                                answered(last);
                              });
                 });
  }
  answered(context);
}

}  // namespace supervisorring
