// RemoteSupervisors: what a node has learned about the supervisors that it does not run. It is a
// cache: a wrong entry costs a retry, and whoever finds one drops it.
#pragma once

#include <optional>
#include <unordered_map>
#include <unordered_set>
#include <utility>
#include <vector>

#include "api/calls/owner_guesses.h"
#include "otp/node/process.h"
#include "otp/util/shared_function.h"

namespace supervisorring {

// A member that takes longer to answer may hang, so the others are asked too.
inline constexpr Duration kHostPatience = std::chrono::seconds(2);

// Calls supervisorring:`function` from a process of its own, which outlives the caller.
void ask_in_background(ProcessContext&, const Term& node, const char* function,
                       const Term& argument, Duration timeout,
                       SharedFunction<void(const CallResult&)> then);

// Keeps a client with the cluster that it has used (api/admin/cluster_requests.h).
// erl/calls/supervisorring_affinity.erl is the same on a BEAM.
class ClusterAffinity {
 public:
  // Returns what the connected member has said last, or nullopt until its first answer. It is asked
  // in the background, at most once a second.
  std::optional<bool> admits(ProcessContext&, const Term& member);

 private:
  struct Verdict {
    std::optional<bool> is_same;
    Instant ask_at{};
  };

  Term token_ = atom("none");
  std::unordered_map<Term, Verdict> verdicts_;
};

class RemoteSupervisors {
 public:
  struct Host {
    Term node;
    bool is_on_demand;
  };
  struct Place {
    Term pid;
    bool needs_ticket;  // of its member's gate
  };
  // What the searches have shown, as long as no host has ever been found.
  struct Absence {
    bool has_answer = false;                   // Some node does not run the supervisor.
    std::optional<Instant> confirmed_at = {};  // No node ran it at that time.
  };

  // `candidates` returns the nodes that may run supervisors. Only a client has an `affinity`.
  explicit RemoteSupervisors(SharedFunction<std::vector<Term>()> candidates,
                             ClusterAffinity* affinity = nullptr)
      : candidates_(std::move(candidates)), affinity_(affinity) {}

  // Returns a connected member that runs the supervisor, or else begins to search for one.
  std::optional<Host> host(ProcessContext&, const Term& supervisor);
  void drop_host(const Term& supervisor, const Term& node);
  std::optional<Absence> absence(const Term& supervisor) { return known_[supervisor].absence; }

  OwnerGuesses& owners() { return owners_; }

  // Nobody tells a client that a member hangs. One that has replied more recently than a failover
  // takes cannot have lost its children unnoticed.
  void note_reply(const Term& node, Instant now);
  bool is_known_up(const Term& node, Instant now) const;

  // `child` is {Supervisor, Id}.
  std::optional<Place> place(const Term& child) const;
  void learn_place(const Term& child, Place);
  void drop_place(const Term& child) { places_.erase(child); }
  void drop_places_on(const Term& node);
  // A plain child that has been found on that BEAM is called by a host, until the BEAM leaves.
  bool is_behind_gate(const Term& child) const { return gates_.contains(child); }
  void learn_gate(const Term& child, const Term& node);

 private:
  class Search;
  struct Known {
    std::vector<Host> hosts;
    std::vector<Term> asked;  // These nodes have yet to answer.
    std::optional<Absence> absence = Absence{};
    Instant next_search{};
  };

  const SharedFunction<std::vector<Term>()> candidates_;
  ClusterAffinity* const affinity_;
  std::unordered_map<Term, Known> known_;
  OwnerGuesses owners_;
  std::unordered_map<Term, Instant> replied_at_;  // by node
  std::unordered_map<Term, Place> places_;
  std::unordered_map<Term, Term> gates_;  // by child
  std::unordered_set<Term> nodes_with_places_;
};

// Defines supervisorring_last_calls:await/2 on a client, which a member calls before it halts
// (supervision/member/caller_drain.h). A cast to a cached place there could get no answer.
void define_last_calls(Node&, RemoteSupervisors&);

}  // namespace supervisorring
