#include "cluster/views/next_view.h"

#include <algorithm>
#include <utility>

#include "cluster/crdt/mutation.h"
#include "cluster/views/autopilot.h"

namespace supervisorring {

namespace {

constexpr const char* kStartOrRemove =
    ", or use ringnode remove --force on those that are lost for good. Check the cookie first";

std::string listing(const NodeSet& nodes) { return to_text(to_term(nodes), 300); }

NodeSet absent_voters(const Voters& voters, const NodeSet& members) {
  NodeSet absent;
  for (const NodeSet* set : {&voters.current, &voters.previous})
    for (const Term& voter : *set)
      if (!members.contains(voter)) absent.insert(voter);
  return absent;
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
  if (!voters.has_quorum(unsure) && !voters.has_previous_quorum(unsure)) return true;
  const auto recorded = [&](const Promise& promise) { return promise.voters.ring == voters.ring; };
  ViewNumber last = ViewNumber::none, complete = ViewNumber::none;
  for (const auto& [node, promise] : promises) {
    if (!recorded(promise)) continue;
    last = std::max(last, promise.installed);
    complete = std::max(complete, promise.complete);
  }
  return complete >= last && voters.has_quorum(members_where(promises, recorded));
}

// All members of the last view have had its writes in memory, so one working disk has them.
bool are_all_disks_behind(const Promises& promises, const NodeSet& behind) {
  ViewNumber last = ViewNumber::none;
  for (const auto& [node, promise] : promises) last = std::max(last, promise.installed);
  return !mutated(Mutation::forget_unsynced) &&
         std::ranges::all_of(promises, [&](const auto& each) {
           return each.second.installed < last || behind.contains(each.first);
         });
}

// A doubtful member vouches for as little as one that has lost its disk.
std::optional<Error> check_quorum(Promises promises, const NodeSet& doubtful, const Voters& voters,
                                  const ViewRules& rules, std::vector<std::string>& warnings) {
  for (const Term& node : doubtful) promises.at(node) = {};
  const NodeSet members = members_of(promises);
  if (!voters.has_quorum(members) && mutated(Mutation::no_quorum)) return std::nullopt;
  if (!voters.has_quorum(members)) return Error{too_few_voters(voters, members)};
  // These members have lost their memory, and with it any write that was not synced.
  const NodeSet wiped = members_where(promises, [&](const Promise& promise) {
    return promise.complete == ViewNumber::none || promise.voters.ring != voters.ring;
  });
  const NodeSet absent = absent_voters(voters, members);
  NodeSet unsure = absent;
  unsure.insert(wiped.begin(), wiped.end());
  if (has_all_writes(promises, voters, unsure)) return std::nullopt;
  // A write may be only on an absent voter and on a disk that is lost.
  const NodeSet intact = members_where(
      promises, [&](const Promise& promise) { return promise.voters.ring == voters.ring; });
  if (!absent.empty() && (!voters.has_quorum(wiped) || !voters.has_quorum(intact) ||
                          are_all_disks_behind(promises, rules.behind)))
    return Error{"the latest checkpoints may be only on " + listing(absent) + "; start them" +
                 kStartOrRemove};
  // Nothing has been written yet, so nothing can be lost.
  if (rules.is_founding) return std::nullopt;
  // Each write is on the disks of a quorum, and so on one of these.
  if (rules.syncs && voters.has_quorum(intact)) return std::nullopt;
  warnings.push_back("a quorum of the voters has restarted (" + listing(wiped) +
                     "): children go on from the newest checkpoints that the members have");
  return std::nullopt;
}

// If the last voter is removed, the members vote from now on.
void force_out(Voters& voters, const Promises& promises, std::vector<std::string>& warnings) {
  for (const auto& [member, promise] : promises)
    for (const Term& node : promise.forced_out) {
      if (promises.contains(node) || !voters.includes(node)) continue;
      voters.current.erase(node);
      voters.previous.erase(node);
      voters.tie_breaker = voters.previous_tie_breaker = Term();
      warnings.push_back(to_text(node, 100) +
                         " is no voter any more, by force: the guarantees of quorum do not "
                         "cover what it has acknowledged, or does if it still runs");
    }
  if (voters.current.empty()) voters.current = members_of(promises);
}

// A change is over when the members have caught up and synced in a view that had both sets.
bool is_change_over(const Voters& voters, const Promises& promises, const ViewRules& rules) {
  NodeSet caught_up = members_where(promises, [&](const Promise& promise) {
    return promise.voters.names_only() == voters.names_only() && promise.complete >= voters.stamp;
  });
  std::erase_if(caught_up, [&](const Term& node) { return !rules.synced.contains(node); });
  return rules.last == voters.stamp && voters.has_quorum(caught_up);
}

// The disks that are left out may be a quorum of their own, which knows nothing of this view.
Succession succession_of(Voters voters, const Promises& promises) {
  const auto any = [&](const auto& holds) { return !members_where(promises, holds).empty(); };
  if (!voters.exist())
    return any([](const Promise& each) { return each.founding == Founding::ordered; })
               ? Succession::forks
               : Succession::continues;

  NodeSet recorded = members_of(promises);
  for (const Term& node : follow_renames(voters, promises)) recorded.erase(node);
  const auto is_forced = [&](const Term& node) {
    return !promises.contains(node) && voters.includes(node);
  };
  const bool uses_force =
      any([&](const Promise& each) { return std::ranges::any_of(each.forced_out, is_forced); });
  if (!uses_force && (voters.has_quorum(recorded) || mutated(Mutation::no_quorum)))
    return Succession::continues;

  const bool has_original =
      any([&](const Promise& each) { return each.voters.ring == voters.ring && !each.is_copy; });
  return has_original ? Succession::supersedes : Succession::forks;
}

// The view that ends a change begins the next. So voters that are not changing are as wanted.
Result<Voters> continued_voters(Voters voters, const Promises& promises, const ViewRules& rules,
                                std::vector<std::string>& warnings) {
  const NodeSet doubtful = follow_renames(voters, promises);
  force_out(voters, promises, warnings);
  if (auto error = check_quorum(promises, doubtful, voters, rules, warnings)) return *error;
  const NodeSet foreign = members_where(promises, [&](const Promise& promise) {
    return promise.voters.exist() && promise.voters.ring != voters.ring;
  });
  if (!foreign.empty())
    warnings.push_back(listing(foreign) +
                       " come from another ring: the guarantees of quorum do "
                       "not cover children that ran in both");
  // Until then, a quorum of the new set alone may lack a write.
  if (voters.changing() && !is_change_over(voters, promises, rules)) return voters;
  voters.previous.clear();
  voters.previous_tie_breaker = Term();
  record_replicas(voters, promises);
  Intentions intentions = intentions_of(promises, rules.beams);
  intentions.failing = rules.failing;
  intentions.left = rules.left;
  return next_change(voters, intentions, rules.removed).value_or(voters);
}

Result<Voters> founded_voters(Founding founding, const Promises& promises, const ViewRules& rules) {
  if (founding == Founding::manual && promises.contains(atom("nonode@nohost")))
    return Error{"no cluster has been founded. For a new, empty one, set bootstrap: :auto"};
  if (founding == Founding::manual)
    return Error{std::string("no cluster has been founded. ") + kCheckBeforeFounding +
                 "Only for a new, empty cluster, run ringnode bootstrap"};
  if (founding == Founding::forbidden)
    return Error{std::string("no voter of this cluster is up; start the voters. ") +
                 kCheckBeforeFounding + "Run ringnode bootstrap only if all are lost for good"};
  const NodeSet members = members_of(promises);
  // Absent nodes count too, so that two sides of a partition cannot both found the ring.
  const Voters voters{rules.new_ring, {}, founding == Founding::ordered ? members : rules.nodes};
  if (voters.has_quorum(members)) return voters;
  return Error{"a quorum of " + listing(rules.nodes) +
               " has to found the ring; start more of them. " + kCheckBeforeFounding +
               "Only for a new, empty cluster, run ringnode bootstrap"};
}

Result<Voters> next_voters(const Voters& before, ViewNumber number, const Promises& promises,
                           const ViewRules& rules, std::vector<std::string>& warnings) {
  const auto any = [&](const auto& holds) { return !members_where(promises, holds).empty(); };
  Founding founding = Founding::allowed;
  for (const auto& [node, promise] : promises) founding = std::max(founding, promise.founding);
  auto voters = before.exist() ? continued_voters(before, promises, rules, warnings)
                               : founded_voters(founding, promises, rules);
  if (!voters) return voters;
  // Until a view has been active, the voters may be those of a founding that did not complete.
  const bool is_trusted = (before.exist() && rules.is_founded) || founding == Founding::ordered ||
                          any([](const Promise& each) {
                            return each.complete != ViewNumber::none || !each.forced_out.empty();
                          });
  if (const std::size_t size = cluster_size_of(promises);
      !is_trusted && 2 * promises.size() <= size)
    return Error{too_few_nodes(promises.size(), size)};
  record_replicas(*voters, promises);
  if (any([](const Promise& each) { return each.replica == ReplicaId::none; }))
    *voters = voters->names_only();
  voters->stamp = number;
  return voters;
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

std::string too_few_nodes(std::size_t up, std::size_t cluster_size) {
  return std::to_string(up) + " of " + std::to_string(cluster_size) + " nodes " +
         (up == 1 ? "is" : "are") + " up, which is no quorum; connect " +
         std::to_string(cluster_size / 2 + 1 - up) + " more or set cluster_size" +
         (up == 1 ? std::string(". ") + kCheckBeforeFounding +
                        "If discovery lists only ready nodes, found a new cluster by running "
                        "ringnode bootstrap on one node"
                  : "");
}

std::string too_few_voters(const Voters& voters, const NodeSet& up) {
  const NodeSet absent = absent_voters(voters, up);
  const std::size_t all = absent_voters(voters, {}).size(), present = all - absent.size();
  return std::to_string(present) + " of " + std::to_string(all) + " voters " +
         (present == 1 ? "is" : "are") + " up, which is no quorum; start or reconnect " +
         listing(absent) + kStartOrRemove;
}

Result<NextView> next_view(ViewNumber number, const Promises& promises, const ViewRules& rules) {
  NextView next{{number}, {}};
  const Voters before = rules.quorum ? latest_voters(promises) : Voters{};
  if (rules.quorum) {
    auto voters = next_voters(before, number, promises, rules, next.warnings);
    if (!voters) return Error{voters.error()};
    next.view.voters = std::move(*voters);
    next.succession = succession_of(before, promises);
    next.overruled.view = before.stamp;
    for (const auto& [node, replica] : before.replicas) next.overruled.voters.insert(replica);
  }
  const View* const last = last_view(promises, before.ring);
  for (const auto& [node, promise] : promises) {
    const View::Member* const was = last ? last->find(node) : nullptr;
    // A member that is not known to have been in the last view starts anew, which fences it.
    next.view.members.push_back({node, was ? was->since : number, promise.weights});
  }
  return next;
}

}  // namespace supervisorring
