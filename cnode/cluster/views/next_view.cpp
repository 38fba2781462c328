#include "cluster/views/next_view.h"

#include <algorithm>
#include <utility>

#include "cluster/crdt/mutation.h"

namespace supervisorring {

namespace {

std::string listing(const NodeSet& nodes) { return to_text(to_term(nodes), 300); }

NodeSet absent_voters(const Voters& voters, const NodeSet& members) {
  NodeSet absent;
  for (const NodeSet* set : {&voters.current, &voters.previous})
    for (const Term& voter : *set)
      if (!members.contains(voter)) absent.insert(voter);
  return absent;
}

std::string advise_force(const NodeSet& lost, const NodeSet& members) {
  std::string commands;
  for (const Term& node : lost)
    commands += std::string(commands.empty() ? "" : " and ") + "ringnode remove --force --name " +
                std::string(members.begin()->atom_name()) + " " + std::string(node.atom_name());
  return std::string(". ") + kConditionOfForce + ", accept the loss with " + commands;
}

std::string why_copies_wait(const NodeSet& copies) {
  return "the data directories of " + listing(copies) +
         " are copies under new names, which have no vote. To join the cluster of the originals, "
         "check join or your discovery. Only for a separate cluster, or if the originals are gone "
         "for good, connect all copies and run ringnode bootstrap --name " +
         std::string(copies.begin()->atom_name());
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

// The voters that vouch for nothing.
struct MissingVoters {
  NodeSet absent;
  NodeSet replaced;  // They run on another disk, an empty one, or one that has gone back in time.
  NodeSet copied;    // They run under a new name on a copy, so the original may be running too.
};

MissingVoters find_missing(Voters& voters, const Promises& promises, const ViewRules& rules) {
  const NodeSet doubtful = follow_renames(voters, promises);
  MissingVoters missing{.absent = absent_voters(voters, members_of(promises))};
  for (const auto& [node, promise] : promises) {
    // A disk also lacks the voters before the founding is complete, and after they were dissolved.
    const bool is_emptied = promise.voters.ring != voters.ring && rules.is_founded &&
                            promise.founding != Founding::resumed;
    if (doubtful.contains(node) && voters.name_of(promise.replica) == node)
      missing.copied.insert(node);
    else if (voters.includes(node) && (doubtful.contains(node) || is_emptied))
      missing.replaced.insert(node);
  }
  return missing;
}

// Tells whether the members may go on without a command.
bool may_go_on(Promises promises, const MissingVoters& missing, const Voters& voters,
               const ViewRules& rules, std::vector<std::string>& warnings) {
  for (const NodeSet* const set : {&missing.replaced, &missing.copied})
    for (const Term& node : *set) promises.at(node) = {};
  const NodeSet members = members_of(promises);
  if (!voters.has_quorum(members)) return mutated(Mutation::no_quorum);
  // These members have lost their memory, and with it any write that was not synced.
  const NodeSet wiped = members_where(promises, [&](const Promise& promise) {
    return promise.complete == ViewNumber::none || promise.voters.ring != voters.ring;
  });
  NodeSet unsure = missing.absent;
  unsure.insert(wiped.begin(), wiped.end());
  if (has_all_writes(promises, voters, unsure)) return true;
  // A write may be only on an absent voter and on a disk that is lost.
  const NodeSet intact = members_where(
      promises, [&](const Promise& promise) { return promise.voters.ring == voters.ring; });
  if (!missing.absent.empty() && (!voters.has_quorum(wiped) || !voters.has_quorum(intact) ||
                                  are_all_disks_behind(promises, rules.behind)))
    return false;
  // Nothing has been written yet, so nothing can be lost.
  if (rules.unused_ring == voters.ring) return true;
  // Each write is on the disks of a quorum, and so on one of these.
  if (rules.syncs && voters.has_quorum(intact)) return true;
  if (rules.keeps_states && !voters.has_quorum(without(members, missing.replaced)) &&
      !mutated(Mutation::lost_disks_go_on))
    return false;
  warnings.push_back("a quorum of the voters has restarted (" + listing(wiped) +
                     "): children go on from the newest checkpoints that the members have");
  return true;
}

// Force has to name every voter whose disk is missing, since any of them may have the only copy of
// a write. So all remaining voters are in the view, and no tie-break is involved.
std::optional<Error> force_out(Voters& voters, const MissingVoters& missing,
                               const Promises& promises, std::vector<std::string>& warnings) {
  const NodeSet members = members_of(promises);
  NodeSet lost = missing.absent;
  lost.insert(missing.replaced.begin(), missing.replaced.end());
  NodeSet unnamed = lost;
  for (const auto& [node, promise] : promises) unnamed = without(unnamed, promise.forced_out);
  if (mutated(Mutation::force_of_one) && unnamed != lost) unnamed.clear();
  if (!unnamed.empty() && !voters.has_quorum(members))
    return Error{too_few_voters(voters, members, unnamed)};
  if (!unnamed.empty() && missing.absent.empty())
    return Error{"the latest checkpoints may be only on the former disks of " + listing(lost) +
                 "; start them on those" + advise_force(unnamed, members)};
  if (!unnamed.empty())
    return Error{"the latest checkpoints may be only on " + listing(missing.absent) +
                 "; start them" + advise_force(unnamed, members)};

  voters.current = without(voters.current, lost);
  voters.previous = without(voters.previous, lost);
  voters.tie_breaker = voters.previous_tie_breaker = Term();
  if (voters.current.empty()) voters.current = members;
  for (const Term& node : lost)
    warnings.push_back(to_text(node, 100) +
                       " is no voter any more, by force: the guarantees of quorum do not cover "
                       "what it has acknowledged, or does if it still runs");
  return std::nullopt;
}

// The disks that are left out may be a quorum of their own, which knows nothing of this view.
Result<Succession> admit(Voters& voters, const Promises& promises, const ViewRules& rules,
                         std::vector<std::string>& warnings) {
  const MissingVoters missing = find_missing(voters, promises, rules);
  const NodeSet originals = without(members_of(promises), missing.copied);
  if (!may_go_on(promises, missing, voters, rules, warnings)) {
    if (auto error = force_out(voters, missing, promises, warnings)) return *error;
  } else if (voters.has_quorum(without(originals, missing.replaced)) ||
             (missing.copied.empty() && (rules.keeps_states || missing.replaced.empty()) &&
              !mutated(Mutation::lost_disks_go_on))) {
    return Succession::continues;
  }

  // The originals may be running, or may have gone on since they were copied.
  const bool is_ordered = std::ranges::any_of(promises, [](const auto& each) {
    return each.second.founding == Founding::ordered || !each.second.forced_out.empty();
  });
  if (!missing.copied.empty() && !is_ordered && !mutated(Mutation::copies_found))
    return Error{why_copies_wait(missing.copied)};

  const bool has_original = std::ranges::any_of(promises, [&](const auto& each) {
    return each.second.voters.ring == voters.ring && !each.second.is_copy;
  });
  return has_original && missing.copied.empty() ? Succession::supersedes : Succession::forks;
}

// A change is over when the members have caught up and synced in a view that had both sets.
bool is_change_over(const Voters& voters, const Promises& promises, const ViewRules& rules) {
  NodeSet caught_up = members_where(promises, [&](const Promise& promise) {
    return promise.voters.names_only() == voters.names_only() && promise.complete >= voters.stamp;
  });
  std::erase_if(caught_up, [&](const Term& node) { return !rules.synced.contains(node); });
  return rules.last == voters.stamp && voters.has_quorum(caught_up);
}

// The view that ends a change begins the next. So voters that are not changing are as wanted.
Voters continued_voters(Voters voters, const Promises& promises, const ViewRules& rules,
                        std::vector<std::string>& warnings) {
  const NodeSet foreign = members_where(promises, [&](const Promise& promise) {
    return promise.voters.exist() && promise.voters.ring != voters.ring;
  });
  if (!foreign.empty())
    warnings.push_back(listing(foreign) +
                       " come from another ring: the guarantees of quorum do "
                       "not cover children that ran in both");

  const Intentions intentions = intentions_of(promises, rules.beams);
  voters = with_current_marks(std::move(voters), intentions, rules.voters);
  // Until then, a quorum of the new set alone may lack a write.
  if (voters.changing() && !is_change_over(voters, promises, rules)) return voters;
  voters.previous.clear();
  voters.previous_tie_breaker = Term();
  record_replicas(voters, promises);
  return next_change(voters, intentions, rules.voters).value_or(voters);
}

Result<Voters> founded_voters(Founding founding, const Promises& promises, const ViewRules& rules) {
  if (founding == Founding::manual)
    return Error{std::string(kNotFounded) + ". " + kCheckBeforeFounding +
                 "Only for a new, empty cluster, run ringnode bootstrap"};
  if (founding == Founding::forbidden)
    return Error{std::string("no voter of this cluster is up; start the voters. ") +
                 kCheckBeforeFounding + "Run ringnode bootstrap only if all are lost for good"};
  const NodeSet members = members_of(promises);
  // Without voters, the member that stopped last may have acknowledged writes by itself.
  const auto has_served = [](const Promise& each) { return each.complete != ViewNumber::none; };
  if (const NodeSet absent = without(rules.nodes, members);
      founding == Founding::resumed && !absent.empty() &&
      members_where(promises, has_served).empty())
    return Error{"the latest states may be on " + listing(absent) +
                 ", so start that. Only if it is gone for good, run ringnode bootstrap"};
  // Absent nodes count too, so that two sides of a partition cannot both found the ring.
  const Voters voters{rules.new_ring, {}, founding == Founding::ordered ? members : rules.nodes};
  if (voters.has_quorum(members)) return voters;
  return Error{"a quorum of " + listing(rules.nodes) +
               " has to found the ring; start more of them. " + kCheckBeforeFounding +
               "Only for a new, empty cluster, run ringnode bootstrap"};
}

// It also gives `next` its succession and its warnings.
Result<Voters> next_voters(Voters before, const Promises& promises, const ViewRules& rules,
                           NextView& next) {
  const auto any = [&](const auto& holds) { return !members_where(promises, holds).empty(); };
  Founding founding = Founding::allowed;
  for (const auto& [node, promise] : promises) founding = std::max(founding, promise.founding);
  const Result<Succession> succession = before.exist()
                                            ? admit(before, promises, rules, next.warnings)
                                        : founding == Founding::ordered ? Succession::forks
                                                                        : Succession::continues;
  if (!succession) return Error{succession.error()};
  next.succession = *succession;

  auto voters = before.exist() ? continued_voters(before, promises, rules, next.warnings)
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
  voters->stamp = next.view.number;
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

std::string too_few_voters(const Voters& voters, const NodeSet& up, const NodeSet& unnamed) {
  const NodeSet absent = absent_voters(voters, up);
  const std::size_t all = absent_voters(voters, {}).size(), present = all - absent.size();
  return std::to_string(present) + " of " + std::to_string(all) + " voters " +
         (present == 1 ? "is" : "are") + " up, which is no quorum; start or reconnect " +
         listing(absent) + ", and check their cookie" +
         advise_force(unnamed.empty() ? absent : unnamed, up);
}

Result<NextView> next_view(ViewNumber number, const Promises& promises, const ViewRules& rules) {
  NextView next{{number}, {}};
  const Voters before = rules.quorum ? latest_voters(promises) : Voters{};
  if (rules.quorum) {
    auto voters = next_voters(before, promises, rules, next);
    if (!voters) return Error{voters.error()};
    next.view.voters = std::move(*voters);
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
