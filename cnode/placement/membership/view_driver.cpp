#include "placement/membership/view_driver.h"

#include <algorithm>

#include "cluster/member/nano_ring.h"
#include "cluster/member/requests.h"
#include "placement/owners/draining.h"
#include "placement/owners/owner_resolver.h"
#include "placement/owners/supervisors.h"
#include "storage/stores.h"

namespace supervisorring {

namespace {

const Term kViewsTopic = atom("views");
const Term kViewTick = atom("$view_tick");

std::optional<View> kept_view(const Host& host) {
  const Term* const kept = host.kept(kept_view_key());
  try {
    return kept ? std::optional(read_view(*kept)) : std::nullopt;
  } catch (const BadTerm&) { return std::nullopt; }
}

ClusterIdentity::Findings::States states_found_in(const Stores& stores) {
  using enum ClusterIdentity::Findings::States;
  if (!stores.lacks_checkpoints()) return whole;
  return stores.copy_state() == store::CopyState::empty ? missing : partial;
}

// A supervisor that has shut itself down keeps its weight: its children are not to run elsewhere.
std::optional<RingWeight> weight_in_view(SupervisorState& sup, const RingView& ring,
                                         OwnerResolver& resolver) {
  const bool runs = sup.runs() || sup.phase == SupervisorPhase::restarting;
  if (!runs && sup.local_end != SupEndCause::auto_shutdown) return std::nullopt;
  const auto eligible = resolver.eligible_ring(sup);
  if (runs && !sup.owners.placed() && !sup.holds_children()) return std::nullopt;

  const auto count = ring.settled() ? std::ranges::count(eligible->members(), ring.self()) : 0;
  return RingWeight{sup.name, static_cast<unsigned>(count), runs};
}

// The peer process calls refresh() after any work from its box.
void ask_for_refresh(ProcessContext& context, PostBox& peer_box) {
  peer_box.put(context, [](ProcessContext&) {});
}

}  // namespace

void ViewDriver::connect(Stores& stores, Draining& draining, OwnerResolver& resolver) {
  stores_ = &stores;
  draining_ = &draining;
  resolver_ = &resolver;
  view_peers_.connect(stores);
  data_.connect(stores);
}

void ViewDriver::started(ProcessContext& context) {
  electorate_.started(context);
  const auto random = [&] { return static_cast<std::int64_t>(context.random() >> 6) | 1; };
  view_peers_.started(random());

  disk_.file.start(identity_.record().lineage, identity_.facts().environment.has_disk);
  if (identity_.record().reserved != ViewNumber::none) stores_->note_earlier_view();
  identity_.start({.fresh_replica = ReplicaId{random()},
                   .states = states_found_in(*stores_),
                   .has_states_set_aside = stores_->records.set_aside().writes.epoch != Epoch::none,
                   .has_lost_specs = stores_->has_lost_specs()});

  core_.start(kept_view(*settings_.host));
  data_.started();
  follow_identity(context);
  claims_.announce(context);
}

bool ViewDriver::is_active_for(const Term& supervisor) const {
  if (!view() || core_.phase() == Views::Phase::excluded || identity_.gives_way()) return false;
  return is_active() || (inactive_ && !inactive_->contains(supervisor));
}

// ---- what this member knows ------------------------------------------------------------------

// Tells whether this member still needs views when the ring no longer counts it as up.
bool ViewDriver::has_to_hand_off() const {
  const auto has_children = [](const auto& each) {
    return each.second->local && each.second->local->active() > 0;
  };
  return data_.has_promised() &&
         (ring_.leaving() || std::ranges::any_of(supervisors_, has_children));
}

// Only next_view() knows the latest voters, so a member takes part whatever its own record says.
bool ViewDriver::takes_part() const {
  if (data_.waits() || identity_.gives_way() ||
      identity_.state() == ClusterIdentity::State::undecided)
    return false;
  if (!identity_.uses_voters() && (ring_.minority() || majorities_.majority() == Majority::absent))
    return false;
  return ring_.is_up(ring_.self()) ? ring_.settled() || ring_.minority() : has_to_hand_off();
}

views::Surroundings ViewDriver::surroundings(const ProcessContext& context) const {
  const Term& self = ring_.self();
  views::Surroundings around{
      .takes_part = takes_part(),
      .older_members = has_older_members(),
      // The others would wait for the promise of a member that answers their probes.
      .departing = !ring_.is_up(self) && !view_peers_.is_copying(self) && has_to_hand_off(),
      .retires = majorities_.leaves_for_good(),
      .nodes = identity_.founders(),
      .highest_epoch = stores_->highest_epoch(),
      .cluster_size = settings_.cluster_size(identity_.policy()),
      .new_ring = view_peers_.new_ring(context.time().wall),
      .removed = removed_members(settings_, identity_),
      .stop = majorities_.stopping(),
      .stands_down = ring_.minority(),
      .overdue = majorities_.overdue_marks(),
      .disks = disk_.watched,
      .keeps_states = stores_->records.has_disk(),
      .hidden = NodeSet(ring_.hidden().begin(), ring_.hidden().end()),
      .lease_holders = lease_holders_};
  around.disks.are_synced = stores_->records.syncs();
  if (identity_.uses_voters()) around.electorate = electorate_.electorate();

  if (around.nodes.empty()) around.nodes.insert(ring_.nodes().begin(), ring_.nodes().end());
  for (const Term& node : ring_.up())
    if (!view_peers_.stays_out(node)) around.up.insert(around.up.end(), node);
  for (const Term& node : view_peers_.nodes())
    if (!view_peers_.is_apart(node)) around.reachable.insert(node);
  for (const Term& voter : identity_.voters().current)
    if (peers_.stops_gracefully(voter)) around.left.insert(voter);

  around.weights.reserve(supervisors_.by_name.size());
  for (const auto& [name, sup] : supervisors_)
    if (const auto weight = weight_in_view(*sup, ring_, *resolver_))
      around.weights.push_back(*weight);
  return around;
}

void ViewDriver::observe_situation() {
  const store::Header& header = stores_->records.replica().header();
  const auto has_servers = [](const auto& each) {
    return each.second->flags.on_demand.has_value();
  };
  identity_.observe(ClusterIdentity::Situation{
      .has_states = stores_->is_embedded() && header.records > 0,
      .is_empty = header.clock.empty() && header.records == 0 && stores_->lists.size() == 0,
      .has_servers = std::ranges::any_of(supervisors_, has_servers),
      .lacks_tables = stores_->database && stores_->database->session.identity().empty(),
      .is_beside_legacy = has_older_members(),
      .is_restoring = is_restoring_()});
}

void ViewDriver::refresh(ProcessContext& context) {
  const bool has_switched = view_peers_.refresh(context);
  if (has_switched && has_older_members()) {
    // Without a view, an open write could commit on fewer members than a quorum.
    if (identity_.voters().exist()) stores_->checkpoints.fence(context);
    else settings_.host->unkeep(kept_view_key());
  }

  observe_situation();
  claims_.refresh(context);
  follow_identity(context);
  if (has_switched && identity_.uses_voters())
    for (const Term& node : claims_.nodes()) stores_->refresh_peer(context, node);
  majorities_.observe_departures(context.time().now);
  majorities_.age_marks(context.time().now);

  // A member that has just joined a cluster meets its replicas before it promises anything.
  if (!claims_.is_announced()) perform_effects(context);
  data_.refresh(context, DataWait::DiskIsDown{disk_.watched.is_down});
  core_.observe(surroundings(context));
  if (has_switched) tell_everybody(context);
  perform(context);
}

// ---- from any process ------------------------------------------------------------------------

void ViewDriver::renew(ProcessContext& context) {
  peer_box_.put(context, [this](ProcessContext& own) {
    follow_identity(own);
    core_.observe(surroundings(own));
    core_.renew();
    perform(own);
  });
}

void ViewDriver::renew(ProcessContext& context, const Term& supervisor) {
  core_.renew(supervisor);
  peer_box_.notify(context, MemberEvent::manager_started);
}

void ViewDriver::want_to_save(ProcessContext& context) {
  if (!identity_.facts().wants_to_save) ask_for_refresh(context, peer_box_);
  identity_.want_to_save();
}

Result<bool> ViewDriver::bootstrap(ProcessContext& context) {
  observe_situation();
  ask_for_refresh(context, peer_box_);
  return identity_.order_founding(ClusterIdentity::KnowsVoter{claims_.knows_voter()});
}

std::optional<Error> ViewDriver::remove_by_force(ProcessContext& context, const Term& node) {
  // A member that is up may run on another disk than the one that has its vote.
  if (ring_.is_up(node) && (!identity_.uses_voters() || core_.refusal().empty()))
    return Error{to_text(node) + " is up: ringnode leave --forget --name " +
                 std::string(node.atom_name()) + " takes it out, and its children move"};
  const bool has_votes = identity_.uses_voters() && !has_older_members();
  if (has_votes && !takes_part())
    return Error{"this node has not joined the ring with all of its data: ask a member that has"};
  if (const Term other = majorities_.serving_behind_broken_link(); !other.is_nil())
    return Error{to_text(other) +
                 " still serves with a quorum: repair the link, or ask that member"};

  // A minority may only be cut off, and must not bring the removal to those that have served.
  if (!has_votes || !identity_.voters().exist() ||
      claims_.own().stage == ClusterClaim::Stage::serves)
    majorities_.remove(context, node);
  if (!has_votes) return std::nullopt;

  peer_box_.put(context, [this, node](ProcessContext& own) {
    core_.remove_voter(node);
    perform(own);
  });
  return std::nullopt;
}

void ViewDriver::say_goodbye(ProcessContext& context) {
  core_.say_goodbye();
  perform(context);
}

void ViewDriver::file_written(ProcessContext& context, const std::optional<Bytes>& content) {
  peer_box_.put(context, [this, content](ProcessContext& own) {
    disk_.file.written(own, content);
    // The content may be that of the file `lineage`.
    if (content)
      if (auto record = read_view_file(*content)) core_.stored(std::move(*record));
    perform(own);
  });
}

// ---- from the peer process -------------------------------------------------------------------

std::optional<Term::Pair> ViewDriver::entry() const {
  return Term::Pair{kViewsTopic, view_peers_.incarnation_of(ring_.self())};
}

Result<bool> ViewDriver::on_hello(ProcessContext& context, const Term& node, const Term& entries) {
  if (!view_peers_.on_hello(node, entries.find("views"))) return true;

  for (const auto& [name, sup] : supervisors_)
    sup->manager_box.put(context, [sup = sup, node](ProcessContext& own) {
      sup->manager->peer_reconnected(node, own.time().now);
    });
  data_.repeat_to(context, node);
  claims_.repeat_to(context, node);
  core_.reconnected(node);
  perform(context);
  return true;
}

std::optional<Result<bool>> ViewDriver::handle(ProcessContext& context, const Term& node,
                                               const Term& body) {
  if (data_.handle(node, body)) {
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
  if (body[1].is_tagged("prepare", 4)) core_.observe(surroundings(context));
  // Without fencing, the children have run twice, and only a handoff merges them.
  if (body[1].is_tagged("excluded", 2) && !identity_.voters().exist())
    draining_->end_cordon(context, to_text(node, 100) + " has run children without this member");

  Result<bool> taken = core_.received(node, body[1]);
  perform(context);
  return taken;
}

void ViewDriver::gone(ProcessContext& /*context*/, const Term& node) {
  view_peers_.forget(node);
  claims_.forget(node);
}

bool ViewDriver::handle_tick(ProcessContext& context, const Term& message) {
  if (message != kViewTick) return false;
  tick_is_due_ = false;
  core_.tick();
  perform(context);
  return true;
}

void ViewDriver::tick(ProcessContext& context) {
  disk_.file.retry(context);
  view_peers_.prune();
  observe_situation();
  // The last member of one cluster may disconnect when it is down already.
  if (majorities_.age_marks(context.time().now) ||
      identity_.state() == ClusterIdentity::State::undecided)
    refresh(context);
  if (!claims_.is_announced()) perform(context);
  if (is_active()) majorities_.forget_departed(context, *resolver_);
}

void ViewDriver::check_replicas(ProcessContext& context) {
  if (data_.is_outdated()) return refresh(context);
  if (data_.waits()) data_.refresh(context, DataWait::DiskIsDown{disk_.watched.is_down});

  if (disk_.unsynced) {
    if (!is_active() || !stores_->has_synced(*disk_.unsynced)) return;
    disk_.unsynced.reset();
    core_.synced();
    return perform(context);
  }

  if (core_.phase() != Views::Phase::catching_up || !stores_->has_caught_up()) return;
  if (identity_.voters().exist()) disk_.unsynced = stores_->begin_sync();
  if (!core_.progress().has_been_active)
    disk_.changes_at_activation = stores_->records.replica().clock().changes();
  // The data that has arrived may bar all calls.
  observe_situation();
  core_.caught_up();

  stores_->ring_changed(context);
  supervisors_.notify_managers(context, MemberEvent::view_activated,
                               std::exchange(inactive_, SupervisorSet()));
  perform(context);
}

// ---- effects ---------------------------------------------------------------------------------

void ViewDriver::follow_identity(ProcessContext& context) {
  using Identity = ClusterIdentity;
  for (const Identity::Effect& effect : identity_.take_effects()) {
    if (const auto* const persist = std::get_if<Identity::Persist>(&effect))
      disk_.file.write(context, persist->record);
    else if (const auto* const change = std::get_if<Identity::Change>(&effect))
      core_.identity_changed(*change);
    else if (const auto* const warn = std::get_if<Identity::Warn>(&effect))
      context.log(LogLevel::warning, warn->text);
    else if (std::holds_alternative<Identity::StepDown>(effect)) fence(context);
    else if (settings_.nano_ring != nullptr) settings_.nano_ring->found(context);
  }
  identity_.observe(core_.progress());
}

void ViewDriver::perform_effects(ProcessContext& context) {
  // After a crash, the checkpoints must not pass for those of the earlier replica or cluster.
  stores_->pause_disk(context, identity_.uses_voters() && !identity_.is_stored());
  follow_identity(context);

  // No member may install the first view of a cluster under the id of its parent.
  const bool has_new_id = claims_.has_new_parent() && claims_.announce(context);
  for (const views::Effect& effect : core_.take_effects()) {
    if (const auto* const send = std::get_if<views::Send>(&effect))
      send_to_peer(context, send->node, tuple(kViewsTopic, send->message));
    else if (const auto* const news = std::get_if<views::Installed>(&effect))
      installed(context, *news);
    else if (const auto* const removal = std::get_if<views::Remove>(&effect))
      majorities_.remove(context, removal->node);
    else context.log(LogLevel::warning, std::get<views::Warn>(effect).text);
  }

  // The others hear of this member's cluster before they get any data of it.
  if (!claims_.announce(context) && !has_new_id) return;
  for (const Term& node : claims_.nodes()) stores_->refresh_peer(context, node);
  stores_->clusters_changed(context);
}

void ViewDriver::perform(ProcessContext& context) {
  perform_effects(context);
  majorities_.announce(context);
  if (core_.needs_tick() && !std::exchange(tick_is_due_, true))
    context.send_after(views::kTick, kPeerName, kViewTick);
  check_replicas(context);
}

void ViewDriver::installed(ProcessContext& context, const views::Installed& news) {
  disk_.unsynced.reset();
  widen(inactive_, news.scope);
  if (!view()) return;

  settings_.host->keep(kept_view_key(), to_term(view_within(*view(), {})));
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

void ViewDriver::tell_everybody(ProcessContext& context) {
  resolver_->refresh(context);
  supervisors_.notify_managers(context, MemberEvent::view_changed);
  if (has_older_members()) stores_->ring_changed(context);
}

}  // namespace supervisorring
