#include "ownership/next_view.h"

#include <algorithm>
#include <tuple>

#include "crdt/mutation.h"

namespace supervisorring {

namespace {

template <class Predicate>
NodeSet members_where(const Promises& promises, Predicate holds) {
  NodeSet nodes;
  for (const auto& [node, promise] : promises)
    if (holds(promise)) nodes.insert(nodes.end(), node);
  return nodes;
}

// Where rings have merged, the one with the most voters goes on.
Voters latest_voters(const Promises& promises) {
  std::map<std::int64_t, Voters> rings;
  for (const auto& [node, promise] : promises)
    if (promise.voters.exist() && rings[promise.voters.ring].stamp < promise.voters.stamp)
      rings[promise.voters.ring] = promise.voters;
  Voters latest;
  for (const auto& [ring, voters] : rings)
    if (voters.current.size() > latest.current.size()) latest = voters;
  return latest;
}

// Tells whether the members are sure to have every acknowledged write. It is in the memory of all
// members of a view, which has a member in every quorum, or on the disks of a majority.
bool has_all_writes(const Promises& promises, const Voters& voters, const NodeSet& unsure) {
  // A change may begin before its members have caught up with what the previous set acknowledged.
  const Voters previous{voters.ring, voters.stamp, voters.previous, {}};
  if (!voters.has_quorum(unsure) && !previous.has_quorum(unsure)) return true;
  const auto recorded = [&](const Promise& promise) { return promise.voters.ring == voters.ring; };
  ViewNumber last = ViewNumber::none, complete = ViewNumber::none;
  for (const auto& [node, promise] : promises) {
    if (!recorded(promise)) continue;
    last = std::max(last, promise.installed);
    complete = std::max(complete, promise.complete);
  }
  return complete >= last && voters.has_quorum(members_where(promises, recorded));
}

std::optional<Error> check_quorum(const Promises& promises, const Voters& voters,
                                  std::vector<std::string>& warnings) {
  const NodeSet members = members_where(promises, [](const Promise&) { return true; });
  if (!voters.has_quorum(members) && mutated(Mutation::no_quorum)) return std::nullopt;
  if (!voters.has_quorum(members))
    return Error{to_text(to_term(members), 300) + " are no quorum of the voters " +
                 to_text(to_term(voters.current), 300)};
  const NodeSet wiped = members_where(promises, [&](const Promise& promise) {
    return promise.complete == ViewNumber::none || promise.voters.ring != voters.ring;
  });
  NodeSet absent;
  for (const NodeSet* set : {&voters.current, &voters.previous})
    for (const Term& voter : *set)
      if (!members.contains(voter)) absent.insert(voter);
  NodeSet unsure = absent;
  unsure.insert(wiped.begin(), wiped.end());
  if (has_all_writes(promises, voters, unsure)) return std::nullopt;
  // A write may be only on an absent voter and on a disk that is lost.
  const NodeSet intact = members_where(
      promises, [&](const Promise& promise) { return promise.voters.ring == voters.ring; });
  if (!absent.empty() && (!voters.has_quorum(wiped) || !voters.has_quorum(intact)))
    return Error{"the latest checkpoints may be only on " + to_text(to_term(absent), 300)};
  warnings.push_back("a quorum of the voters has restarted (" + to_text(to_term(wiped), 300) +
                     "): children go on from the newest checkpoints that the members have");
  return std::nullopt;
}

// A change is over when the members have caught up and synced in a view that had both sets.
Voters changed_voters(Voters voters, ViewNumber number, const Promises& promises,
                      const ViewRules& rules) {
  if (voters.changing()) {
    NodeSet caught_up = members_where(promises, [&](const Promise& promise) {
      return promise.voters == voters && promise.complete >= voters.stamp;
    });
    std::erase_if(caught_up, [&](const Term& node) { return !rules.synced.contains(node); });
    if (rules.last == voters.stamp && voters.has_quorum(caught_up)) voters.previous.clear();
    voters.stamp = number;
    return voters;
  }
  const NodeSet staying = members_where(promises, [](const Promise& p) { return !p.retires; });
  const NodeSet retiring = members_where(promises, [](const Promise& p) { return p.retires; });
  const Voters joint{voters.ring, number,
                     next_voters(voters.current, staying, retiring, rules.nodes), voters.current};
  const NodeSet members = members_where(promises, [](const Promise&) { return true; });
  return joint.current != voters.current && joint.has_quorum(members) ? joint : voters;
}

// Returns null if those who installed the last view have all forgotten who was in it.
const View* last_view(const Promises& promises, std::int64_t ring) {
  const View* last = nullptr;
  ViewNumber installed = ViewNumber::none;
  for (const auto& [node, promise] : promises) {
    if (promise.voters.ring != ring) continue;
    installed = std::max(installed, promise.installed);
    if (promise.view && (!last || last->number < promise.view->number)) last = &*promise.view;
  }
  return last && last->number == installed ? last : nullptr;
}

}  // namespace

NodeSet next_voters(const NodeSet& voters, const NodeSet& staying, const NodeSet& retiring,
                    const NodeSet& nodes) {
  NodeSet next = voters;
  for (const Term& node : staying)
    if (nodes.contains(node) && next.insert(node).second) return next;
  for (const Term& voter : voters) {
    const bool removed = !nodes.contains(voter) && !staying.contains(voter);
    if (voters.size() == 1 || !(removed || retiring.contains(voter))) continue;
    next.erase(voter);
    break;
  }
  return next;
}

Result<NextView> next_view(ViewNumber number, const Promises& promises, const ViewRules& rules) {
  NextView next{{number}, {}};
  // Until a view has been active, the voters may be those of a founding that did not complete.
  const bool was_active = std::ranges::any_of(
      promises, [](const auto& each) { return each.second.complete != ViewNumber::none; });
  if (rules.quorum && !was_active && 2 * promises.size() <= rules.cluster_size)
    return Error{"more than half of the " + std::to_string(rules.cluster_size) +
                 " nodes of cluster_size have to be up"};
  Voters before = rules.quorum ? latest_voters(promises) : Voters{};
  if (before.exist()) {
    if (auto error = check_quorum(promises, before, next.warnings)) return *error;
    next.view.voters = changed_voters(before, number, promises, rules);
    const NodeSet foreign = members_where(promises, [&](const Promise& promise) {
      return promise.voters.exist() && promise.voters.ring != before.ring;
    });
    if (!foreign.empty())
      next.warnings.push_back(to_text(to_term(foreign), 300) +
                              " come from another ring: the guarantees of quorum do not cover "
                              "children that ran in both");
  } else if (rules.quorum) {
    next.view.voters = {rules.new_ring, number, rules.nodes, {}};
    if (!next.view.voters.has_quorum(members_where(promises, [](const auto&) { return true; })))
      return Error{"a quorum of " + to_text(to_term(rules.nodes), 300) + " has to found the ring"};
  }
  const View* const last = last_view(promises, before.ring);
  for (const auto& [node, promise] : promises) {
    const View::Member* const was = last ? last->find(node) : nullptr;
    next.view.members.push_back({node, was ? was->since : number, promise.seats});
  }
  return next;
}

Term to_term(const Promise& promise) {
  return tuple(to_term(promise.installed), to_term(promise.complete),
               promise.view ? to_term(*promise.view) : atom("none"), to_term(promise.voters),
               to_term(promise.seats), Term::boolean(promise.retires));
}

Promise read_promise(const Term& term) {
  if (!term.is_tuple(6)) throw BadTerm("expected a promise of six elements");
  return {read_view_number(term[0]),
          read_view_number(term[1]),
          term[2].is_atom("none") ? std::nullopt : std::optional(read_view(term[2])),
          read_voters(term[3]),
          read_seats(term[4]),
          term[5].is_atom("true")};
}

}  // namespace supervisorring
