#include "placement/membership/view_driver.h"

#include <algorithm>

#include "cluster/gossip/partition.h"
#include "cluster/member/nano_ring.h"
#include "cluster/member/node_names.h"
#include "cluster/member/requests.h"
#include "placement/membership/electorate_topic.h"
#include "placement/owners/draining.h"
#include "placement/owners/owner_resolver.h"
#include "placement/owners/supervisors.h"
#include "storage/stores.h"
#include "supervisorring/exit_status.h"

namespace supervisorring {

namespace {

const Term kViewsTopic = atom("views");
const Term kKeptView = atom("view");
const Term kCopyingTopic = atom("filling");
const Term kViewTick = atom("$view_tick");

std::optional<View> kept_view(const Host& host) {
  const Term* const kept = host.kept(kKeptView);
  try {
    return kept ? std::optional(read_view(*kept)) : std::nullopt;
  } catch (const BadTerm&) { return std::nullopt; }
}

}  // namespace

void ViewDriver::started(ProcessContext& context) {
  electorate_.started(context);
  const auto random = [&] { return static_cast<std::int64_t>(context.random() >> 6) | 1; };
  incarnation_ = integer(random());
  std::optional<ViewRecord> replaced;
  // A voter that has lost its checkpoints must not vouch for them.
  const store::CopyState copy_state = stores_->copy_state();
  began_without_data_ = stores_->lacks_checkpoints();
  // Members that have set their data aside must not found a cluster with each other.
  const bool awaits_successor = record_.origin == Origin::learner && record_.lineage.has_parent();
  if (began_without_data_ && !awaits_successor &&
      (record_.voters.exist() || record_.cluster != ClusterId::none)) {
    // A file that was set aside may be put back, and no copy that lacks its writes replaces it.
    if (stores_->records.set_aside().writes.epoch == Epoch::none) replaced = record_;
    record_.voters = {};
    record_.origin = copy_state == store::CopyState::empty ? Origin::fresh : Origin::learner;
    if (copy_state == store::CopyState::empty) record_.cluster = ClusterId::none;
  }
  // Nor may it vouch for a lost list. Its file keeps the voters, in case a copy is put back.
  if (stores_->has_lost_specs() && record_.voters.exist()) {
    record_.voters = {};
    record_.origin = Origin::learner;
  }
  if (record_.reserved != ViewNumber::none) stores_->note_earlier_view();
  core_ = std::make_unique<Views>(context.node_name(), uses_voters(),
                                  views::Birth{ReplicaId{random()}, directory_, has_disk_}, record_,
                                  kept_view(*settings_.host));
  claims_.start(*core_);
  if (!replaced) return;
  file_.write(context, core_->record());
  if (has_disk_) core_->stored(*replaced);
}

void ViewDriver::disown_old_disk(ProcessContext& context) {
  const std::string witness = std::exchange(witness_of_old_disk_, "");
  if (witness.empty() || view() || !voters().exist() || core_->record().replica != record_.replica)
    return;
  context.log(LogLevel::warning, "the data directory has gone back in time, as " + witness +
                                     " shows: it counts as lost until this node has caught up");
  began_without_data_ = true;
  core_->disown_replica();
}

void ViewDriver::file_written(ProcessContext& context, const std::optional<Bytes>& content) {
  peer_box_.put(context, [this, content](ProcessContext& own) {
    file_.written(own, content);
    // The content may be that of the file `lineage`.
    if (content)
      if (auto record = read_view_file(*content)) core_->stored(std::move(*record));
    perform(own);
  });
}

bool ViewDriver::is_active_for(const Term& supervisor) const {
  if (!view() || core_->phase() == Views::Phase::excluded || is_yielding()) return false;
  return is_active() || (inactive_ && !inactive_->contains(supervisor));
}

Term ViewDriver::incarnation_of(const Term& node) const {
  if (node == ring_.self()) return incarnation_;
  const auto known = incarnations_.find(node);
  return known != incarnations_.end() ? known->second : Term();
}

bool ViewDriver::leaves_for_good() const {
  return settings_.nano_ring && settings_.nano_ring->forgets();
}

bool ViewDriver::is_needed_as_voter() const {
  if (!view() || !voters().exist() || !ring_.leaving() || !core_->refusal().empty()) return false;
  if (view()->members.size() == 1 || !has_quorum() || ring_.minority()) return false;
  const bool votes = voters().includes(ring_.self());
  if (leaves_for_good()) return votes || voters().changing();
  // Whether it keeps its vote is settled by a view that knows of its stop.
  if (!votes) return core_->phase() == Views::Phase::installed;
  NodeSet may_vote = view()->nodes();
  may_vote.insert(voters().current.begin(), voters().current.end());
  const bool may_shrink = may_vote.size() > voters().least() || voters().cluster_size == 0;
  return voters().changing() || (may_shrink && !core_->is_stable());
}

// ---- what this member knows ------------------------------------------------------------------

// A supervisor that has shut itself down keeps its weight: its children are not to run elsewhere.
std::optional<RingWeight> ViewDriver::weight_of(SupervisorState& sup) const {
  const bool runs = sup.runs() || sup.phase == SupervisorPhase::restarting;
  if (!runs && sup.local_end != SupEndCause::auto_shutdown) return std::nullopt;
  const auto eligible = resolver_->eligible_ring(sup);
  if (runs && !sup.owners.placed() && !sup.holds_children()) return std::nullopt;
  const auto count = ring_.settled() ? std::ranges::count(eligible->members(), ring_.self()) : 0;
  return RingWeight{sup.name, static_cast<unsigned>(count), runs};
}

// The others may have installed a view with this member, and wait for it. The promise of a port
// program binds the one that replaces it.
bool ViewDriver::has_promised() const {
  return view() || core_->promised() > record_.reserved ||
         settings_.host->kept(kKeptView) != nullptr;
}

// It has promised no view, and holds no child.
bool ViewDriver::is_new() const {
  return !has_promised() && !has_older_members() && !holds_children();
}

bool ViewDriver::holds_children() const {
  return std::ranges::any_of(supervisors_,
                             [](const auto& each) { return each.second->holds_children(); });
}

// No other member counts on this one to stay in its view.
bool ViewDriver::is_outside() const {
  if (has_older_members()) return false;
  if (view()) return view()->members.size() == 1 || core_->phase() == Views::Phase::excluded;
  return began_without_data_ || !settings_.host->kept(kKeptView);
}

// A member joins a view only with the data, since it may become a voter there.
bool ViewDriver::awaits_maps() const {
  // A member that is far behind cannot serve its ids, so it leaves the view until it has the data.
  if (voters().exist() && stores_->records.is_far_behind()) return true;
  return stores_->awaits_data({.is_new = is_new(), .is_outside = is_outside()});
}

bool ViewDriver::is_catching_up() const {
  if (!stores_->is_embedded() || !core_ || is_undecided()) return false;
  const Stores::Transfer transfer = stores_->transfer();
  if (transfer == Stores::Transfer::specs) return true;
  if (transfer == Stores::Transfer::checkpoints) return awaited_maps_ || !is_active();
  return !view() && is_outside() && (awaits_maps() || !stores_->knows_all_replicas());
}

Term ViewDriver::proxy(const SupervisorState& sup) const {
  if (!stays_out(ring_.self()) || is_active() || sup.holds_children()) return {};
  for (const Term& node : ring_.up()) {
    const PeerInfo* const peer = peers_.find(node);
    if (peer && peer->hello && peer->hello->runs(sup.name) && !peer->leaving && knows_views(node) &&
        !stays_out(node))
      return node;
  }
  return {};
}

// The others wait for its promise while that takes a moment, and otherwise go on without it.
void ViewDriver::announce_copying(ProcessContext& context) {
  const Term& self = ring_.self();
  const bool copying =
      awaited_maps_ && (stores_->is_slow_to_load() || disks_.is_down || is_copying(self));
  if (copying == is_copying(self)) return;
  if (copying) copying_.insert(self);
  else copying_.erase(self);
  context.log(LogLevel::notice,
              copying ? "this node is fetching the children and checkpoints of the ring"
                      : "has fetched the children and checkpoints of the ring");
  for (const auto& [node, incarnation] : incarnations_) tell_copying(context, node);
}

void ViewDriver::tell_copying(ProcessContext& context, const Term& node) const {
  send_to_peer(context, node, tuple(kCopyingTopic, Term::boolean(is_copying(ring_.self()))));
}

// Tells whether this member still needs views when the ring no longer counts it as up.
bool ViewDriver::has_to_hand_off() const {
  const auto has_children = [](const auto& each) {
    return each.second->local && each.second->local->active() > 0;
  };
  return has_promised() && (ring_.leaving() || std::ranges::any_of(supervisors_, has_children));
}

// Only next_view() knows the latest voters, so a member takes part whatever its own record says.
bool ViewDriver::takes_part() const {
  if (awaited_maps_ || is_yielding() || is_undecided()) return false;
  if (!uses_voters() && (ring_.minority() || majority() == Majority::absent)) return false;
  return ring_.is_up(ring_.self()) ? ring_.settled() || ring_.minority() : has_to_hand_off();
}

views::Surroundings ViewDriver::surroundings(const ProcessContext& context) {
  const RingView& ring = ring_;
  views::Surroundings around;
  around.up.insert(ring.up().begin(), ring.up().end());
  for (const Term& node : copying_) around.up.erase(node);
  std::erase_if(around.up, [this](const Term& node) { return is_apart(node); });
  around.hidden.insert(ring.hidden().begin(), ring.hidden().end());
  around.lease_holders = lease_holders_;
  around.nodes = founders_.empty() ? NodeSet(ring.nodes().begin(), ring.nodes().end()) : founders_;
  for (const auto& [node, incarnation] : incarnations_)
    if (!is_apart(node)) around.reachable.insert(node);
  around.weights.reserve(supervisors_.by_name.size());
  for (const auto& [name, sup] : supervisors_)
    if (const auto weight = weight_of(*sup)) around.weights.push_back(*weight);
  around.stands_down = ring.minority();
  around.takes_part = takes_part();
  // The others would wait for the promise of a member that answers their probes.
  around.departing = !ring.is_up(ring.self()) && !is_copying(ring.self()) && has_to_hand_off();
  around.older_members = has_older_members();
  around.retires = leaves_for_good();
  around.highest_epoch = stores_->highest_epoch();
  around.cluster_size = settings_.cluster_size();
  around.new_ring = new_ring(context);
  around.removed = removed_members();
  around.disks = disks_;
  around.disks.are_synced = stores_->records.syncs();
  around.keeps_states = stores_->records.has_disk();
  around.stops = ring.leaving();
  around.awaits_bootstrap = !settings_.founds_itself();
  around.keeps_apart = settings_.options.bootstrap == "manual";
  around.resumes = !founders_.empty() || (core_->record().cluster == ClusterId::none &&
                                          stores_->records.replica().header().records > 0);
  for (const Term& voter : voters().current)
    if (peers_.has_left(voter)) around.left.insert(voter);
  if (uses_voters()) around.electorate = electorate_.electorate();
  return around;
}

bool ViewDriver::knows_other_store() const {
  return std::ranges::any_of(peers_.connected, [this](const auto& each) {
    return each.second.hello && !stores_->other_store(each.first).empty();
  });
}

void ViewDriver::check_stores(ProcessContext& context) {
  NodeSet apart;
  for (const Term& node : ring_.up()) {
    const std::string why = stores_->other_store(node);
    if (why.empty()) continue;
    apart.insert(node);
    if (peers_.connected.at(node).hello) legacy_.on_hello(node);
    if (!apart_.contains(node)) context.log(LogLevel::error, why + ": they share no children");
  }
  apart_ = std::move(apart);
}

void ViewDriver::refresh(ProcessContext& context) {
  disown_old_disk(context);
  check_stores(context);
  const LegacyDetector::Facts facts{incarnations_, apart_, voters().current, view(),
                                    !stores_->is_embedded()};
  const bool switches = legacy_.refresh(facts, context.time().now);
  if (switches && has_older_members()) {
    context.log(LogLevel::notice, "ownership is not recorded while legacy nodes are up: " +
                                      names({legacy_.up().begin(), legacy_.up().end()}));
    forget_kept_view();
  } else if (switches) {
    context.log(LogLevel::notice, "no legacy node is up, so ownership is recorded from here on");
  }
  claims_.set_empty(is_empty());
  claims_.refresh(context, [this] { return removed_members(); });
  stop_if_superseded(context);
  if (switches && uses_voters())
    for (const Term& node : claims_.nodes()) stores_->refresh_peer(context, node);
  refresh_departures(context.time().now);
  if (voters().exist() || has_older_members()) founders_.clear();
  // A member that has just joined a cluster meets its replicas before it promises anything.
  if (!claims_.is_announced()) perform_effects(context);
  awaited_maps_ = awaits_maps();
  announce_copying(context);
  core_->observe(surroundings(context));
  if (switches) tell_everybody(context);
  perform(context);
}

// ---- inputs ----------------------------------------------------------------------------------

void ViewDriver::renew(ProcessContext& context) {
  peer_box_.put(context, [this](ProcessContext& own) {
    core_->observe(surroundings(own));
    core_->renew();
    perform(own);
  });
}

void ViewDriver::renew(ProcessContext& context, const Term& supervisor) {
  if (core_) core_->renew(supervisor);
  peer_box_.notify(context, MemberEvent::manager_started);
}

void ViewDriver::say_goodbye(ProcessContext& context) {
  if (!core_) return;
  core_->say_goodbye();
  perform(context);
}

std::optional<Term::Pair> ViewDriver::entry() const {
  return Term::Pair{kViewsTopic, incarnation_};
}

Result<bool> ViewDriver::on_hello(ProcessContext& context, const Term& node, const Term& entries) {
  const Term* const incarnation = entries.find("views");
  if (!incarnation) {
    incarnations_.erase(node);
    return true;
  }
  legacy_.on_hello(node);
  const auto [known, first] = incarnations_.try_emplace(node, *incarnation);
  if (!first && std::exchange(known->second, *incarnation) == *incarnation) return true;
  for (const auto& [name, sup] : supervisors_)
    sup->manager_box.put(context, [sup = sup, node](ProcessContext& own) {
      sup->manager->peer_reconnected(node, own.time().now);
    });
  copying_.erase(node);
  if (is_copying(ring_.self())) tell_copying(context, node);
  claims_.repeat_to(context, node);
  core_->reconnected(node);
  perform(context);
  return true;
}

std::optional<Result<bool>> ViewDriver::handle(ProcessContext& context, const Term& node,
                                               const Term& body) {
  if (body.is_tuple(2) && body[0] == kCopyingTopic) {
    if (body[1].is_atom("true") && knows_views(node)) copying_.insert(node);
    else copying_.erase(node);
    resolver_->refresh(context);
    refresh(context);
    return Result<bool>(true);
  }
  if (body.is_tagged("cluster", 2)) {
    if (!knows_views(node)) return Result<bool>(true);
    Result<bool> noted = claims_.on_claim(node, body[1]);
    refresh(context);
    stores_->refresh_peer(context, node);
    stores_->clusters_changed(context);
    resolver_->refresh(context);
    return noted;
  }
  if (!body.is_tuple(2) || body[0] != kViewsTopic) return std::nullopt;
  if (!knows_views(node) || kinship_of(node) == Kinship::foreign) return Result<bool>(true);
  // A promise has to be above every epoch that has been seen.
  if (body[1].is_tagged("prepare", 4)) core_->observe(surroundings(context));
  // Without fencing, the children have run twice, and only a handoff merges them.
  if (body[1].is_tagged("excluded", 2) && !voters().exist())
    draining_->end_cordon(context, to_text(node, 100) + " has run children without this member");
  Result<bool> taken = core_->received(node, body[1]);
  perform(context);
  return taken;
}

bool ViewDriver::handle_tick(ProcessContext& context, const Term& message) {
  if (message != kViewTick) return false;
  tick_is_due_ = false;
  core_->tick();
  perform(context);
  return true;
}

void ViewDriver::check_replicas(ProcessContext& context) {
  if (awaited_maps_ != awaits_maps()) return refresh(context);
  if (awaited_maps_) announce_copying(context);
  if (unsynced_) return check_synced(context);
  if (core_->phase() != Views::Phase::catching_up || !stores_->has_caught_up()) return;
  if (voters().exist()) unsynced_ = stores_->begin_sync();
  if (!core_->has_been_active())
    changes_at_activation_ = stores_->records.replica().clock().changes();
  core_->caught_up();
  stores_->ring_changed(context);
  supervisors_.notify_managers(context, MemberEvent::view_activated,
                               std::exchange(inactive_, SupervisorSet()));
  perform(context);
}

void ViewDriver::check_synced(ProcessContext& context) {
  if (!is_active() || !stores_->has_synced(*unsynced_)) return;
  unsynced_.reset();
  core_->synced();
  perform(context);
}

// ---- effects ---------------------------------------------------------------------------------

void ViewDriver::perform_effects(ProcessContext& context) {
  // After a crash, the checkpoints must not pass for those of the earlier replica or cluster.
  stores_->pause_disk(context, uses_voters() && !core_->is_identity_stored());
  // No member may install the first view of a cluster under the id of its parent.
  const bool has_new_id = claims_.has_new_parent() && claims_.announce(context);
  for (const views::Effect& effect : core_->take_effects()) {
    if (const auto* send = std::get_if<views::Send>(&effect))
      send_to_peer(context, send->node, tuple(kViewsTopic, send->message));
    else if (const auto* persist = std::get_if<views::Persist>(&effect))
      file_.write(context, persist->record);
    else if (const auto* news = std::get_if<views::Installed>(&effect)) installed(context, *news);
    else if (const auto* gone = std::get_if<views::Remove>(&effect)) remove(context, gone->node);
    else context.log(LogLevel::warning, std::get<views::Warn>(effect).text);
  }

  // The others hear of this member's cluster before they get any data of it.
  if (!claims_.announce(context) && !has_new_id) return;
  for (const Term& node : claims_.nodes()) stores_->refresh_peer(context, node);
  stores_->clusters_changed(context);
}

void ViewDriver::perform(ProcessContext& context) {
  perform_effects(context);
  announce_majority(context);
  if (core_->needs_tick() && !std::exchange(tick_is_due_, true))
    context.send_after(views::kTick, kPeerName, kViewTick);
  check_replicas(context);
}

void ViewDriver::installed(ProcessContext& context, const views::Installed& news) {
  unsynced_.reset();
  widen(inactive_, news.scope);
  if (!view()) return;
  settings_.host->keep(kKeptView, to_term(view_within(*view(), {})));
  settings_.host->view_is(to_term(view()->nodes()));
  if (news.fenced) fence(context);
  stores_->view_installed(context);
  if (!news.scope) return tell_everybody(context);
  resolver_->refresh(context, *news.scope);
  supervisors_.notify_managers(context, MemberEvent::view_changed, news.scope);
}

void ViewDriver::fence(ProcessContext& context) {
  ++times_fenced_;
  stores_->fence(context);
}

void ViewDriver::forget_kept_view() { settings_.host->unkeep(kKeptView); }

void ViewDriver::tell_everybody(ProcessContext& context) {
  resolver_->refresh(context);
  supervisors_.notify_managers(context, MemberEvent::view_changed);
  if (has_older_members()) stores_->ring_changed(context);
}

// ---- majorities, voters and departed members -------------------------------------------------

NodeSet ViewDriver::present() const {
  NodeSet nodes = uses_voters() ? core_->candidates() : NodeSet{ring_.self()};
  for (const Term& node : ring_.up())
    if (!is_apart(node)) nodes.insert(node);
  return nodes;
}

Voters ViewDriver::voters_beside_database() const {
  return electorate_.electorate().voters_among(departures_.electorate(), view());
}

// A database fences by itself. So there a side only has to give way to a larger one.
Majority ViewDriver::majority() const {
  if (settings_.partitions != PartitionPolicy::quorum) return Majority::by_gossip;
  if (has_older_members()) return majority_beside_older_members();
  if (is_yielding()) return Majority::absent;
  const NodeSet up = present();
  if (voters().exist()) return voters().has_quorum(up) ? Majority::present : Majority::absent;
  if (is_undecided() || (uses_voters() && claims_.oldest_that_serves())) return Majority::present;
  // Gossip would also count the names of former members.
  if (!founders_.empty())
    return Voters{.current = founders_}.has_quorum(up) ? Majority::present : Majority::absent;
  if (uses_voters()) return Majority::by_gossip;
  const Electorate& electorate = electorate_.electorate();
  const Voters recent = voters_beside_database();
  if (recent.has_quorum(up) && 2 * up.size() > recent.least()) return Majority::present;
  const Voters all = electorate.voters_among({ring_.nodes().begin(), ring_.nodes().end()}, view());
  return all.has_quorum(up) ? Majority::present : Majority::absent;
}

// Nothing fences here, so only a C node that has said so loses its vote.
Majority ViewDriver::majority_beside_older_members() const {
  using enum Electorate::Kind;
  Electorate electorate = electorate_.electorate();
  const NodeSet nodes(ring_.nodes().begin(), ring_.nodes().end());
  for (const Term& node : nodes)
    if (!electorate.knows(node)) electorate.set(node, {beam});
  const Voters voters = electorate.voters_among(nodes);
  if (voters.current == nodes && voters.tie_breaker.is_nil()) return Majority::by_gossip;
  return voters.has_quorum({ring_.up().begin(), ring_.up().end()}) ? Majority::present
                                                                   : Majority::absent;
}

std::size_t ViewDriver::cluster_size() const {
  return std::max(settings_.cluster_size(), voters().cluster_size);
}

void ViewDriver::refresh_departures(Instant now) {
  NodeSet up(ring_.up().begin(), ring_.up().end()), left;
  up.insert(ring_.self());
  up.insert(ring_.hidden().begin(), ring_.hidden().end());
  if (ring_.up() != ring_.nodes())
    for (const Term& node : ring_.nodes())
      if (peers_.has_left(node)) left.insert(node);
  departures_.observe({ring_.nodes().begin(), ring_.nodes().end()}, up, left, now);
}

void ViewDriver::announce_majority(ProcessContext& context) {
  if (settings_.partitions != PartitionPolicy::quorum || settings_.nano_ring == nullptr ||
      !(ring_.is_up(ring_.self()) || ring_.leaving()))
    return;
  if (const Majority now = majority(); std::exchange(told_majority_, now) != now)
    settings_.nano_ring->input(context, [now](Membership& core, Time) { core.majority_is(now); });
}

NodeSet ViewDriver::removed_members() const {
  NodeSet removed;
  const Membership* const gossip =
      settings_.nano_ring != nullptr ? settings_.nano_ring->membership() : nullptr;
  if (gossip != nullptr && uses_voters())
    for (const auto& [node, stamps] : gossip->node_set().entries())
      if (!stamps.is_member()) removed.insert(node);
  return removed;
}

bool ViewDriver::awaits_vote() const {
  return view() != nullptr && voters().exist() && !core_->is_admitted();
}

void ViewDriver::tick(ProcessContext& context) {
  file_.retry(context);
  legacy_.prune(incarnations_);
  claims_.set_empty(is_empty());
  // The last member of one cluster may disconnect when it is down already.
  if (is_undecided()) refresh(context);
  if (!claims_.is_announced()) perform(context);
  if (settings_.nano_ring == nullptr || !ring_.settled() || !is_active() || !foreign().empty())
    return;
  departures_.confirm_majority(context.time().now);
  if (ring_.up() == ring_.nodes()) return;
  // A C node beside a database may not have been told the cluster's size.
  const std::size_t size = cluster_size() > 0 ? cluster_size() : voters().current.size();
  if (size == 0 && core_->leader() != ring_.self()) return;
  NodeSet kept = view()->nodes();
  for (const Term& node : ring_.nodes())
    if (voters().includes(node) || knows_views(node)) kept.insert(node);
  const NodeSet gone = departures_.gone(kept, size, context.time().now);
  if (gone.empty() || !resolver_->all_are_ours()) return;
  const Term message = tuple(atom("departed"), to_term(gone));
  for (const Term& node : claims_.nodes())
    if (ring_.is_up(node)) send_to_peer(context, node, message);
  settings_.nano_ring->forget_departed(context, {gone.begin(), gone.end()});
}

std::optional<Error> ViewDriver::remove_by_force(ProcessContext& context, const Term& node) {
  // A member that is up may run on another disk than the one that has its vote.
  if (ring_.is_up(node) && (!uses_voters() || core_->refusal().empty()))
    return Error{to_text(node) + " is up: ringnode leave --forget --name " +
                 std::string(node.atom_name()) + " takes it out, and its children move"};
  const bool has_votes = uses_voters() && !has_older_members();
  if (has_votes && !takes_part())
    return Error{"this node has not joined the ring with all of its data: ask a member that has"};
  if (const Term other = serving_behind_broken_link(); !other.is_nil())
    return Error{to_text(other) +
                 " still serves with a quorum: repair the link, or ask that member"};

  // A minority may only be cut off, and must not bring the removal to those that have served.
  if (!has_votes || !voters().exist() || claim().stage == ClusterClaim::Stage::serves)
    remove(context, node);
  if (!has_votes) return std::nullopt;
  peer_box_.put(context, [this, node](ProcessContext& own) {
    core_->remove_voter(node);
    perform(own);
  });
  return std::nullopt;
}

// The claim of a member that has gone silent lasts as long as its connection, and proves nothing.
Term ViewDriver::serving_behind_broken_link() const {
  for (const Term& node : ring_.hidden())
    if (ring_.minority() && claims_.is_serving_sibling(node)) return node;
  return {};
}

void ViewDriver::remove(ProcessContext& context, const Term& node) {
  if (ring_.is_up(node)) return;
  settings_.nano_ring->input(context,
                             [node](Membership& core, Time now) { core.remove_member(node, now); });
}

void ViewDriver::bootstrap(ProcessContext& context) {
  settings_.nano_ring->found(context);
  peer_box_.put(context, [this](ProcessContext& own) {
    core_->bootstrap();
    perform(own);
  });
}

void ViewDriver::keep_apart(ProcessContext& context) {
  peer_box_.put(context, [this](ProcessContext& own) {
    core_->keep_apart();
    perform(own);
  });
}

// ---- the policy ------------------------------------------------------------------------------

// The members of a view change their policy one after the other.
bool ViewDriver::has_other_policy(const Term& node) const {
  const PeerInfo* const peer = peers_.find(node);
  return peer != nullptr && peer->hello && peer->policy() != settings_.partitions &&
         !settings_.has_database && !has_older_members() &&
         (view() == nullptr || view()->find(node) == nullptr);
}

Kinship ViewDriver::kinship_of(const Term& node) const {
  return has_other_policy(node) ? Kinship::foreign : claims_.kinship_of(node);
}

void ViewDriver::policy_changed(ProcessContext& context, PolicyChange change) {
  electorate_.started(context);
  core_->set_quorum(uses_voters());
  founders_ = std::move(change.founders);
  if (change.has_own_states && uses_voters()) core_->count_as_cluster(new_ring(context));
  // Gossip has to know that before it hears of the policy, or it may stop the children.
  announce_majority(context);
}

LegacyMembers ViewDriver::legacy_members() const {
  if (legacy_.any()) return LegacyMembers::up;
  return legacy_.is_any_member() ? LegacyMembers::down : LegacyMembers::none;
}

std::int64_t ViewDriver::new_ring(const ProcessContext& context) const {
  return new_ring_at(context.time().wall, static_cast<std::uint64_t>(incarnation_.to_int64()));
}

// ---- other clusters --------------------------------------------------------------------------

Sharing ViewDriver::sharing_with(const Term& node) {
  if (claims_.refuses_gossip(node)) return Sharing::never;
  const PeerInfo* const peer = peers_.find(node);
  const bool is_known = node == ring_.self() || (peer != nullptr && (peer->hello || peer->legacy));
  return is_known || claim().cluster == ClusterId::none ? Sharing::yes : Sharing::not_yet;
}

bool ViewDriver::is_empty() const {
  const store::Header& header = stores_->records.replica().header();
  return header.clock.empty() && header.records == 0 && stores_->lists.size() == 0;
}

void ViewDriver::stop_if_superseded(ProcessContext& context) {
  if (!is_superseded() || is_yielding()) return;
  claims_.set_yielding(true);
  fence(context);
  if (is_empty()) return;
  context.log(LogLevel::warning,
              "the cluster has been recovered without this member: it stops its children, sets its "
              "data aside and joins as an empty one");
}

void ViewDriver::restart_empty(ProcessContext& context) {
  forget_kept_view();
  const bool is_beam = settings_.host->kind() == MemberKind::beam;
  context.halt(is_beam ? kRestartsEmpty : to_int(ExitStatus::data_dir),
               "the cluster has been recovered without this member: the next start sets its data "
               "aside");
}

void ViewDriver::set_yielding(ProcessContext& context, bool yields) {
  claims_.set_yielding(yields);
  // A member whose children have stopped must not be taken for one that continues.
  if (yields) fence(context);
  else context.send(kPeerName, atom("$announce"));
  refresh(context);
}

void ViewDriver::become_learner_of(ProcessContext& context, ClusterId cluster) {
  core_->become_learner_of(cluster);
  began_without_data_ = true;
  forget_kept_view();
  refresh(context);
  tell_everybody(context);
}

}  // namespace supervisorring
