#include "cluster/views/cluster_claim.h"

#include <array>

#include "cluster/views/enum_atoms.h"

namespace supervisorring {

namespace {

constexpr std::array kStages{"unfounded", "learns", "has_voters", "serves", "yields"};

}  // namespace

Term to_term(const ClusterClaim& claim) {
  return tuple(id_term(claim.cluster), enum_atom(claim.stage, kStages),
               Term::boolean(claim.is_empty), Term::boolean(claim.has_rival),
               to_term(claim.lineage));
}

ClusterClaim read_cluster_claim(const Term& term) {
  if (!term.is_tuple(5)) throw BadTerm("expected {Cluster, Stage, IsEmpty, HasRival, Lineage}");
  const auto fields = term.elements();
  ClusterClaim claim{.cluster = ClusterId{fields[0].to_int64()},
                     .stage = read_enum<ClusterClaim::Stage>(fields[1], kStages),
                     .is_empty = fields[2].is_atom("true"),
                     .has_rival = fields[3].is_atom("true"),
                     .lineage = read_lineage(fields[4])};
  if (claim.lineage.exists() && claim.lineage.cluster != claim.cluster)
    throw BadTerm("expected the lineage of the claimed cluster");
  return claim;
}

}  // namespace supervisorring
