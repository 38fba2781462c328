// ClusterIdentity: which cluster this member is in, and whether it may save.
//
//   open -> founding -> founded                by an operator, or where it may found itself
//   open -> learner -> founded                 a member of the ring has a cluster
//   open -> undecided -> learner               it had to choose between two clusters
//   copied -> founded                          the original's cluster admits it, or it forks
//   founded -> yielding -> learner             it goes over to another cluster
//   founded -> superseded                      its cluster has been recovered without it
//   founded -> open                            only by a chosen `keep_all`
//
// It owns the member's ViewRecord, from which most states follow, so a restart finds them again.
// cluster_relations.h compares it with other members, and remedies.h says why it waits.
//
// Invariants:
//   - Only a chosen `keep_all` takes the voters away. A legacy member does not.
//   - Nothing is saved without voters in a view, a database or a chosen `keep_all`.
//   - A cluster has a lineage, and so merges with no other, if an operator has founded it, or as
//     soon as it has a member that may not found itself.
//   - A member that has heard of voters founds no cluster, unless an operator orders it.
//
// This is a sans-IO state machine: perform take_effects() before the next input of Views.
#pragma once

#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "cluster/crdt/broken_invariant.h"
#include "cluster/gossip/partition.h"
#include "cluster/views/cluster_claim.h"
#include "cluster/views/founding_ground.h"
#include "cluster/views/next_view.h"
#include "cluster/views/view_record.h"

namespace supervisorring {

// How far the member has come in the agreement on views (views.h).
struct ViewProgress {
  ViewNumber promised = ViewNumber::none;
  ViewNumber last = ViewNumber::none;  // It has installed this view, or its predecessor has.
  bool has_view = false;
  bool has_been_active = false;
  bool is_active = false;
  bool is_stable = false;  // The view is active, and reflects all that this member has to say.
  bool serves = false;     // It has been active, and has neither lost its view nor its quorum.
};

class ClusterIdentity {
 public:
  enum class State : std::uint8_t {
    open,       // It knows of no voters.
    founding,   // It has been ordered to found a cluster, or is doing so.
    undecided,  // It is new, and joins neither of two clusters that stay apart.
    learner,    // It has joined a cluster, and has not been in a view with its voters.
    copied,     // Its directory is a copy under another name, so it has data, but no vote.
    founded,
    yielding,
    superseded,
  };

  // These do not change while the member runs.
  struct Environment {
    Term self;
    FoundingGround ground = {};
    bool founds_itself = true;  // The ground or a setting lets it do without an operator.
    bool has_database = false;
    bool has_disk = false;  // Without one, each Persist counts as stored at once.
    DirectoryId directory = DirectoryId::unknown;
  };
  // What the member finds when it starts.
  struct Findings {
    enum class States : std::uint8_t { whole, partial, missing };
    ReplicaId fresh_replica;  // It takes this id whenever it needs a new one.
    States states = States::whole;
    bool has_states_set_aside = false;
    bool has_lost_specs = false;
  };
  struct Situation {
    bool has_states = false;
    bool is_empty = false;  // It has never had a state or a dynamic child.
    bool has_servers = false;
    bool lacks_tables = false;
    bool is_beside_legacy = false;
    bool is_restoring = false;  // A restore has founded the cluster, and has not ended.
  };
  // What policy_choice.h says of the ring.
  struct Outlook {
    bool saves_without_voters = true;
    bool has_founders = true;
  };
  struct PolicyChange {
    PartitionPolicy policy;
    NodeSet founders = {};  // These members have run without voters, and now get some.
    // This member has states from a time alone, which must not pass for those of a ring. It becomes
    // the only voter of a ring with this id, unless it belongs to a cluster.
    std::optional<std::int64_t> lone_ring = {};
  };
  // All that it has been told.
  struct Facts {
    Environment environment;
    Situation situation = {};
    Outlook outlook = {};
    ViewProgress progress = {};
    bool is_ordered = false;       // An operator waits for a founding.
    bool wants_to_save = false;    // It has servers on demand, or a child has asked.
    bool lacks_data = false;       // It has begun in its cluster without a whole copy.
    bool has_lost_states = false;  // It was a voter, and has started without states.db.
    // The first view of this run has relied on its disk. It is not set before that view.
    std::optional<bool> has_vouched = {};
  };

  // Write and sync the files, and then call stored(). A later record may take its place.
  struct Persist {
    ViewRecord record;
  };
  // Pass it to Views::identity_changed().
  enum class Change : std::uint8_t {
    intentions,  // The next promise will say something new.
    replica,     // The last promise is void.
    cluster,     // So is the view.
  };
  // Start a ring of its own if this member is still looking for one.
  struct Found {};
  // Fence this member's instances, which must not be taken for ones that continue.
  struct StepDown {};
  struct Warn {
    std::string text;
  };
  using Effect = std::variant<Persist, Change, Found, StepDown, Warn>;

  ClusterIdentity(Environment environment, PartitionPolicy policy, ViewRecord record)
      : facts_{std::move(environment)}, policy_(policy), record_(std::move(record)) {}

  // ---- inputs --------------------------------------------------------------------------------
  void start(const Findings&);
  void observe(const Situation&);
  void observe(const Outlook& outlook) { facts_.outlook = outlook; }
  void observe(const ViewProgress& progress) { facts_.progress = progress; }
  // A member of the ring says this. Without a cluster of its own, this member joins that one.
  void meet(const ClusterClaim&);
  // A connected node has this lineage. This member may share it, follow it or be superseded by it.
  void meet(const Lineage&, const SignsOfLife& own);
  // An operator's bootstrap. Returns false if there is nothing to found.
  enum class KnowsVoter : bool { no, yes };
  Result<bool> order_founding(KnowsVoter);
  void want_to_save() { facts_.wants_to_save = has_been_asked_ = true; }
  // Gives the cluster a lineage if it has none, so that it merges with no other.
  void keep_apart();
  // Before start(), this only sets the policy under which the member begins.
  void set_policy(PolicyChange);
  void set_undecided(bool);
  void set_yielding(bool);
  // Gives up the view and the voters.
  void become_learner_of(ClusterId);
  // The disk is an old copy, as `witness` shows. Unless there is a view by the next Situation, this
  // member then becomes a new replica, which vouches for nothing.
  void distrust_disk(std::string witness) { witness_of_old_disk_ = std::move(witness); }
  void stored(ViewRecord record) { stored_ = std::move(record); }

  // ---- inputs from Views -----------------------------------------------------------------------
  void reserve(ViewNumber);
  // Returns true if this member has had to become another replica.
  bool record_view(const View&);
  // The view overrules the voters, so it has a new id. The record goes to the disk with the view.
  void begin_cluster(const NextView&, const Promises&, std::int64_t new_ring);
  void view_is_active();
  // The member takes part in views, so it has had the time to learn the ring's policy.
  void drop_obsolete_voters();

  // ---- outputs -------------------------------------------------------------------------------
  std::vector<Effect> take_effects() { return std::exchange(effects_, {}); }
  State state() const;
  const Facts& facts() const { return facts_; }
  PartitionPolicy policy() const { return policy_; }
  // A database takes the place of the voters.
  bool uses_voters() const {
    return policy_ == PartitionPolicy::quorum && !facts_.environment.has_database;
  }
  const ViewRecord& record() const { return record_; }
  const ViewRecord& stored_record() const { return stored_; }
  const Voters& voters() const { return record_.voters; }
  // Returns those of the last PolicyChange, until there are voters.
  const NodeSet& founders() const { return founders_; }
  // Tells whether the disk says to which replica and cluster this member's data belongs.
  bool is_stored() const;
  // Tells whether it is yielding or superseded, and so serves no more.
  bool gives_way() const { return detour_ == Detour::yielding; }
  // It lacks `has_rival`, which depends on the other members.
  ClusterClaim claim() const;
  Founding founding() const;
  // Tells whether this member needs no operator, or has been told by one.
  bool may_found() const;
  bool may_save() const;
  BrokenInvariant check_invariants() const;

 private:
  enum class Detour : std::uint8_t { none, undecided, yielding };

  void conclude();
  void persist();
  void set_cluster(ClusterId);
  void leave_voters();
  void give_up_voters();

  Facts facts_;
  PartitionPolicy policy_;
  ViewRecord record_, stored_;
  Detour detour_ = Detour::none;
  NodeSet founders_;
  ReplicaId fresh_replica_ = ReplicaId::none;  // It is `none` before start().
  std::string witness_of_old_disk_;
  bool has_been_asked_ = false;  // A child has asked for a saved state.
  // It has started under `keep_all` with voters, and drops them unless it learns otherwise in time.
  bool has_obsolete_voters_ = false;
  std::vector<Effect> effects_;
};

}  // namespace supervisorring
