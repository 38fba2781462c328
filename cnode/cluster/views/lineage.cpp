#include "cluster/views/lineage.h"

#include <algorithm>

#include "supervisorring/external_format.h"

namespace supervisorring {

namespace {

constexpr const char* kLineageTag = "supervisorring_lineage";

Term id_term(auto id) { return integer(static_cast<std::int64_t>(id)); }

}  // namespace

// A cluster that has gained a voter since has lived on. Then its supposed successor may have come
// from an obsolete disk, so the two only stay apart.
bool Lineage::supersedes(ClusterId other, const Voters& voters) const {
  const auto found = ancestors.find(other);
  if (found == ancestors.end()) return false;

  const Ancestor& known = found->second;
  const auto is_known = [&](const auto& voter) { return known.voters.contains(voter.second); };
  return voters.stamp <= known.view || std::ranges::all_of(voters.replicas, is_known);
}

Term to_term(const Lineage& lineage) {
  std::vector<Term> heirs;
  heirs.reserve(lineage.heirs.size());
  for (const auto& [node, replica] : lineage.heirs) heirs.push_back(tuple(node, id_term(replica)));

  std::vector<Term> ancestors;
  for (const auto& [cluster, known] : lineage.ancestors) {
    std::vector<Term> voters;
    voters.reserve(known.voters.size());
    for (const ReplicaId voter : known.voters) voters.push_back(id_term(voter));
    ancestors.push_back(
        tuple(id_term(cluster), to_term(known.view), Term::list(std::move(voters))));
  }

  return tuple(id_term(lineage.cluster), id_term(lineage.parent), to_term(lineage.first_view),
               integer(lineage.ring), Term::list(std::move(heirs)),
               Term::list(std::move(ancestors)));
}

Lineage read_lineage(const Term& term) {
  if (!term.is_tuple(6)) throw BadTerm("expected a lineage of six elements");
  Lineage lineage{.cluster = ClusterId{term[0].to_int64()},
                  .parent = ClusterId{term[1].to_int64()},
                  .first_view = read_view_number(term[2]),
                  .ring = term[3].to_int64()};

  for (const Term& heir : term[4].elements()) {
    if (!heir.is_tuple(2) || !heir[0].is_atom()) throw BadTerm("expected {Node, Replica}");
    lineage.heirs.emplace(heir[0], ReplicaId{heir[1].to_int64()});
  }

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
  const Result<Term> term = decode_whole(content);
  if (!term) return Error{term.error()};
  try {
    if (!term->is_tagged(kLineageTag, 3) || (*term)[1] != integer(1))
      throw BadTerm("expected {supervisorring_lineage, 1, Lineage}");
    return read_lineage((*term)[2]);
  } catch (const BadTerm& error) {
    return Error{std::string(error.what()) + ", got " + to_text(*term, 200)};
  }
}

}  // namespace supervisorring
