#include "cluster/views/autopilot.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "cluster/views/electorate.h"

namespace supervisorring {

namespace {

// If the new name is that of another voter, that one gets the old name.
void swap_names(Voters& voters, const Term& one, const Term& other) {
  const auto swapped = [&](const Term& name) {
    if (name == one) return other;
    return name == other ? one : name;
  };
  const auto swap_in = [&](NodeSet& set, Term& tie_breaker) {
    if (set.empty()) return;
    tie_breaker = swapped(tie_holder(set, tie_breaker));
    for (const Term& name : std::exchange(set, {})) set.insert(swapped(name));
    if (tie_breaker == *set.begin()) tie_breaker = Term();
  };
  swap_in(voters.current, voters.tie_breaker);
  swap_in(voters.previous, voters.previous_tie_breaker);
  for (const auto& [name, replica] : std::exchange(voters.replicas, {}))
    voters.replicas.emplace(swapped(name), replica);
}

// Two of three voters can write, but not two of four.
bool can_write(const NodeSet& voters, const Intentions& now) {
  const auto writes = [&](const Term& node) {
    return now.members.contains(node) && !now.failing.contains(node);
  };
  return 2 * std::ranges::count_if(voters, writes) > std::ssize(voters);
}

// Without a size, a ring shrinks as far as its members stop gracefully. One of three keeps its
// vote, or the crash of another one would leave the last to acknowledge writes by itself.
Term next_to_shrink(const Voters& voters, const Intentions& now) {
  NodeSet staying, going;
  for (const Term& node : voters.current)
    if (now.members.contains(node) && !now.stopping.contains(node)) staying.insert(node);
    else if (now.members.contains(node) || now.left.contains(node)) going.insert(node);
    else return {};

  const bool is_pair = voters.current.size() == 2;
  if (staying.empty() || going.empty() || (!is_pair && voters.has_quorum(staying))) return {};
  // Each change needs a quorum of the members, so the absent voters go first.
  return *std::ranges::min_element(going, {},
                                   [&](const Term& node) { return now.members.contains(node); });
}

// Returns the voter that is to go next, or [].
Term next_to_go(const Voters& voters, const Intentions& now, const NodeSet& removed) {
  const NodeSet& all = voters.current;
  const auto first = [&](const auto& holds) {
    const auto found = std::ranges::find_if(all, holds);
    return found == all.end() ? Term() : *found;
  };
  const auto count = [&](const auto& holds) {
    return static_cast<std::size_t>(std::ranges::count_if(all, holds));
  };
  const auto is_absent = [&](const Term& node) { return !now.members.contains(node); };
  const auto is_removed = [&](const Term& node) {
    return is_absent(node) && removed.contains(node);
  };
  const auto retires = [&](const Term& node) { return now.retiring.contains(node); };
  const auto stops = [&](const Term& node) { return now.stopping.contains(node); };
  const auto fails = [&](const Term& node) { return now.failing.contains(node); };

  if (all.size() == 1) return {};
  if (count(is_removed) > 0) return first(is_removed);
  const bool has_surplus = all.size() - count(retires) > voters.least();
  if (has_surplus && count(is_absent) > 0) return first(is_absent);
  if (count(retires) > 0) return first(retires);
  // If the others could write without this, the next change would give it its vote back.
  if (has_surplus && count(fails) > 0 && !can_write(all, now)) return first(fails);
  // When the whole cluster stops, all keep their votes, so that any majority can start it again.
  if (has_surplus && 2 * (all.size() - count(stops)) > voters.least()) return first(stops);
  return voters.cluster_size == 0 ? next_to_shrink(voters, now) : Term();
}

// The members that neither stop nor have been removed.
struct Staying {
  NodeSet beams, others;
};

Staying staying_members(const Voters& voters, const Intentions& now, const NodeSet& removed) {
  Staying staying;
  for (const Term& node : now.members)
    if (!now.stopping.contains(node) && (!removed.contains(node) || voters.current.contains(node)))
      (now.beams.contains(node) ? staying.beams : staying.others).insert(node);
  return staying;
}

// Returns the nodes that should get or lose a vote, the most urgent first.
std::vector<Term> wanted_changes(const Voters& voters, const Staying& staying, const Term& leaver) {
  std::vector<Term> changes, voting, waiting;
  for (const Term& node : staying.beams)
    if (!voters.current.contains(node)) changes.push_back(node);
  for (const Term& node : staying.others)
    (voters.current.contains(node) ? voting : waiting).push_back(node);

  const std::size_t votes = votes_of_c_nodes(staying.beams.size(), voters.least());
  // A C node waits for the vote of its predecessor, or the two could outvote the BEAM members.
  if (votes != SIZE_MAX) changes.push_back(leaver);
  if (voting.size() < votes && !waiting.empty()) changes.push_back(waiting.front());
  if (votes == SIZE_MAX) changes.push_back(leaver);
  if (voting.size() > votes) changes.push_back(voting.back());
  std::erase(changes, Term());
  return changes;
}

// The tie-break stays where it is, so that a visitor cannot take the quorum with it. It moves only
// to a BEAM that stays, from a voter that may be a C node. An odd set remembers whose it would be.
Term wanted_tie_breaker(const Voters& before, const NodeSet& next, const Intentions& now,
                        const Staying& staying) {
  const NodeSet& preferred = staying.beams.empty() ? now.beams : staying.beams;
  const bool has_only_beams = std::ranges::includes(now.beams, next, precedes);
  const Term holder = tie_holder(before.current, before.tie_breaker);

  const auto rank = [&](const Term& node) {
    return std::tuple(has_only_beams || preferred.contains(node), node == holder,
                      before.current.contains(node));
  };
  const auto best = std::ranges::max_element(next, {}, rank);
  return best == next.begin() ? Term() : *best;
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

std::size_t cluster_size_of(const Promises& promises) {
  std::size_t size = 0;
  for (const auto& [node, promise] : promises) size = std::max(size, promise.cluster_size);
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
  if (const std::size_t size = cluster_size_of(promises)) voters.cluster_size = size;
}

Intentions intentions_of(const Promises& promises, NodeSet beams) {
  return {members_of(promises),
          members_where(promises, [](const Promise& each) { return each.stops || each.retires; }),
          members_where(promises, [](const Promise& each) { return each.retires; }),
          std::move(beams), cluster_size_of(promises)};
}

std::optional<Voters> next_change(const Voters& voters, const Intentions& now,
                                  const NodeSet& removed) {
  const Staying staying = staying_members(voters, now, removed);
  const auto change_to = [&](NodeSet next) {
    Voters joint = voters;
    joint.previous = std::exchange(joint.current, std::move(next));
    joint.previous_tie_breaker =
        std::exchange(joint.tie_breaker, wanted_tie_breaker(voters, joint.current, now, staying));
    return joint.has_quorum(now.members) ? std::optional(joint) : std::nullopt;
  };
  for (const Term& node : wanted_changes(voters, staying, next_to_go(voters, now, removed))) {
    NodeSet next = voters.current;
    if (next.erase(node) == 0) next.insert(node);
    if (next.contains(node) && now.failing.contains(node) && !can_write(next, now)) continue;
    if (auto joint = change_to(std::move(next))) return joint;
  }
  if (voters.current.size() % 2 == 1 ||
      voters.tie_breaker == wanted_tie_breaker(voters, voters.current, now, staying))
    return std::nullopt;
  return change_to(voters.current);
}

}  // namespace supervisorring
