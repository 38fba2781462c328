// What supervisorring:status/0 and `ringnode status` say of this node. Readers skip keys that they
// do not know.
#pragma once

#include <string>

#include "cluster/hash_ring/consistent_hash.h"
#include "otp/node/node.h"
#include "placement/watches/disk_watch.h"

namespace supervisorring {

struct SupervisionState;

// Pending children listed of one supervisor. The counts are complete.
inline constexpr std::size_t kMaxPendingInStatus = 100;

// What supervision knows:
//
//   #{node, up, members, settled, leaving,
//     left => [Node],              members that left in order, as far as this one has seen it
//     drained => [Node], drain => #{self => boolean(), rate => N | none, note => binary()}, otp,
//     supervisors => [#{name, state, why, children, active, known, ...counts,
//                       members => all | native | beam | [Node], members_note => binary(),
//                       progress => binary(), pending => [{Id, Text}],
//                       restarting, quarantined,  how many children cannot start
//                       failing_work, near_limits,  see placement/stats
//                       sent_back => false | #{children, id, owner, text},  see fallbacks.h
//                       servers_sent_back => false | #{id, text},  see takeovers.h
//                       missing_code => [module()], checks_code,  see api/health/missing_code.h
//                       failures => [map()]}],    see supervision/supervisor/failing_children.h
//     unavailable => binary(),     why no call is served, see placement/watches/availability.h
//     partitions, partitions_setting,  the policy under which it runs, and to which it is set
//     voters => [Node], tie_breaker => Node | none,
//     awaits_vote => boolean(),    see placement/membership/view_driver.h
//     cluster => binary(), displaced => boolean(),  see storage/checkpoints/foreign_states.h
//     store => embedded | memory | postgres,
//     database => false | #{pooled, rewinds, strangers},  see placement/watches/database_watch.h
//     saved => #{states, bytes, damaged, repaired, damage},  with PostgreSQL only the damage
//     catching_up => false | #{copied, total, note},
//     stuck => [#{pid, name, module, reason, seconds, supervisor, id, callback}],
//     calls => Durations,          of C++ children here, without the time in their mailboxes
//     peers => #{Node => cnode | legacy | unknown}}
//
// A supervisor also has history => #{failed_starts, starts => Durations, moves => Durations}, since
// the program has started; Durations are #{count, seconds, within => [{Microseconds, Count}]}.
// Its `servers` is false, or with on_demand #{activations, passivations, retries, refusals,
// crashes, open_calls, saved_bytes, saves => Durations, busiest => [{IdText, Saves}], largest =>
// [{IdText, Bytes}]}, and pending_messages, overdue_messages and dead_letters of the whole ring,
// while they are known. It also has the figures of server_loads.h and server_failures.h in
// placement/stats. `known` counts no server that is active on another member.
Term status_term(ProcessContext&, const SupervisionState&);

// Returns #{members, is_older, birth_ms, own_birth_ms} of a cluster that stays apart from this
// member's, or [] if none is up.
Term unrelated_cluster_term(const SupervisionState&);

// Returns #{processes | atoms | ports | descriptors | disk_bytes | memory_bytes => #{used, limit}},
// without those that the node does not have.
Term resources_term(const SupervisionState&, const SystemResources&);

std::vector<UnwrittenFile> unwritten_maps(const SupervisionState&);

struct ProgramStatus {
  Instant now{};
  Duration uptime{};
  bool published = false;
  bool forced = false;
  std::string cannot_run;  // why this node may not join; empty: it may
  std::vector<Term> other_format;
  bool beside_beam = false;
  std::vector<UnwrittenFile> unwritten = {};  // besides those that the node knows of
  DiskHealth disk;
  std::vector<std::string> unserved = {};
};

// The same, and what only the program knows:
//
//   #{version => <<"0.1.0">>, uptime => Seconds, epmd => boolean(), published => boolean(),
//                                  both of a C node only
//     forced => boolean(),         it takes part though it cannot run everything
//     cannot_run => binary(),      what that is
//     unserved => [binary()],      stored data that is not served, with the remedy
//     connected => [Node],
//     links => #{Node => #{received, sent, waiting}},    of a C node: bytes
//     shares => #{Node => Float},  the part of all keys that each up member owns
//     unwritten => [#{file => binary(), why => binary(), seconds => integer()}],
//     disk => #{slow, hangs, seconds, note},  see placement/watches/disk_watch.h
//     other_format => [Node],      up members that hash otherwise, and so disagree about owners
//     ...}
Term with_program_status(const Term& supervision, const Node&, const Ring&, const ProgramStatus&);
// The same, with serverrings => [{Name, Status}] as Serverrings::status() gives them, and with
// `health` (api/health/health.h).
Term complete_status(const Term& status, Term rings);

}  // namespace supervisorring
