// OwnerResolver: which members own the children of each supervisor here.
//
// There is one for each node. The peer process tells it what members say, with heard() and
// is_legacy(), then calls refresh(). placement/owners/eligible.h decides; changes are logged, and
// told to a BEAM beside this program. Children of a supervisor with `members` wait until every up
// member has said what it is or runs.
#pragma once

#include <map>
#include <memory>
#include <string>
#include <unordered_map>
#include <utility>
#include <vector>

#include "cluster/gossip/ring_view.h"
#include "cluster/hash_ring/consistent_hash.h"
#include "cluster/member/peer_messages.h"
#include "cluster/member/peers.h"
#include "cluster/member/settings.h"
#include "otp/node/process.h"
#include "otp/util/shared_function.h"
#include "placement/owners/eligible.h"

namespace supervisorring {

class ChildFaults;
class Draining;
class ViewDriver;
class Weights;
struct Supervisors;
struct SupervisorState;
enum class SupervisorPhase : std::uint8_t;

// How often legacy members are asked whether they run a supervisor that has `members`.
inline constexpr Duration kAskLegacy = std::chrono::seconds(1);
inline constexpr Duration kLegacyAnswer = std::chrono::seconds(2);
inline constexpr Duration kForgetStrangersInterval = std::chrono::seconds(10);
// A member that could say hello, but has not for so long, is a legacy member here.
inline constexpr Duration kSilentIsLegacy = std::chrono::seconds(5);

// What is decided for one supervisor. Written by OwnerResolver.
struct Owners {
  // The decision holds while these are the same.
  struct Basis {
    std::shared_ptr<const Ring> up;
    std::uint64_t facts;
    SupervisorPhase phase;
    OwnerSet defined;
    bool predecessors;
    bool operator==(const Basis&) const = default;
  };
  std::optional<Basis> basis;
  Eligible who;
  std::shared_ptr<const Ring> ring;  // of who.members
  ViewNumber view = ViewNumber::none;
  std::shared_ptr<const Ring> agreed;  // in that view; null if this member does not run it there
  bool surveyed = false;               // each up member has once said what it is or runs
  // Beside a BEAM: what a predecessor of this program placed by. Counts until `surveyed`.
  std::optional<OwnerSet> previous;
  // Why the children run nowhere, or not where the definition says; empty: they do.
  std::string note;

  // Members that own children and do not run the supervisor, at the last look; and as logged.
  std::string absent, told_absent;

  // Beside a BEAM: the members by which callers there look up owners.
  std::vector<Term> told;
  enum class Told : std::uint8_t { all, listed, unknown } told_kind = Told::all;

  bool placed() const { return who.set.is_all() || surveyed || previous; }
};

class OwnerResolver {
 public:
  OwnerResolver(const RingView& ring, const MemberSettings& settings, const Peers& peers,
                const ViewDriver& views, const Supervisors& supervisors, Draining& draining,
                Weights& weights, ChildFaults& faults);

  // ---- asking -------------------------------------------------------------------------------
  // Never null. Empty: nobody may own a child, or it is not known yet who may. The same object
  // while its members are the same.
  std::shared_ptr<const Ring> ring_of(SupervisorState&);
  // The same by this member's own facts, from which it takes its weight in the next view.
  std::shared_ptr<const Ring> eligible_ring(SupervisorState&);
  // The same as the view records it. Null: there is none that has this member run the supervisor.
  std::shared_ptr<const Ring> agreed_ring(SupervisorState&);
  // For a supervisor without `members`.
  std::shared_ptr<const Ring> ring_of_all() const;
  // As ring_of(), if the members of `up` were up.
  std::shared_ptr<const Ring> would_be(const SupervisorState&,
                                       std::shared_ptr<const Ring> up) const;
  // True: children may run.
  bool settled(SupervisorState&);
  // The member, or `why` there is none: {no_member_up, Set}, or a text as a binary.
  struct Owner {
    std::optional<Term> node;
    Term why;
  };
  Owner owner_of(SupervisorState&, const Term& id);
  // Where start_child has to start it.
  Owner owner_of(SupervisorState&, const ChildSpec& new_child);
  // No eligible member is up, and none that may still run a child is leaving.
  bool nobody_holds(SupervisorState&);
  // The child waits for its node or for any eligible member, so it runs nowhere.
  bool runs_nowhere(SupervisorState&, const Term& id);
  // No other member that is up runs it and may own its children: nobody could take them over.
  enum class Without : std::uint8_t { drained, left };
  bool only_here(const SupervisorState&, Without) const;
  MemberKind kind_of(const Term& node) const;
  // False: a C node that was not given the supervisor, or has no class for a child of it.
  bool is_to_run(const Term& node, const SupervisorState& supervisor) const;
  // Every up member is one of ours, and no other member is a known legacy member.
  bool all_are_ours() const;

  // ---- telling ------------------------------------------------------------------------------
  void started(ProcessContext&);
  void on_hello(const Term& node, const PeerHello&);
  void on_runs(const Term& node, const PeerRuns&);
  void is_legacy(const Term& node);
  // Call it after any of these. Decides anew for all supervisors, and logs what changed.
  void refresh(ProcessContext&);
  // Does the same after news that concerns only these supervisors.
  void refresh(ProcessContext&, const SupervisorSet&);
  // After a change of the ring, and now and then: forgets who has gone, then calls refresh().
  void tick(ProcessContext&);
  void forget_strangers(ProcessContext&);
  // For a supervisor that is about to start here.
  void decide(ProcessContext&, SupervisorState&);
  void ended(SupervisorState&);
  // This member leaves its share of the children to the others, since it lacks that code. With an
  // empty text, it owns its share again.
  void set_lacking(ProcessContext&, SupervisorState&, std::string code);
  // Asks legacy members whether they run supervisors that have `members`, once in kAskLegacy.
  void ask_legacy(ProcessContext&);
  // Before a supervisor with `members` starts on a BEAM. `then` gets the up members that run it and
  // do not know `members`.
  void find_by_all(ProcessContext&, const Term& supervisor,
                   SharedFunction<void(ProcessContext&, std::vector<Term>)> then);

 private:
  std::vector<MemberFacts> facts(std::vector<Term> up) const;
  std::vector<MemberFacts> facts(const SupervisorState&, std::vector<Term> up) const;
  std::shared_ptr<const Ring> ring_of(const Eligible&, const std::shared_ptr<const Ring>& up) const;
  bool places_by_all(const Term& node, const Term& supervisor) const;
  bool any_set(const SupervisorState&) const;
  bool everybody_is_known(const Term& supervisor) const;
  bool all_own(const SupervisorState&) const;
  void refresh_owners(SupervisorState&);
  void decide_again(ProcessContext&, SupervisorState&, bool others_own);
  void is(const Term& node, MemberKind kind);
  std::string note(SupervisorState&);
  void report(ProcessContext&, SupervisorState&);
  void tell_host(SupervisorState&);
  void tell_of_absent(ProcessContext&);

  const RingView& ring_;
  const MemberSettings& settings_;
  const Peers& peers_;
  const ViewDriver& views_;
  const Supervisors& supervisors_;
  Draining& draining_;
  Weights& weights_;
  ChildFaults& faults_;
  std::unordered_map<Term, MemberKind> kinds_;
  std::unordered_map<Term, PeerHello> said_;  // last, by node
  // By supervisor and legacy member: whether it runs there.
  std::map<std::pair<std::string, std::string>, bool> legacy_runs_;
  std::uint64_t facts_ = 1;  // grows when any of these, or who is drained or leaving, changes
  Instant now_{};            // time of the last refresh()
  std::optional<Instant> asked_at_, forgot_at_;
};

}  // namespace supervisorring
