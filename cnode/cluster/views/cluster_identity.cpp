#include "cluster/views/cluster_identity.h"

#include <algorithm>

#include "cluster/crdt/mutation.h"
#include "cluster/views/remedies.h"

namespace supervisorring {

namespace {

// The file is written once in so many views. A restart skips the rest of the block.
constexpr std::int64_t kReservedViews = 16;

// What a member makes of the lineage of another cluster.
struct Descent {
  Lineage lineage;  // With that of the other and its own id, the member is superseded.
  bool follows;     // It takes the other's id.
};

std::optional<Descent> follow_or_outlive(const ClusterIdentity& identity, const Lineage& other,
                                         const SignsOfLife& signs) {
  const ViewRecord& record = identity.record();
  const bool is_overruled = other.overrules(record.cluster);
  // An heir's replica id is also that of the directory from which it was copied.
  const auto heir = other.heirs.find(identity.facts().environment.self);
  const bool is_heir =
      record.is_heir_in(other) &&
      (is_overruled || (heir != other.heirs.end() && heir->second == record.replica));
  if (is_heir && (!is_overruled || identity.facts().progress.promised >= other.first_view))
    return Descent{.lineage = other, .follows = true};
  if (!is_overruled) return std::nullopt;

  // The verdict has to outlast the next restart, which interrupts the service.
  if (!other.supersedes(record.cluster, record.lineage, signs)) {
    Lineage kept = record.lineage;
    kept.cluster = record.cluster;
    kept.ancestors.try_emplace(other.cluster);
    return Descent{.lineage = std::move(kept), .follows = false};
  }

  // A member without a vote has not been named. It follows, unless it has seen a later view.
  const Lineage::Ancestor& known = other.ancestors.at(record.cluster);
  const bool is_unnamed =
      !known.voters.empty() && !known.voters.contains(record.replica) && record.voters.exist();
  if (is_unnamed && record.installed > known.view) return std::nullopt;
  return Descent{.lineage = other, .follows = is_heir || is_unnamed};
}

}  // namespace

// ---- the start -------------------------------------------------------------------------------

void ClusterIdentity::start(const Findings& found) {
  using enum Findings::States;
  fresh_replica_ = found.fresh_replica;
  facts_.lacks_data = found.states != whole;

  // A voter that has lost its checkpoints must not vouch for them. But members that have set their
  // data aside must not found a cluster with each other.
  std::optional<ViewRecord> replaced;
  const bool awaits_successor = record_.origin == Origin::learner && record_.lineage.has_parent();
  if (facts_.lacks_data && !awaits_successor &&
      (voters().exist() || record_.cluster != ClusterId::none)) {
    // A file that was set aside may be put back, and no copy that lacks its writes replaces it.
    if (!found.has_states_set_aside) replaced = record_;
    facts_.has_lost_states = found.states == missing && voters().exist();
    record_.voters = {};
    record_.origin = found.states == missing ? Origin::fresh : Origin::learner;
    if (found.states == missing) record_.cluster = ClusterId::none;
  }

  // Nor may it vouch for a lost list. Its file keeps the voters, in case a copy is put back.
  if (found.has_lost_specs && voters().exist()) {
    record_.voters = {};
    record_.origin = Origin::learner;
  }

  has_obsolete_voters_ = !uses_voters() && voters().exist();
  if (record_.replica == ReplicaId::none) record_.replica = fresh_replica_;
  stored_ = replaced.value_or(record_);

  // The file `lineage` is written first, so a crash may have left it ahead of the file `views`.
  if (record_.is_heir_in(record_.lineage)) record_.cluster = record_.lineage.cluster;
  if (!record_.is_superseded()) set_cluster(record_.cluster);
  if (replaced) persist();
  conclude();
}

// Each input that can change the cluster ends here.
void ClusterIdentity::conclude() {
  if (voters().exist() || facts_.situation.is_beside_legacy) founders_.clear();
  // This also protects the clusters that release 0.10 has bootstrapped on one node without a mark.
  if (!facts_.environment.founds_itself && !mutated(Mutation::production_merges)) keep_apart();
  if (state() != State::superseded || gives_way()) return;

  set_yielding(true);
  if (!facts_.situation.is_empty)
    effects_.emplace_back(
        Warn{"the cluster has been recovered without this member: it stops its children, sets its "
             "data aside and joins as an empty one"});
}

// ---- the member's own circumstances ----------------------------------------------------------

void ClusterIdentity::observe(const Situation& situation) {
  facts_.situation = situation;
  facts_.wants_to_save = has_been_asked_ || situation.has_servers;
  if (facts_.environment.has_database && !situation.lacks_tables) facts_.is_ordered = false;

  // A ring that has run beside a legacy member is no new one, so it needs no bootstrap afterwards.
  if (situation.is_beside_legacy && uses_voters() && !voters().exist() &&
      record_.origin == Origin::fresh) {
    record_.origin = Origin::dissolved;
    persist();
  }

  const std::string witness = std::exchange(witness_of_old_disk_, "");
  if (!witness.empty() && !facts_.progress.has_view && voters().exist() &&
      record_.replica != fresh_replica_) {
    effects_.emplace_back(Warn{"the data directory has gone back in time, as " + witness +
                               " shows: it counts as lost until this node has caught up"});
    facts_.lacks_data = true;
    record_.replica = fresh_replica_;
    effects_.emplace_back(Change::replica);
    persist();
  }
  conclude();
}

void ClusterIdentity::set_policy(PolicyChange change) {
  const bool used_voters = uses_voters();
  policy_ = change.policy;
  if (fresh_replica_ == ReplicaId::none) return;

  has_obsolete_voters_ = false;
  founders_ = std::move(change.founders);
  if (uses_voters() != used_voters) effects_.emplace_back(Change::intentions);
  if (used_voters && !uses_voters()) give_up_voters();

  if (change.lone_ring && uses_voters() && record_.cluster == ClusterId::none &&
      !voters().exist()) {
    const ViewNumber last = facts_.progress.last;
    record_.installed = last != ViewNumber::none ? last : record_.reserved;
    record_.voters = {.ring = *change.lone_ring,
                      .stamp = record_.installed,
                      .current = {facts_.environment.self}};
    record_.cluster = cluster_of_ring(*change.lone_ring);
    persist();
  }
  conclude();
}

void ClusterIdentity::drop_obsolete_voters() {
  if (std::exchange(has_obsolete_voters_, false)) give_up_voters();
}

// Members come and go without the voters' consent from here on.
void ClusterIdentity::give_up_voters() {
  facts_.is_ordered = false;
  if (!std::exchange(record_.voters, {}).exist()) return;

  effects_.emplace_back(
      Warn{"this member ran under quorum before: its voters and their guarantees are dropped"});
  record_.origin = Origin::dissolved;
  persist();
}

// ---- operators -------------------------------------------------------------------------------

Result<bool> ClusterIdentity::order_founding(KnowsVoter knows_voter) {
  const FoundingGround& ground = facts_.environment.ground;
  const Situation& situation = facts_.situation;
  if (!ground.held_directory.empty()) return Error{why_waits(*this)};
  // The order would wait, and found a second cluster as soon as that member is out of reach.
  if (!voters().exist() && knows_voter == KnowsVoter::yes) return false;

  const bool lacks_voters =
      !voters().exist() && (uses_voters() || !facts_.outlook.saves_without_voters);
  const bool needs_founding = facts_.environment.has_database
                                  ? situation.lacks_tables
                                  : lacks_voters || state() == State::copied;
  if (needs_founding && situation.is_beside_legacy) return Error{why_waits(*this)};
  if (needs_founding && ground.lacks_data_dir && !situation.has_states)
    return Error{why_data_dir_is_needed()};

  effects_.emplace_back(Found{});
  if (needs_founding) {
    facts_.is_ordered = true;
    effects_.emplace_back(Change::intentions);
  }
  // A ring without voters only has to stop looking for other members.
  return needs_founding || (!voters().exist() && !facts_.progress.has_view);
}

void ClusterIdentity::keep_apart() {
  if (!uses_voters() || record_.cluster == ClusterId::none || record_.lineage.exists()) return;
  record_.lineage.cluster = record_.cluster;
  persist();
}

// ---- other members ---------------------------------------------------------------------------

void ClusterIdentity::meet(const ClusterClaim& other) {
  using enum ClusterClaim::Stage;
  if (!uses_voters() || other.cluster == ClusterId::none || other.stage == yields) return;
  const bool is_new = record_.cluster == ClusterId::none;
  if (!is_new && record_.cluster != other.cluster) return;
  // Voters of the same ring are those of the founding in which this member takes part.
  if (is_new && cluster_of_ring(voters().ring) != other.cluster) leave_voters();

  // A new member may have met a legacy one before it heard of the voters.
  const bool is_blank =
      record_.origin == Origin::fresh || (is_new && facts_.situation.is_beside_legacy);
  const bool learns_now = !voters().exist() && is_blank && other.stage != unfounded;
  if (!is_new && !learns_now) return;

  record_.cluster = other.cluster;
  if (learns_now) record_.origin = Origin::learner;
  persist();
  conclude();
}

void ClusterIdentity::meet(const Lineage& other, const SignsOfLife& own) {
  if (!uses_voters() || !other.exists() || record_.is_superseded()) return;

  Lineage next;
  if (other.cluster == record_.cluster) {
    next = record_.lineage.has_parent() ? record_.lineage : other;
    for (const Lineage* const each : {&other, &std::as_const(record_.lineage)})
      next.ancestors.insert(each->ancestors.begin(), each->ancestors.end());
  } else if (auto descent = follow_or_outlive(*this, other, own)) {
    next = std::move(descent->lineage);
    if (descent->follows) record_.cluster = other.cluster;
  } else {
    return;
  }

  if (std::exchange(record_.lineage, next) != next) persist();
  conclude();
}

void ClusterIdentity::set_undecided(bool is_undecided) {
  if (!gives_way()) detour_ = is_undecided ? Detour::undecided : Detour::none;
}

void ClusterIdentity::set_yielding(bool yields) {
  detour_ = yields ? Detour::yielding : Detour::none;
  if (yields) effects_.emplace_back(StepDown{});
}

void ClusterIdentity::become_learner_of(ClusterId cluster) {
  leave_voters();
  set_cluster(cluster);
  record_.origin = Origin::learner;
  facts_.lacks_data = true;
  persist();
  conclude();
}

// A view that this member has promised may be the founding of another cluster.
void ClusterIdentity::leave_voters() {
  record_.installed = ViewNumber::none;
  record_.voters = {};
  facts_.is_ordered = false;
  facts_.progress = {.promised = facts_.progress.promised};
  effects_.emplace_back(Change::cluster);
}

void ClusterIdentity::set_cluster(ClusterId cluster) {
  record_.cluster = cluster;
  if (record_.lineage.cluster != cluster) record_.lineage = {};
}

// ---- views -----------------------------------------------------------------------------------

void ClusterIdentity::reserve(ViewNumber number) {
  if (number <= record_.reserved) return;
  record_.reserved = number + kReservedViews;
  // With voters, a copy remains one until a view has admitted it.
  if (!voters().exist()) record_.directory = facts_.environment.directory;
  persist();
}

bool ClusterIdentity::record_view(const View& view) {
  record_.installed = view.number;
  record_.voters = view.voters;
  record_.directory = facts_.environment.directory;
  record_.origin = Origin::fresh;
  const NodeSet& established = voters().changing() ? voters().previous : voters().current;
  if (!facts_.has_vouched) facts_.has_vouched = established.contains(facts_.environment.self);

  // Of two copies of a directory, the one without the vote becomes a replica of its own.
  const Term name = voters().name_of(record_.replica);
  const bool is_new_replica = !name.is_nil() && name != facts_.environment.self &&
                              std::exchange(record_.replica, fresh_replica_) != fresh_replica_;

  // A member that gives no replica id merges with any cluster, so the ring names the result.
  // A successor has kept the ring of its ancestors, and must not get their id back.
  if (voters().exist() && voters().replicas.empty() && voters().ring != record_.lineage.ring)
    set_cluster(cluster_of_ring(voters().ring));
  persist();
  conclude();
  return is_new_replica;
}

void ClusterIdentity::begin_cluster(const NextView& next, const Promises& promises,
                                    std::int64_t new_ring) {
  if (record_.cluster == ClusterId::none || mutated(Mutation::same_cluster)) return;

  // The clock may be behind, or may not have moved since the last new id.
  const ClusterId after{std::to_underlying(record_.cluster) + 1};
  Lineage lineage{.cluster = std::max(cluster_of_ring(new_ring), after),
                  .parent = record_.cluster,
                  .first_view = next.view.number,
                  .ring = next.view.voters.ring};
  for (const auto& [node, promise] : promises) lineage.heirs.emplace(node, promise.replica);

  if (mutated(Mutation::merge_superseded)) {
    lineage.cluster = ClusterId{std::to_underlying(record_.cluster) - 1};
  } else if (next.succession == Succession::supersedes) {
    lineage.ancestors = record_.lineage.ancestors;
    if (lineage.ancestors.size() >= kMaxAncestors)
      lineage.ancestors.erase(lineage.ancestors.begin());
    lineage.ancestors.emplace(record_.cluster, next.overruled);
    // The old cluster would remove a survivor by the name that it knows.
    for (const auto& [node, promise] : promises)
      if (const Term former = promise.voters.name_of(promise.replica); !former.is_nil())
        lineage.heirs.emplace(former, promise.replica);
  }

  record_.cluster = lineage.cluster;
  record_.lineage = std::move(lineage);
}

void ClusterIdentity::view_is_active() {
  // A view without voters may have been under way when the order came.
  if (!voters().exist()) return;

  // All members have installed these voters, so the founding is complete.
  if (record_.cluster == ClusterId::none) {
    record_.cluster = cluster_of_ring(voters().ring);
    persist();
  }
  if (std::exchange(facts_.is_ordered, false) && !mutated(Mutation::production_merges))
    keep_apart();
  conclude();
}

void ClusterIdentity::persist() {
  effects_.emplace_back(Persist{record_});
  if (!facts_.environment.has_disk) stored_ = record_;
}

// ---- answers ---------------------------------------------------------------------------------

ClusterIdentity::State ClusterIdentity::state() const {
  if (uses_voters() && record_.is_superseded()) return State::superseded;
  if (detour_ == Detour::yielding) return State::yielding;
  if (detour_ == Detour::undecided) return State::undecided;

  if (!voters().exist()) {
    if (facts_.is_ordered || !founders_.empty()) return State::founding;
    return uses_voters() && record_.origin == Origin::learner ? State::learner : State::open;
  }
  if (record_.cluster == ClusterId::none) return State::founding;

  // The files of release 0.3 name neither a directory nor replicas.
  const bool is_copy = record_.directory != facts_.environment.directory &&
                       !voters().replicas.empty() &&
                       voters().name_of(record_.replica) != facts_.environment.self;
  return is_copy ? State::copied : State::founded;
}

bool ClusterIdentity::is_stored() const {
  return stored_.replica == record_.replica && stored_.cluster == record_.cluster &&
         stored_.voters.ring == voters().ring;
}

ClusterClaim ClusterIdentity::claim() const {
  using enum ClusterClaim::Stage;
  ClusterClaim claim;
  if (uses_voters() && record_.cluster != ClusterId::none) {
    claim.cluster = record_.cluster;
    claim.is_empty = facts_.situation.is_empty && !facts_.situation.is_restoring;
    // A superseded member has the lineage of its successor.
    if (!record_.is_superseded()) claim.lineage = record_.lineage;
    if (voters().exist()) claim.stage = facts_.progress.serves ? serves : has_voters;
    else if (record_.origin == Origin::learner) claim.stage = learns;
  }

  if (detour_ != Detour::none) claim.stage = yields;
  return claim;
}

Founding ClusterIdentity::founding() const {
  const Environment& environment = facts_.environment;
  const bool is_development = environment.ground.is_development && environment.founds_itself;
  if (facts_.is_ordered || (is_development && state() == State::copied)) return Founding::ordered;
  if (record_.origin == Origin::dissolved) return Founding::resumed;
  if (record_.origin == Origin::learner) return Founding::forbidden;

  // Its ring has run without voters, so it is no new one.
  const bool has_past = record_.cluster == ClusterId::none && facts_.situation.has_states;
  if (has_past || !founders_.empty()) return Founding::resumed;
  return may_found() ? Founding::allowed : Founding::manual;
}

bool ClusterIdentity::may_found() const {
  const Environment& environment = facts_.environment;
  return facts_.is_ordered || (environment.founds_itself && !environment.ground.lacks_data_dir);
}

bool ClusterIdentity::may_save() const {
  const Situation& situation = facts_.situation;
  if (!facts_.environment.ground.held_directory.empty()) return false;
  if (situation.is_restoring && !mutated(Mutation::serve_before_restore)) return false;
  if (facts_.environment.has_database) return true;

  // A legacy member starts children without a view, so no voters could fence them.
  if (situation.is_beside_legacy) return !uses_voters() && facts_.outlook.saves_without_voters;
  if (voters().exist()) return true;
  // Under `quorum` a request waits for the next view, which has voters. But one without them is
  // left from before the change of the policy.
  return uses_voters() ? !facts_.progress.has_view : facts_.outlook.saves_without_voters;
}

BrokenInvariant ClusterIdentity::check_invariants() const {
  if (fresh_replica_ == ReplicaId::none) return std::nullopt;

  if (record_.replica == ReplicaId::none) return "a member has no replica id";
  if (state() == State::superseded && !gives_way()) return "a superseded member goes on";
  if (state() == State::undecided && voters().exist() && record_.cluster != ClusterId::none)
    return "a member of a cluster is undecided";
  if (!founders_.empty() && voters().exist()) return "a founded member still has founders";

  const bool may_merge =
      uses_voters() && record_.cluster != ClusterId::none && !record_.lineage.exists();
  if (may_merge && !facts_.environment.founds_itself && !mutated(Mutation::production_merges))
    return "a member that may not found itself is in a cluster that may merge";
  return std::nullopt;
}

}  // namespace supervisorring
