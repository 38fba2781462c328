// Mutations: deliberately broken cores, to show that the simulator's checkers see what they are
// for.
//
// Only the target ringsim_mutants defines SUPERVISORRING_MUTANTS (test/sim/mutants_main.cpp). It
// compiles the few sources that ask mutated() once more. Everywhere else the answer is always no,
// and what stands behind it is not compiled in.
#pragma once

namespace supervisorring {

enum class Mutation {
  none,
  stop_before_start,    // a move ends the old copy before the new one is there
  wall_clock,           // a new timestamp is what the wall clock says
  no_compaction,        // a set keeps and tells every add and remove
  no_self_re_add,       // a member that was removed from up leaves it at that
  start_before_answer,  // a member that joins others does not wait until one has answered
  start_unasked,        // an owner starts children before all members have declared theirs
  no_probe,             // a member that leaves is taken for down
  no_fencing,           // a member that was declared down goes on with its instances
  early_read,           // a new instance keeps what it read before the old one was paused
  stop_after_failure,   // a failed handoff terminates the old instance
  no_quorum,            // a minority of the voters forms a view
  no_merge,             // diverged states are not merged
  repeat_call,          // a call by id is sent again when its connection is lost
  blame_after_pause,    // a member that was paused judges others by what it missed
  equal_votes,          // C nodes vote and break ties as BEAM members do
  own_clock,            // each member runs its servers by its own clock
  stored_times,         // a due time is believed, whatever the clock has done since
  best_disk,            // without sync, one disk bounds what a power cut takes
  unsynced_messages,    // without sync, messages and receipts commit from memory
  forget_unsynced,      // a member that could not write its disk vouches for it after a restart
  trust_old_disk,       // a disk that went back in time counts as intact
  await_all_disks,      // a view waits for the disks of all its members
  stale_base,           // a spliced state is read without its deltas
  transitive_links,     // members that a third one reaches are taken to reach each other
  endless_delta,        // catching up follows the changed records for as long as they change
  mutual_reliance,      // a corrupt copy is given up for another that is corrupt too
  any_source,           // a file that was set aside is replaced from a member that lacks its writes
  same_cluster,         // a view that overrules the voters keeps the cluster's id
  merge_superseded,   // its id wins instead, and the members of the old one hand their states over
  merge_unrelated,    // a cluster that was restored or copied merges like any other
  join_either,        // a new member joins either of two clusters that stay apart
  lost_disks_go_on,   // a ring goes on by itself after most voters have lost their disks
  force_of_one,       // a force that names one voter overrules all
  never_lives_on,     // a cluster that has served throughout is superseded
  shared_gossip,      // clusters that stay apart exchange gossip
  no_read_lease,      // a server answers from memory for as long as it runs
  production_merges,  // a cluster that was bootstrapped gets no lineage
  age_alone,          // a cluster with data yields to an older one that is empty
  copies_found,       // copies of the voters begin a cluster by themselves
  serve_before_restore,   // a cluster that a restore has founded serves at once
  join_strangers,         // a node without `join` joins those of another application
  absent_of_pair_stays,   // a pair admits a third voter beside one that is down
  stopped_vote_stays,     // one of three voters keeps its vote after a graceful stop
  fault_is_stop,          // a stop after a fault counts as a graceful one
  size_of_visitor_stays,  // a cluster_size outlasts the members that have set it
  removal_by_name,        // a disk is taken for removed if its new name has been
};

#ifdef SUPERVISORRING_MUTANTS
extern Mutation current_mutation;
[[maybe_unused]] static bool mutated(Mutation mutation) { return current_mutation == mutation; }
#else
[[maybe_unused]] static constexpr bool mutated(Mutation) { return false; }
#endif

}  // namespace supervisorring
