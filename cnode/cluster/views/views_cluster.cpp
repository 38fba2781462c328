// The part of Views that knows to which cluster this member belongs, and what operators may order.
#include <array>

#include "cluster/views/enum_atoms.h"
#include "cluster/views/views.h"

namespace supervisorring {

namespace {

constexpr std::array kStages{"unfounded", "learns", "has_voters", "serves", "yields"};

}  // namespace

Term to_term(const ClusterClaim& claim) {
  return tuple(integer(static_cast<std::int64_t>(claim.cluster)), enum_atom(claim.stage, kStages));
}

ClusterClaim read_cluster_claim(const Term& term) {
  if (!term.is_tuple(2)) throw BadTerm("expected {Cluster, Stage}");
  return {ClusterId{term[0].to_int64()}, read_enum<ClusterClaim::Stage>(term[1], kStages)};
}

ClusterClaim Views::claim() const {
  using enum ClusterClaim::Stage;
  if (!quorum_ || record_.cluster == ClusterId::none) return {};
  if (!voters().exist())
    return {record_.cluster, record_.origin == Origin::learner ? learns : unfounded};
  const bool has_view = has_been_active() && phase_ != Phase::excluded && refusal_.empty();
  return {record_.cluster, has_view && !around_.stands_down ? serves : has_voters};
}

void Views::meet(const ClusterClaim& other) {
  using enum ClusterClaim::Stage;
  if (!quorum_ || other.cluster == ClusterId::none || other.stage == yields) return;
  const bool is_new = record_.cluster == ClusterId::none;
  if (!is_new && record_.cluster != other.cluster) return;
  if (is_new && cluster_of_ring(voters().ring) != other.cluster) leave_voters();
  const bool learns_now = !voters().exist() && record_.origin == Origin::fresh &&
                          other.stage != unfounded && !around_.older_members;
  if (!is_new && !learns_now) return;
  record_.cluster = other.cluster;
  if (learns_now) record_.origin = Origin::learner;
  effects_.emplace_back(views::Persist{record_});
}

void Views::become_learner_of(ClusterId cluster) {
  leave_voters();
  record_.cluster = cluster;
  record_.origin = Origin::learner;
  effects_.emplace_back(views::Persist{record_});
}

// A view that this member has promised may be the founding of another cluster.
void Views::leave_voters() {
  phase_ = Phase::none;
  view_.reset();
  complete_ = record_.installed = ViewNumber::none;
  record_.voters = {};
  is_promise_void_ = outdated_ = true;
  is_ordered_to_found_ = false;
  asked_ = Term();
  refusal_.clear();
}

// Members come and go without the voters' consent from here on.
void Views::dissolve_voters() {
  const bool had_voters = std::exchange(record_.voters, {}).exist();
  if (!had_voters && (!quorum_ || record_.origin == Origin::dissolved)) return;
  record_.origin = Origin::dissolved;
  effects_.emplace_back(views::Persist{record_});
}

Founding Views::founding() const {
  if (is_ordered_to_found_) return Founding::ordered;
  if (record_.origin == Origin::dissolved) return Founding::resumed;
  if (record_.origin == Origin::learner) return Founding::forbidden;
  return around_.awaits_bootstrap ? Founding::manual : Founding::allowed;
}

// Of two copies of a directory, the one without the vote becomes a replica of its own.
void Views::record_view() {
  record_.installed = view_->number;
  record_.voters = view_->voters;
  record_.directory = birth_.directory;
  record_.origin = Origin::fresh;
  if (const Term name = voters().name_of(record_.replica); !name.is_nil() && name != self_)
    outdated_ = std::exchange(record_.replica, birth_.replica) != birth_.replica || outdated_;
  // A member that gives no replica id merges with any cluster, so the ring names the result.
  if (voters().exist() && voters().replicas.empty())
    record_.cluster = cluster_of_ring(voters().ring);
  effects_.emplace_back(views::Persist{record_});
}

void Views::bootstrap() {
  if (has_been_active()) return;
  is_ordered_to_found_ = true;
  asked_ = Term();
  renew();
}

void Views::remove_voter(const Term& node) {
  forced_out_.insert(node);
  asked_ = Term();
  renew();
}

}  // namespace supervisorring
