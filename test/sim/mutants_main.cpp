// ringsim_mutants: proves that the simulator's checkers find the faults that they are for.
//
// Lives seeds with each deliberately broken core (cluster/crdt/mutation.h) until the named checker
// reports. The core as it is has to pass that same life. Exit status 0: this is so for all of them.
//
//   ringsim_mutants [PART [SEEDS]]   the mutants with PART in their name, for so many seeds each
//   ringsim_mutants recoveries DEPTH searches for the mutants of the recoveries anew
//   ringsim_mutants recoveries STEPS tries that sequence on them
#include <cstdio>
#include <cstdlib>
#include <string_view>

#include "cluster/crdt/mutation.h"
#include "history.h"
#include "meeting.h"
#include "recovery_search.h"
#include "scenario.h"

namespace supervisorring {
Mutation current_mutation = Mutation::none;
}

namespace {

using namespace supervisorring;
using namespace supervisorring::sim;

struct Mutant {
  Mutation mutation;
  const char* name;
  const char* checker;
  std::uint64_t seed;  // at which it was caught; a change of the product may move that
  ScenarioOptions life;
};

const ScenarioOptions kCalm{.calm = true};
const ScenarioOptions kKeepAll{.stateful = true, .saves = true};
const ScenarioOptions kQuorum{.stateful = true, .quorum = true, .saves = true};
const ScenarioOptions kQuorumUnsaved{.stateful = true, .quorum = true};
const ScenarioOptions kOnlyCheckpoints{
    .beams = 3, .calm = true, .saves = true, .registered = false, .migrates = false};
const ScenarioOptions kOneBeam{.beams = 1,
                               .servers = true,
                               .mixed = true,
                               .cluster_size = 1,
                               .quorum = true,
                               .registered = false,
                               .migrates = false,
                               .states_on_disk = true,
                               .passivate_after = std::chrono::milliseconds(500)};
const ScenarioOptions kWrongClocks{.steps = 8,
                                   .beams = 1,
                                   .servers = true,
                                   .bank = Bank::sound,
                                   .clock_faults = true,
                                   .cluster_size = 3,
                                   .quorum = true,
                                   .registered = false,
                                   .migrates = false,
                                   .states_on_disk = true,
                                   .passivate_after = std::chrono::milliseconds(500)};
const ScenarioOptions kDisks{.servers = true,
                             .bank = Bank::sound,
                             .disk_faults = true,
                             .cluster_size = 3,
                             .quorum = true,
                             .registered = false,
                             .migrates = false,
                             .states_on_disk = true,
                             .passivate_after = std::chrono::seconds(3)};

const ScenarioOptions kDisasters{.beams = 1,
                                 .servers = true,
                                 .disasters = true,
                                 .cluster_size = 3,
                                 .quorum = true,
                                 .registered = false,
                                 .migrates = false,
                                 .states_on_disk = true,
                                 .passivate_after = std::chrono::milliseconds(500)};

ScenarioOptions lasting_faults(bool is_busy) {
  ScenarioOptions options = kDisks;
  options.lasting = true;
  options.busy = is_busy;
  return options;
}
const ScenarioOptions kLasting = lasting_faults(false), kBusy = lasting_faults(true);

// The rules are those of ownership and handoffs.
const Mutant kMutants[] = {
    {Mutation::start_unasked, "rule 1: start before all have declared", "logs", 1, kCalm},
    {Mutation::no_probe, "rule 2: a leaver is taken for down", "logs", 1, kCalm},
    {Mutation::no_fencing, "rule 3: no fencing", "updates", 97, kQuorum},
    {Mutation::early_read, "rule 4: read before the pause", "logs", 8, kOnlyCheckpoints},
    {Mutation::repeat_call, "rule 5: a call is sent again", "at most once", 4, kKeepAll},
    {Mutation::stop_after_failure, "rule 6: stop after a failed handoff", "updates", 3, kCalm},
    {Mutation::no_quorum, "rule 7: a view without a quorum", "updates", 3, kQuorum},
    {Mutation::no_merge, "rule 8: diverged states are not merged", "updates", 21, kKeepAll},
    {Mutation::blame_after_pause, "rule 9: blame after a pause", "logs", 421, kCalm},
    {Mutation::equal_votes, "C nodes vote as BEAMs do", "c nodes", 1, kOneBeam},
    {Mutation::no_read_lease, "reads need no lease", "reads", 1, kOneBeam},
    {Mutation::own_clock, "clocks: each member believes its own", "clocks", 4, kWrongClocks},
    {Mutation::stored_times, "clocks: stored times are believed", "clocks", 4, kWrongClocks},
    {Mutation::best_disk, "disks: the best one bounds a loss", "servers", 3, kDisks},
    {Mutation::unsynced_messages, "disks: messages leave from memory", "servers", 3, kDisks},
    {Mutation::forget_unsynced, "disks: a stop forgets unsynced writes", "servers", 1, kDisks},
    // The members report this loss themselves, before a read can show it.
    {Mutation::trust_old_disk, "disks: an old copy counts", "logs", 15, kDisks},
    {Mutation::await_all_disks, "disks: a view waits for all", "one disk", 3, kDisks},
    {Mutation::transitive_links, "lasting: links are transitive", "service", 2, kLasting},
    {Mutation::endless_delta, "lasting: a delta never ends", "catch-up", 4, kBusy},
    {Mutation::mutual_reliance, "lasting: copies rely on each other", "copies", 22, kLasting},
    {Mutation::any_source, "lasting: an old copy replaces a file", "copies", 9, kLasting},
    {Mutation::same_cluster, "disasters: force draws no new id", "serves", 1, kDisasters},
    {Mutation::merge_superseded, "disasters: old disks are merged", "serves", 1, kDisasters},
    {Mutation::merge_unrelated, "disasters: a restored one merges", "serves", 5, kDisasters},
    {Mutation::join_either, "disasters: a new node joins either", "newcomer", 6, kDisasters},
    {Mutation::stale_base, "splices: only the base is read", "reads", 1, kOneBeam},
    {Mutation::stop_before_start, "stop before start in a move", "updates", 1, kCalm},
    {Mutation::start_before_answer, "start before the first answer", "logs", 1, kCalm},
    {Mutation::wall_clock, "wall-clock timestamps", "converged", 139, {}},
    {Mutation::no_compaction, "no compaction", "sets", 1, {}},
    {Mutation::no_self_re_add, "no self re-add", "self", 14, {.legacy = 2}},
};

ScenarioResult live(const Mutant& mutant, std::uint64_t seed, Mutation mutation) {
  current_mutation = mutation;
  ScenarioOptions options = mutant.life;
  options.seed = seed;
  options.nodes = 3 + static_cast<int>(seed % 4);
  return Scenario(options).run();
}

bool caught(const Mutant& mutant, std::uint64_t seeds) {
  std::string others;
  for (std::uint64_t seed = mutant.seed; seed < mutant.seed + seeds; ++seed) {
    const ScenarioResult result = live(mutant, seed, mutant.mutation);
    if (!result.failure) continue;
    const std::string at = "seed " + std::to_string(seed) + ": ";
    if (result.checker != mutant.checker) {
      others += "\n  " + at + *result.failure;
      continue;
    }
    const auto sound = live(mutant, seed, Mutation::none).failure;
    if (sound) std::printf("FAILED: the core as it is, %s%s\n", at.c_str(), sound->c_str());
    else std::printf("%s: caught at %s%s\n", mutant.name, at.c_str(), result.failure->c_str());
    return !sound;
  }
  std::printf(
      "FAILED: %s: expected the checker `%s` to report within %llu seeds; what was reported:%s\n",
      mutant.name, mutant.checker, static_cast<unsigned long long>(seeds),
      others.empty() ? " nothing" : others.c_str());
  return false;
}

// The search of recovery_search.h has found these sequences.
struct RecoveryMutant {
  Mutation mutation;
  const char *name, *rule, *steps;
};
constexpr const char* kForcedMinority = "cut:ab,cut:ac,force:ab,force:ac,heal:ab,heal:ac";
const RecoveryMutant kRecoveryMutants[] = {
    {Mutation::force_of_one, "recoveries: one name overrules all", "stale",
     "cut:ab,cut:ac,force:ab"},
    {Mutation::lost_disks_go_on, "recoveries: empty disks go on", "stale",
     "kill:a,kill:b,kill:c,start:a,empty:b,empty:c"},
    {Mutation::never_lives_on, "recoveries: a serving ring yields", "superseded", kForcedMinority},
    {Mutation::shared_gossip, "recoveries: removals cross over", "apart", kForcedMinority},
    {Mutation::merge_unrelated, "recoveries: all clusters merge", "apart", kForcedMinority},
    {Mutation::same_cluster, "recoveries: force draws no new id", "stale",
     "kill:b,kill:c,force:ab,force:ac,cut:ab,cut:ac,start:b,start:c,heal:ab,heal:ac"},
    {Mutation::no_quorum, "recoveries: a minority serves", "stale", "cut:ac,kill:b"},
};

bool caught(const RecoveryMutant& mutant, std::size_t depth) {
  current_mutation = mutant.mutation;
  std::printf("%s:\n", mutant.name);
  if (depth > 0) return !search_recoveries({.depth = depth, .jobs = 2});

  const RecoverySteps steps = read_recovery_steps(mutant.steps).value();
  const std::string failure = replay_recovery(steps).value_or("nothing");
  current_mutation = Mutation::none;
  const bool is_caught = failure.starts_with(mutant.rule) && !replay_recovery(steps);
  std::printf("  %s %s\n", is_caught ? "caught by" : "FAILED: the judge reports", failure.c_str());
  return is_caught;
}

struct MeetingMutant {
  Mutation mutation;
  const char *name, *rule;
  Meeting meeting;
};
using enum MeetingGroup::Past;
const MeetingMutant kMeetingMutants[] = {
    {Mutation::production_merges,
     "meetings: bootstrapped ones merge",
     "foreign",
     {{bootstrapped, 1}, {bootstrapped, 1}}},
    {Mutation::join_strangers,
     "meetings: applications join",
     "spread",
     {{bootstrapped, 1}, {other_application, 2}}},
    {Mutation::copies_found, "meetings: a copy serves", "waits", {{bootstrapped, 1}, {copied, 1}}},
    {Mutation::serve_before_restore,
     "meetings: callers come first",
     "waits",
     {{restored, 3}, {empty, 1}}},
    {Mutation::age_alone,
     "meetings: data yields to age",
     "stays",
     {{unused, 1}, {self_founded, 1}}},
};

bool caught(const MeetingMutant& mutant) {
  current_mutation = mutant.mutation;
  const std::string failure = judge_meeting(mutant.meeting).value_or("nothing");
  current_mutation = Mutation::none;
  const bool is_caught = failure.starts_with(mutant.rule) && !judge_meeting(mutant.meeting);
  std::printf("%s: %s %s\n", mutant.name, is_caught ? "caught by" : "FAILED: the judge reports",
              failure.c_str());
  return is_caught;
}

// The search of history.h has found these.
struct HistoryMutant {
  Mutation mutation;
  const char *name, *rule, *history;
};
const HistoryMutant kHistoryMutants[] = {
    {Mutation::absent_of_pair_stays, "histories: a crashed deploy", "serves",
     "1,join,kill1,join,stop0"},
    {Mutation::stopped_vote_stays, "histories: a deployed pair", "trace", "2,join,stop0"},
    {Mutation::fault_is_stop, "histories: crashed applications", "one disk", "3,fault0,fault0"},
    {Mutation::size_of_visitor_stays, "histories: a visitor's size", "trace", "3,visit"},
    {Mutation::removal_by_name, "histories: a reused name", "joins",
     "3,kill2,remove,join,stop1,reuse"},
};

bool caught(const HistoryMutant& mutant) {
  current_mutation = mutant.mutation;
  const std::string failure = judge_history(mutant.history).value_or("nothing");
  current_mutation = Mutation::none;
  const bool is_caught = failure.starts_with(mutant.rule) && !judge_history(mutant.history);
  std::printf("%s: %s %s\n", mutant.name, is_caught ? "caught by" : "FAILED: the judge reports",
              failure.c_str());
  return is_caught;
}

}  // namespace

int main(int count, char** arguments) {
  const std::string_view part = count > 1 ? arguments[1] : "";
  const std::uint64_t seeds = count > 2 ? std::strtoull(arguments[2], nullptr, 10) : 400;
  bool good = true;
  for (const Mutant& mutant : kMutants) {
    if (std::string_view(mutant.name).find(part) == std::string_view::npos) continue;
    good = caught(mutant, seeds) && good;
    std::fflush(stdout);
  }
  for (RecoveryMutant mutant : kRecoveryMutants) {
    if (std::string_view(mutant.name).find(part) == std::string_view::npos) continue;
    if (count > 2 && seeds == 0) mutant.steps = arguments[2];
    good = caught(mutant, count > 2 ? seeds : 0) && good;
  }
  for (const MeetingMutant& mutant : kMeetingMutants)
    if (std::string_view(mutant.name).contains(part)) good = caught(mutant) && good;
  for (const HistoryMutant& mutant : kHistoryMutants)
    if (std::string_view(mutant.name).contains(part)) good = caught(mutant) && good;
  return good ? 0 : 1;
}
