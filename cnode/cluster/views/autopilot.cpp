#include "cluster/views/autopilot.h"

#include <algorithm>
#include <array>
#include <functional>
#include <tuple>
#include <utility>

#include "cluster/crdt/mutation.h"
#include "cluster/views/electorate.h"

namespace supervisorring {

namespace {

// If the new name is that of another voter, that one gets the old name.
void swap_names(Voters& voters, const Term& one, const Term& other) {
  const auto swapped = [&](const Term& name) {
    if (name == one) return other;
    return name == other ? one : name;
  };
  const auto swap_in = [&](NodeSet& set) {
    for (const Term& name : std::exchange(set, {})) set.insert(swapped(name));
  };
  const auto swap_with_tie = [&](NodeSet& set, Term& tie_breaker) {
    if (set.empty()) return;
    tie_breaker = swapped(tie_holder(set, tie_breaker));
    swap_in(set);
    if (tie_breaker == *set.begin()) tie_breaker = Term();
  };

  swap_with_tie(voters.current, voters.tie_breaker);
  swap_with_tie(voters.previous, voters.previous_tie_breaker);
  swap_in(voters.marks.stopped);
  swap_in(voters.marks.newcomers);
  for (const auto& [name, replica] : std::exchange(voters.replicas, {}))
    voters.replicas.emplace(swapped(name), replica);
}

bool stops(const Promise& promise) { return promise.stop != Stopping::no || promise.retires; }

Term first_of(const NodeSet& nodes) { return nodes.empty() ? Term() : *nodes.begin(); }

// Chooses one change by the rules in the header. Each function for a rule returns a node, or [].
class VoterChange {
 public:
  VoterChange(const Voters& voters, const Intentions& now, const VoterFacts& facts)
      : voters_(voters), now_(now), facts_(facts) {}

  std::optional<Voters> choose() const;

 private:
  std::array<Term, 5> candidates() const;
  Term leaver() const;
  Term surplus_stopper() const;
  Term leaver_of_pair() const;
  Term stopped_leaver() const;

  bool can_write(const NodeSet& voters) const;
  Term tie_breaker_for(const NodeSet& next) const;
  VoterMarks marks_for(const NodeSet& next, const Term& changed) const;
  std::optional<Voters> change_to(const NodeSet& next, VoterMarks) const;

  const Voters& voters_;
  const Intentions& now_;
  const VoterFacts& facts_;
  const NodeSet& all_ = voters_.current;
  const NodeSet absent_ = without(all_, now_.members);
  // A member that has been removed is about to leave, and gets no new vote.
  const NodeSet staying_ =
      without(without(now_.members, now_.stopping), without(facts_.removed, all_));
  const NodeSet staying_beams_ = common(staying_, now_.beams);
  const bool has_surplus_ = without(all_, now_.retiring).size() > voters_.least();
};

std::optional<Voters> VoterChange::choose() const {
  for (const Term& node : candidates()) {
    if (node.is_nil()) continue;

    NodeSet next = all_;
    if (next.erase(node) == 0) next.insert(node);
    if (next.contains(node) && facts_.failing.contains(node) && !can_write(next)) continue;
    if (auto joint = change_to(next, marks_for(next, node))) return joint;
  }

  // An odd set has no ties.
  if (all_.size() % 2 == 1 || voters_.tie_breaker == tie_breaker_for(all_)) return std::nullopt;
  return change_to(all_, voters_.marks);
}

// Returns the nodes that should get or lose a vote, the most urgent first.
std::array<Term, 5> VoterChange::candidates() const {
  const NodeSet c_nodes = without(staying_, now_.beams), voting = common(c_nodes, all_);
  const std::size_t votes = votes_of_c_nodes(staying_beams_.size(), voters_.least());
  const NodeSet new_beams = without(staying_beams_, all_);
  const Term sound_beam = first_of(without(new_beams, facts_.failing));
  const Term new_beam = sound_beam.is_nil() ? first_of(new_beams) : sound_beam;
  const Term new_c_node = voting.size() < votes ? first_of(without(c_nodes, all_)) : Term();
  const Term surplus_c_node = voting.size() > votes ? *voting.rbegin() : Term();

  // As one of three, the absent voter would keep its vote, and the other two would both be needed.
  const bool admits_third = all_.size() == 2 && !(new_beam.is_nil() && new_c_node.is_nil());
  const bool drops_absent =
      admits_third && voters_.cluster_size == 0 && !mutated(Mutation::absent_of_pair_stays);
  const Term absent = drops_absent ? first_of(absent_) : Term();

  // A C node waits for the vote of its predecessor, or the two could outvote the BEAM members.
  if (votes != SIZE_MAX) return {absent, new_beam, leaver(), new_c_node, surplus_c_node};
  return {absent, new_beam, new_c_node, leaver(), Term()};
}

Term VoterChange::leaver() const {
  if (all_.size() == 1) return {};

  const Term removed = first_of(common(absent_, facts_.removed));
  const Term surplus = has_surplus_ ? first_of(absent_) : Term();
  const Term retiring = first_of(common(all_, now_.retiring));
  for (const Term& node : {removed, surplus, retiring, surplus_stopper()})
    if (!node.is_nil()) return node;

  // When the whole cluster stops, all keep their votes, so that any majority can start it again.
  if (voters_.cluster_size > 0 || common(all_, staying_).empty()) return {};
  return all_.size() == 2 ? leaver_of_pair() : stopped_leaver();
}

Term VoterChange::surplus_stopper() const {
  if (!has_surplus_) return {};

  // If the others could write without this, the next change would give it its vote back.
  const NodeSet failing = common(all_, facts_.failing);
  if (!failing.empty() && !can_write(all_)) return first_of(failing);

  const bool do_most_stop = 2 * without(all_, now_.stopping).size() <= voters_.least();
  return do_most_stop ? Term() : first_of(common(all_, now_.stopping));
}

// One disk of a pair may acknowledge writes anyway, so the cause of the stop does not matter.
Term VoterChange::leaver_of_pair() const {
  // While both are up, each write would wait for both disks.
  const NodeSet failing = common(all_, facts_.failing);
  if (failing.size() == 1 && absent_.empty() && now_.stopping.empty()) return first_of(failing);

  const Term stopping = first_of(common(all_, now_.stopping));
  return stopping.is_nil() ? first_of(common(all_, voters_.marks.stopped)) : stopping;
}

Term VoterChange::stopped_leaver() const {
  const NodeSet going = without(all_, staying_);
  if (going.empty() || !without(going, voters_.marks.stopped).empty()) return {};

  const bool is_replaced = !voters_.marks.newcomers.empty();
  const bool is_needed = !voters_.has_quorum(staying_);
  const bool is_overdue = !common(absent_, facts_.overdue.stopped).empty();
  if (!is_needed && (!(is_replaced || is_overdue) || mutated(Mutation::stopped_vote_stays)))
    return {};

  // Each change needs a quorum of the members, so the absent voters go first.
  return first_of(absent_.empty() ? going : absent_);
}

// Two of three voters can write, but not two of four.
bool VoterChange::can_write(const NodeSet& voters) const {
  return 2 * without(common(voters, now_.members), facts_.failing).size() > voters.size();
}

// The tie-break stays where it is, so that a visitor cannot take the quorum with it. It moves only
// to a BEAM that stays, from a voter that may be a C node. An odd set remembers whose it would be.
Term VoterChange::tie_breaker_for(const NodeSet& next) const {
  const NodeSet& preferred = staying_beams_.empty() ? now_.beams : staying_beams_;
  const bool has_only_beams = without(next, now_.beams).empty();
  const Term holder = tie_holder(all_, voters_.tie_breaker);

  const auto rank = [&](const Term& node) {
    return std::tuple(has_only_beams || preferred.contains(node), node == holder,
                      all_.contains(node));
  };
  const auto best = std::ranges::max_element(next, {}, rank);
  return best == next.begin() ? Term() : *best;
}

VoterMarks VoterChange::marks_for(const NodeSet& next, const Term& changed) const {
  VoterMarks marks = voters_.marks;
  NodeSet& newcomers = marks.newcomers;
  if (next.contains(changed)) newcomers.insert(changed);
  // The voter that goes has been replaced by a newcomer, unless it is one.
  else if (newcomers.erase(changed) == 0 && !newcomers.empty()) newcomers.erase(newcomers.begin());

  // A deploy at most doubles a cluster, so this one grows.
  if (2 * newcomers.size() > next.size()) newcomers.clear();
  return marks;
}

std::optional<Voters> VoterChange::change_to(const NodeSet& next, VoterMarks marks) const {
  Voters joint = voters_;
  joint.previous = std::exchange(joint.current, next);
  joint.previous_tie_breaker = std::exchange(joint.tie_breaker, tie_breaker_for(next));
  joint.marks = std::move(marks);
  return joint.has_quorum(now_.members) ? std::optional(joint) : std::nullopt;
}

}  // namespace

NodeSet follow_renames(Voters& voters, const Promises& promises) {
  NodeSet doubtful;
  const auto recorded = voters.replicas;
  for (const auto& voter : recorded) {
    const auto is_certain = [&](const Promises::value_type& each) {
      return each.first == voter.first ||
             (!each.second.is_copy && each.second.voters.name_of(voter.second) == voter.first);
    };
    const auto rank = [&](const Promises::value_type& each) {
      return std::tuple(each.first == voter.first, is_certain(each), each.second.installed);
    };
    const Promises::value_type* holder = nullptr;
    for (const auto& each : promises)
      if (each.second.replica == voter.second && each.second.voters.ring == voters.ring &&
          (holder == nullptr || rank(*holder) < rank(each)))
        holder = &each;
    if (holder == nullptr) continue;
    if (!is_certain(*holder)) doubtful.insert(holder->first);
    if (const Term name = voters.name_of(voter.second); name != holder->first)
      swap_names(voters, name, holder->first);
  }
  for (const auto& [node, replica] : voters.replicas) {
    const auto promise = promises.find(node);
    if (promise != promises.end() && promise->second.replica != ReplicaId::none &&
        promise->second.replica != replica)
      doubtful.insert(node);
  }
  return doubtful;
}

// The setting of a member that stops would keep it from giving up its own vote.
std::size_t cluster_size_of(const Promises& promises) {
  const NodeSet stopping = members_where(promises, stops);
  std::size_t size = 0;
  for (const auto& [node, promise] : promises)
    if (!stopping.contains(node) || stopping.size() == promises.size())
      size = std::max(size, promise.cluster_size);
  return size;
}

// A member that brings the replica id of another one draws a new id when it installs the view.
void record_replicas(Voters& voters, const Promises& promises) {
  std::erase_if(voters.replicas, [&](const auto& each) {
    const auto promise = promises.find(each.first);
    return !voters.includes(each.first) ||
           (promise != promises.end() && promise->second.replica != each.second);
  });
  std::set<ReplicaId> taken{ReplicaId::none};
  for (const auto& [node, replica] : voters.replicas) taken.insert(replica);
  for (const auto& [node, promise] : promises)
    if (voters.includes(node) && taken.insert(promise.replica).second)
      voters.replicas.emplace(node, promise.replica);

  const std::size_t size = cluster_size_of(promises);
  if (size > 0 || !mutated(Mutation::size_of_visitor_stays)) voters.cluster_size = size;
}

Intentions intentions_of(const Promises& promises, NodeSet beams) {
  const auto is_graceful = [](const Promise& each) {
    return stops(each) && (each.stop != Stopping::after_fault || mutated(Mutation::fault_is_stop));
  };
  return {.members = members_of(promises),
          .stopping = members_where(promises, stops),
          .graceful = members_where(promises, is_graceful),
          .retiring = members_where(promises, std::mem_fn(&Promise::retires)),
          .beams = std::move(beams),
          .cluster_size = cluster_size_of(promises)};
}

Voters with_current_marks(Voters voters, const Intentions& now, const VoterFacts& facts) {
  VoterMarks& marks = voters.marks;
  // A leader of release 0.10 stores no marks, so what this one has seen counts too.
  marks.stopped.insert(facts.left.begin(), facts.left.end());
  marks.stopped = without(marks.stopped, now.members);
  marks.stopped.insert(now.graceful.begin(), now.graceful.end());

  marks.stopped = common(marks.stopped, voters.current);
  marks.newcomers = without(common(marks.newcomers, voters.current), facts.overdue.newcomers);
  return voters;
}

std::optional<Voters> next_change(const Voters& voters, const Intentions& now,
                                  const VoterFacts& facts) {
  return VoterChange(voters, now, facts).choose();
}

}  // namespace supervisorring
