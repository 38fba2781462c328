#include "cluster/views/lineage.h"

#include <algorithm>

#include "cluster/crdt/mutation.h"
#include "cluster/views/view_record.h"
#include "supervisorring/external_format.h"

namespace supervisorring {

namespace {

constexpr const char* kLineageTag = "supervisorring_lineage";

}  // namespace

// If the other has lived on, this one may have come from an obsolete disk or from a member that was
// only cut off. Old disks that merely boot together show none of these signs.
bool Lineage::supersedes(ClusterId other, const Lineage& theirs, const SignsOfLife& signs) const {
  if (!overrules(other)) return false;

  const Ancestor& known = ancestors.at(other);
  const bool has_outlived = std::ranges::any_of(theirs.ancestors, [&](const auto& each) {
    return !theirs.overrules(each.first) && (each.first == cluster || overrules(each.first));
  });
  const bool has_new_voter = std::ranges::any_of(
      signs.voters.replicas, [&](const auto& each) { return !known.voters.contains(each.second); });
  const bool has_removed_survivor = std::ranges::any_of(heirs, [&](const auto& each) {
    return known.voters.contains(each.second) && signs.removed.contains(each.first);
  });
  const bool has_served = signs.serves_since && *signs.serves_since <= birth_of(cluster) &&
                          !mutated(Mutation::never_lives_on);
  return !has_outlived && !has_served &&
         (signs.voters.stamp <= known.view || (!has_new_voter && !has_removed_survivor));
}

Term to_term(const Lineage& lineage) {
  const Term ancestors = list_term(lineage.ancestors, [](const auto& each) {
    const auto& [cluster, known] = each;
    return tuple(id_term(cluster), to_term(known.view),
                 list_term(known.voters, id_term<ReplicaId>));
  });
  return tuple(id_term(lineage.cluster), id_term(lineage.parent), to_term(lineage.first_view),
               integer(lineage.ring), to_term(lineage.heirs), ancestors);
}

Lineage read_lineage(const Term& term) {
  if (!term.is_tuple(6)) throw BadTerm("expected a lineage of six elements");
  Lineage lineage{.cluster = ClusterId{term[0].to_int64()},
                  .parent = ClusterId{term[1].to_int64()},
                  .first_view = read_view_number(term[2]),
                  .ring = term[3].to_int64(),
                  .heirs = read_replicas(term[4])};

  for (const Term& ancestor : term[5].elements()) {
    if (!ancestor.is_tuple(3)) throw BadTerm("expected {Cluster, View, Replicas}");
    Lineage::Ancestor& known = lineage.ancestors[ClusterId{ancestor[0].to_int64()}];
    known.view = read_view_number(ancestor[1]);
    for (const Term& voter : ancestor[2].elements())
      known.voters.insert(ReplicaId{voter.to_int64()});
  }
  return lineage;
}

Bytes write_lineage_file(const Lineage& lineage) {
  return external_form(tuple(atom(kLineageTag), integer(1), to_term(lineage)));
}

Result<Lineage> read_lineage_file(const Bytes& content) {
  return read_term_file<Lineage>(content, [](const Term& term) {
    if (!term.is_tagged(kLineageTag, 3) || term[1] != integer(1))
      throw BadTerm("expected {supervisorring_lineage, 1, Lineage}");
    return read_lineage(term[2]);
  });
}

bool Lineage::overrules(ClusterId other) const {
  return ancestors.contains(other) && ancestors.at(other) != Ancestor{};
}

}  // namespace supervisorring
