#include "cluster/views/view.h"

#include <algorithm>
#include <functional>
#include <iterator>
#include <ranges>

namespace supervisorring {

namespace {

constexpr std::int64_t kMaxRingWeight = 16;
// A mark follows the replicas as a further entry of its voter. Release 0.10 reads only the first.
constexpr std::int64_t kStoppedMark = -1, kNewcomerMark = -2;

void expect_shape(bool holds, const char* what) {
  if (!holds) throw BadTerm(std::string("expected ") + what);
}

std::size_t count_present(const NodeSet& voters, const NodeSet& members) {
  return static_cast<std::size_t>(
      std::ranges::count_if(voters, [&](const Term& voter) { return members.contains(voter); }));
}

bool is_quorum_of(const NodeSet& voters, const Term& tie_breaker, const NodeSet& members) {
  const std::size_t twice = 2 * count_present(voters, members);
  if (twice != voters.size()) return twice > voters.size();
  return !voters.empty() && members.contains(tie_holder(voters, tie_breaker));
}

std::set<Term, Precedes> read_atom_set(const Term& term, const char* what) {
  std::set<Term, Precedes> atoms;
  for (const Term& each : term.elements()) {
    expect_shape(each.is_atom(), what);
    atoms.insert(atoms.end(), each);
  }
  return atoms;
}

Term replicas_and_marks(const Voters& voters) {
  std::vector<Term> entries;
  for (const auto& [node, replica] : voters.replicas)
    entries.push_back(tuple(node, id_term(replica)));

  for (const auto& [node, replica] : voters.replicas) {
    if (voters.marks.stopped.contains(node)) entries.push_back(tuple(node, integer(kStoppedMark)));
    if (voters.marks.newcomers.contains(node))
      entries.push_back(tuple(node, integer(kNewcomerMark)));
  }
  return Term::list(std::move(entries));
}

}  // namespace

NodeSet without(const NodeSet& nodes, const NodeSet& others) {
  NodeSet rest;
  std::ranges::set_difference(nodes, others, std::inserter(rest, rest.end()), precedes);
  return rest;
}

NodeSet common(const NodeSet& nodes, const NodeSet& others) {
  NodeSet both;
  std::ranges::set_intersection(nodes, others, std::inserter(both, both.end()), precedes);
  return both;
}

const RingWeight* find_weight(const std::vector<RingWeight>& weights, const Term& supervisor) {
  const auto weight =
      std::ranges::lower_bound(weights, supervisor.atom_name(), {}, &RingWeight::name);
  return weight != weights.end() && weight->supervisor == supervisor ? &*weight : nullptr;
}

bool Voters::has_quorum(const NodeSet& members) const {
  return is_quorum_of(current, tie_breaker, members) &&
         (!changing() || has_previous_quorum(members));
}

bool Voters::has_previous_quorum(const NodeSet& members) const {
  return is_quorum_of(previous, previous_tie_breaker, members);
}

bool Voters::has_strict_majority(const NodeSet& members) const {
  return 2 * count_present(current, members) > current.size() &&
         (!changing() || 2 * count_present(previous, members) > previous.size());
}

Term Voters::name_of(ReplicaId replica) const {
  for (const auto& [name, each] : replicas)
    if (each == replica) return name;
  return {};
}

const View::Member* View::find(const Term& node) const {
  const auto member = std::ranges::lower_bound(members, node, precedes, &Member::node);
  return member != members.end() && member->node == node ? &*member : nullptr;
}

NodeSet View::nodes() const {
  return std::ranges::to<NodeSet>(members | std::views::transform(&Member::node));
}

NodeSet View::runners(const Term& supervisor) const {
  NodeSet nodes;
  for (const Member& member : members)
    if (const RingWeight* const weight = find_weight(member.weights, supervisor);
        weight && weight->runs)
      nodes.insert(nodes.end(), member.node);
  return nodes;
}

std::vector<Term> View::owners(const Term& supervisor) const {
  std::vector<Term> nodes;
  for (const Member& member : members)
    if (const RingWeight* const weight = find_weight(member.weights, supervisor))
      nodes.insert(nodes.end(), weight->count, member.node);
  return nodes;
}

WriteQuorum View::write_quorum() const {
  WriteQuorum quorum;
  for (const Member& member : members)
    if (voters.includes(member.node)) quorum.voters.push_back(member.node);
  for (const NodeSet* const set : {&voters.current, &voters.previous}) {
    const auto outside = static_cast<std::size_t>(std::ranges::count_if(
        quorum.voters, [set](const Term& voter) { return !set->contains(voter); }));
    if (!set->empty()) quorum.size = std::max(quorum.size, set->size() / 2 + 1 + outside);
  }
  // All of them are a quorum, or there would be no view.
  quorum.size = std::min(quorum.size, quorum.voters.size());
  return quorum;
}

// ---- terms -----------------------------------------------------------------------------------

Term to_term(ViewNumber number) { return id_term(number); }
Term to_term(Epoch epoch) { return id_term(epoch); }
Term to_term(const NodeSet& nodes) { return list_term(nodes, std::identity()); }

Term to_term(const std::map<Term, ReplicaId, Precedes>& replicas) {
  return list_term(replicas, [](const auto& it) { return tuple(it.first, id_term(it.second)); });
}

Term to_term(const Voters& voters) {
  std::vector<Term> elements{integer(voters.ring), to_term(voters.stamp), to_term(voters.current),
                             to_term(voters.previous)};
  if (!voters.replicas.empty())
    elements.push_back(tuple(replicas_and_marks(voters), voters.tie_breaker,
                             voters.previous_tie_breaker,
                             Term::unsigned_integer(voters.cluster_size)));
  return Term::tuple(std::move(elements));
}

Term to_term(const std::vector<RingWeight>& all) {
  return list_term(all, [](const RingWeight& weight) {
    return tuple(weight.supervisor, integer(weight.count), Term::boolean(weight.runs));
  });
}

Term to_term(const View& view) {
  const Term members = list_term(view.members, [](const View::Member& member) {
    return tuple(member.node, to_term(member.since), to_term(member.weights));
  });
  return tuple(to_term(view.number), members, to_term(view.voters));
}

ViewNumber read_view_number(const Term& term) {
  const std::int64_t number = term.to_int64();
  expect_shape(number >= 0 && number <= kMaxViewNumber, "a view number");
  return ViewNumber{number};
}

NodeSet read_nodes(const Term& term) { return read_atom_set(term, "a node name"); }

SupervisorSet read_supervisor_names(const Term& term) {
  return read_atom_set(term, "a supervisor's name");
}

std::size_t read_cluster_size(const Term& term) {
  expect_shape(term.to_int64() >= 0, "a cluster size");
  return static_cast<std::size_t>(term.to_int64());
}

std::map<Term, ReplicaId, Precedes> read_replicas(const Term& term) {
  std::map<Term, ReplicaId, Precedes> replicas;
  for (const Term& each : term.elements()) {
    expect_shape(each.is_tuple(2) && each[0].is_atom(), "{Node, Replica}");
    replicas.emplace(each[0], ReplicaId{each[1].to_int64()});
  }
  return replicas;
}

Voters read_voters(const Term& term) {
  expect_shape(term.is_tuple(4) || (term.is_tuple(5) && term[4].is_tuple(4)),
               "{Ring, Stamp, Voters, Previous, ...}");
  Voters voters{term[0].to_int64(), read_view_number(term[1]), read_nodes(term[2]),
                read_nodes(term[3])};
  if (term.is_tuple(4)) return voters;
  voters.replicas = read_replicas(term[4][0]);
  for (const Term& entry : term[4][0].elements()) {
    if (entry[1] == integer(kStoppedMark)) voters.marks.stopped.insert(entry[0]);
    if (entry[1] == integer(kNewcomerMark)) voters.marks.newcomers.insert(entry[0]);
  }
  voters.tie_breaker = term[4][1];
  voters.previous_tie_breaker = term[4][2];
  voters.cluster_size = read_cluster_size(term[4][3]);
  return voters;
}

std::vector<RingWeight> read_ring_weights(const Term& term) {
  std::vector<RingWeight> all;
  for (const Term& weight : term.elements()) {
    expect_shape(weight.is_tuple(3) && weight[0].is_atom(), "{Supervisor, Weight, Runs}");
    const std::int64_t count = weight[1].to_int64();
    expect_shape(count >= 0 && count <= kMaxRingWeight, "a weight of 0 to 16");
    all.push_back({weight[0], static_cast<unsigned>(count), weight[2].is_atom("true")});
  }
  if (!std::ranges::is_sorted(all, {}, &RingWeight::name))
    std::ranges::sort(all, {}, &RingWeight::name);
  return all;
}

View read_view(const Term& term) {
  expect_shape(term.is_tuple(3), "{Number, Members, Voters}");
  View view{read_view_number(term[0]), {}, read_voters(term[2])};
  for (const Term& member : term[1].elements()) {
    expect_shape(member.is_tuple(3) && member[0].is_atom(), "{Node, Since, Weights}");
    expect_shape(view.members.empty() || precedes(view.members.back().node, member[0]),
                 "members in the order of their names");
    view.members.push_back({member[0], read_view_number(member[1]), read_ring_weights(member[2])});
  }
  return view;
}

}  // namespace supervisorring
