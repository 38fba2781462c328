#include "cluster/views/cluster_relations.h"

#include "cluster/crdt/mutation.h"

namespace supervisorring {

namespace {

// The members of a cluster's first view get its id one after the other.
bool is_about_to_follow(const ClusterIdentity& own, const Term& node, const ClusterClaim& theirs) {
  const Lineage& lineage = own.record().lineage;
  const ViewProgress& progress = own.facts().progress;
  return theirs.cluster == lineage.parent && lineage.heirs.contains(node) &&
         progress.promised == lineage.first_view && !progress.is_active;
}

bool are_in_two_clusters(const ClusterIdentity& own, const Term& node, const ClusterClaim& theirs) {
  const ClusterId cluster = own.record().cluster;
  return own.uses_voters() && cluster != ClusterId::none && theirs.cluster != ClusterId::none &&
         theirs.cluster != cluster && !is_about_to_follow(own, node, theirs);
}

}  // namespace

Kinship kinship_with(const ClusterIdentity& own, const Term& node, const ClusterClaim& theirs) {
  // A member that is on its way into a cluster shares nothing with anybody.
  if (own.gives_way() || own.state() == ClusterIdentity::State::undecided ||
      theirs.stage == ClusterClaim::Stage::yields)
    return Kinship::foreign;
  if (is_deterred(own, theirs) || are_in_two_clusters(own, node, theirs)) return Kinship::foreign;

  const bool is_new = own.uses_voters() && own.record().cluster == ClusterId::none;
  return is_new && theirs.cluster != ClusterId::none ? Kinship::undecided : Kinship::same;
}

bool may_merge(const ClusterIdentity& own, const ClusterClaim& theirs) {
  if (mutated(Mutation::merge_superseded) || mutated(Mutation::merge_unrelated)) return true;
  return !own.record().lineage.exists() && !theirs.lineage.exists();
}

bool stay_apart(const ClusterIdentity& own, const Term& node, const ClusterClaim& theirs) {
  return is_deterred(own, theirs) ||
         (are_in_two_clusters(own, node, theirs) && !may_merge(own, theirs));
}

// A member with voters and no cluster is in the middle of a founding, so it has chosen.
bool is_deterred(const ClusterIdentity& own, const ClusterClaim& theirs) {
  return theirs.has_rival && own.record().cluster == ClusterId::none && !own.voters().exist() &&
         !mutated(Mutation::join_either);
}

bool has_to_join(const ClusterIdentity& own, const ClusterClaim& theirs, SiblingHasData sibling) {
  const ViewRecord& record = own.record();
  if (!own.uses_voters() || theirs.stage != ClusterClaim::Stage::serves ||
      record.cluster == ClusterId::none || theirs.cluster == record.cluster)
    return false;

  // A member that has not been active may only lack a copy of its cluster's data.
  const ClusterIdentity::Facts& facts = own.facts();
  const bool merges = may_merge(own, theirs);
  const bool is_empty = facts.situation.is_empty && !facts.situation.is_restoring &&
                        sibling == SiblingHasData::no && !record.lineage.has_parent() &&
                        (facts.progress.has_been_active || merges);
  const bool is_other_empty = theirs.is_empty && !theirs.lineage.has_parent();
  if (is_empty != is_other_empty && !mutated(Mutation::age_alone)) return is_empty;
  return (is_empty || merges) && theirs.cluster < record.cluster;
}

}  // namespace supervisorring
