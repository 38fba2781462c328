// ChildFaults: the store's records of the children that have harmed the cluster.
//
// A record never changes, so members can add theirs concurrently. It is kept beside the specs
// (spec_store.h), as {'$faults', {Supervisor, Id, Token}} => {1, Kind, Text}.
//
// A child is quarantined when it has killed two nodes or worker processes, or one in its first
// start. The faults of calls do not count, except that the first counts as one of the two on a C
// node. A fault of C++ code bars the child only on a member that would run the same build of it,
// and a record that bars nothing on a member with C++ code is removed after an hour. A child that
// has made its supervisor give up everywhere comes back under backoff, and so do all dynamic
// children that begin a crash loop during the supervisor's probation, since there may be more like
// it.
#pragma once

#include <optional>
#include <string>
#include <unordered_map>
#include <vector>

#include "cluster/gossip/ring_view.h"
#include "cluster/member/peer_topic.h"
#include "otp/supervisor/crash_loops.h"
#include "otp/util/ordered_table.h"
#include "otp/util/shared_function.h"
#include "storage/interface/store.h"
#include "storage/interface/upcalls.h"

namespace supervisorring {

class Stores;
struct Supervisors;
struct SupervisorState;

inline constexpr Duration kProbation = std::chrono::seconds(60);
// The record of an escalation is removed when its child has not failed for this long.
inline constexpr Duration kRecovered = std::chrono::minutes(10);
inline constexpr Duration kFaultExpires = std::chrono::hours(1);

// A hash of the files that have the C++ children's code.
enum class Build : std::uint32_t { any = 0 };

struct ChildFault {
  enum class Kind : std::uint8_t { escalated, killed_node, killed_in_first_start };

  ChildKey child;
  std::int64_t token = 0;  // tells the records of one child apart
  Kind kind = Kind::escalated;
  std::string text;

  // The build is in the upper bits of the token. Those of release 0.9 are random, and so match
  // none.
  static constexpr int kRandomBits = 24;
  Build build() const { return static_cast<Build>(token >> kRandomBits); }
  // A child has at most one record with this token.
  static std::int64_t token_of_call(Build build) {
    return static_cast<std::int64_t>(build) << kRandomBits;
  }
  static std::int64_t new_token(Build build, std::uint64_t random) {
    return token_of_call(build) | static_cast<std::int64_t>(random >> (64 - kRandomBits)) | 1;
  }
  // The text of the only record that also bars a BEAM's module.
  static constexpr const char* kActivationKillsNode = "its activation keeps killing its node";
};

// The file `crash` has the records that a dying node may not have got into the store.
inline constexpr const char* kCrashFileName = "crash";
Bytes write_crash_file(const std::vector<ChildFault>&);
Result<std::vector<ChildFault>> read_crash_file(const Bytes& content);

class ChildFaults : public PeerTopic, public FaultListener {
 public:
  ChildFaults(const RingView& ring, const Supervisors& supervisors);
  // Call it once, before any other method. The stores are not owned.
  void connect(Stores& stores) { stores_ = &stores; }

  // Before the node starts, and after the lists have been loaded.
  void start(std::vector<ChildFault> of_crash_file);

  // Whose faults bar a child here. By default every child is C++ of this member's build.
  enum class Concern : std::uint8_t { none, own_build, every_build };
  void set_concern(SharedFunction<Concern(const ChildKey&)> of) { concern_of_ = std::move(of); }
  void set_build(Build);
  Build build() const { return build_; }

  // ---- asking --------------------------------------------------------------------------------
  // Returns {quarantined, Text}, or nullopt.
  std::optional<Term> quarantine(const ChildKey&) const;
  // Returns that, {backoff, Reason}, or nullopt if the child may start.
  std::optional<Term> bars_start(const ChildKey&) const;
  std::vector<Term> quarantined(const Term& supervisor) const;  // their ids
  // Tells whether the child's crashes count for itself alone, whatever the supervisor's flags.
  bool backs_off(const SupervisorState&, const Term& id, Instant now) const;
  bool has(const ChildKey& child) const {
    return !by_child_.empty() && by_child_.contains(key(child));
  }

  // ---- changing. `then` gets ok or {error, Why}, in any process -------------------------------
  void record(ProcessContext&, const ChildFault&, const StoreAnswer& then);
  // The fault counts here at once, and is recorded as soon as the store takes it.
  void note(ProcessContext&, const ChildFault&);
  // A request to that server has ended its worker process, which only this member remembers. The
  // server backs off if that recurs without a caller, since it may send the request to itself.
  enum class HasCaller : bool { no, yes };
  void request_faulted(const ChildKey& server, const std::string& text, HasCaller, Instant now);
  void release(ProcessContext&, const ChildKey&, const StoreAnswer& then);

  // ---- other records, which are the marks of supervision/timers/activation_guard.h -------------
  void set_listener(FaultListener& listener) { listener_ = &listener; }
  void write(ProcessContext&, const Term& name, const Term& value, const StoreAnswer& then);
  void erase(ProcessContext&, const Term& name, const StoreAnswer& then);

  // ---- escalation ----------------------------------------------------------------------------
  void supervisor_started(const Term& supervisor);
  void children_known(const Term& supervisor, Instant now);
  // The local supervisor gives up because of this child.
  void gave_up(ProcessContext&, const SupervisorState&, const Term& id, const Term& reason);

  // From SpecStore. `name` is {Supervisor, Id, Token}.
  void changed(const Term& name, const std::optional<Term>& value) override;
  void tick(ProcessContext&) override;

 private:
  struct Known {
    ChildFault fault;
    Term pid = {};  // the child's, at every tick from `quiet_since` on
    std::optional<Instant> quiet_since = {};
  };
  // Of one start of a global supervisor.
  struct Incarnation {
    std::optional<Instant> probation_until;  // nullopt: the children are not known yet
    // Their records do not count yet, since the escalation goes on. They are removed if it stops.
    OrderedTable<Term, Instant> suspects;
  };

  static Term key(const ChildKey& child) { return tuple(child.supervisor, child.id); }
  bool has_escalated(const ChildKey&) const;
  void remove(ProcessContext&, const ChildFault&, const StoreAnswer& then);
  void publish_crashes(ProcessContext&);
  bool is_over(Known&, Instant now);

  const RingView& ring_;
  static CrashLoops no_server_loops() {
    return {kToleratedFaults, kLongestBackoff / std::chrono::seconds(1)};
  }

  const Supervisors& supervisors_;
  Stores* stores_ = nullptr;
  FaultListener* listener_ = nullptr;
  SharedFunction<Concern(const ChildKey&)> concern_of_ = [](auto&) { return Concern::own_build; };
  Build build_ = Build::any;
  CrashLoops server_loops_ = no_server_loops();
  OrderedTable<Term, std::vector<Known>> by_child_;  // by {Supervisor, Id}
  std::unordered_map<Term, Incarnation> incarnations_;
  std::vector<ChildFault> unpublished_;  // they count here already
  bool publishing_ = false;
};

}  // namespace supervisorring
