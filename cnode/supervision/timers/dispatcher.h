// Dispatcher: fires the timers and delivers the messages of this member's servers, in every
// language and on every backend. docs/internals/protocol.md has its requests.
//
// A hint from a commit or from the index (due_scanner.h) sets an alarm for a server. The dispatcher
// then wakes it: it activates the server, lists its due queues, and runs a delivery (delivery.h)
// for each. It keeps nothing that it could not lose, so two dispatchers may serve one server, and
// any may die. It has no process until the first hint.
//
// The servers of a member share the following, and target_windows.h and suspects.h add two more:
//   - A member has up to 20,000 alarms. The rest stays in the index, and the scan skips over a
//     burst.
//   - 32 wakeups begin at once. Each counts for 500 ms of activation and 10 ms of handlers, and
//     every other one goes to the newest alarm.
//   - Each listing of a sender activates up to 128 targets. Nothing bounds their sum, so that
//     hanging activations delay no other message. Many senders that fan out at once therefore
//     compete with calls for the CPU.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <unordered_map>
#include <unordered_set>
#include <utility>
#include <vector>

#include "cluster/member/peer_topic.h"
#include "otp/util/ordered_table.h"
#include "otp/util/shared_function.h"
#include "placement/membership/view_driver.h"
#include "supervision/timers/delivery.h"
#include "supervision/timers/due_audit.h"
#include "supervision/timers/due_census.h"
#include "supervision/timers/due_scanner.h"
#include "supervision/timers/server_access.h"

namespace supervisorring {

class Dispatcher final : public PeerTopic {
 public:
  Dispatcher(const MemberSettings&, const MemberClocks&, const Peers&, const ViewDriver&,
             const Supervisors&, OwnerResolver&, Store&, ChildFaults&, NativeRuntime&);

  // Returns `then`, and takes the rows of a holder's commit as hints once it has succeeded.
  Store::Answer watching(ProcessContext&, const ChildKey&, Role, const Commit&, Store::Answer then);
  // The server has been deleted, and is not to be activated for a timer that it had.
  void forget(const ChildKey& server) { take_alarm(tuple(server.supervisor, server.id)); }
  // A restore begins or ends. The deliveries that are under way carry old states.
  void abandon_deliveries(ProcessContext&);
  // No delivery begins while the function returns true. Those under way go on.
  void set_bar(SharedFunction<bool(Instant)> is_barred) { is_barred_ = std::move(is_barred); }
  bool has_deliveries() const;

  // No new delivery of the server's rows begins until release(), or until that time.
  void hold(const Term& server, Instant until) { held_[server] = until; }
  bool is_delivering(const Term& server) const;
  // The deliveries that are under way start no new attempt.
  void supersede(ProcessContext&, const Term& server);
  void release(const Term& server) { held_.erase(server); }

  ServerAccess& access() { return access_; }
  std::vector<Term::Pair> figures(const Term& name) const { return census_.figures(name); }
  PeerTopic& census() { return census_; }

  std::optional<Result<bool>> handle(ProcessContext&, const Term&, const Term& body) override;
  void tick(ProcessContext&) override;
  void gone(ProcessContext& context, const Term& node) override { suspects_.gone(context, node); }

 private:
  class Clock;
  using Agenda = std::multimap<WallMs, Term>;
  struct Alarm {
    Agenda::iterator entry;
    WallMs confirmed{};  // the start of the server's last commit on this member
  };
  struct Wakeup {
    enum class Phase : std::uint8_t { activating, listing, running_deliveries, over };
    Term server;
    Instant counts_until;  // against the burst limit
    WallMs confirmed{};
    Term pid = {};
    bool is_cached_pid = false;  // and it has not answered yet
    Phase phase = Phase::activating;
    bool has_news = true;  // Another listing is needed.
    std::uint64_t listings = 0;
    Instant listed_at = {};
    std::unordered_set<Term> busy = {};  // the queues that have a delivery
    std::size_t timers = 0;              // among those
    std::size_t more_timers = 0;         // than at first may fire at once
  };
  using WakeupPtr = std::shared_ptr<Wakeup>;
  // What the owners of a supervisor's servers depend on.
  struct Placement {
    ViewNumber view = ViewNumber::none;
    bool is_active = false;
    std::shared_ptr<const Ring> ring;
    bool operator==(const Placement&) const = default;
  };

  bool can_work() const;
  void follow_placements(ProcessContext&);
  void found(ProcessContext&, const std::vector<Store::Due>&);
  void set_alarm(ProcessContext&, const Term& server, WallMs due, WallMs confirmed = {});
  WallMs take_alarm(const Term& server);
  void clock_stepped(ProcessContext&);
  void report_dead_letter(ProcessContext&, const Term& node, const Term& details) const;
  void nudge(ProcessContext&);
  // These run in the dispatcher's process.
  void advance(ProcessContext&);
  void wake_at(ProcessContext&, Duration delay);
  void begin_wakeup(ProcessContext&, const Term& server, WallMs confirmed);
  void activated(ProcessContext&, const WakeupPtr&, const Term& pid);
  void activate(ProcessContext&, const WakeupPtr&);
  void go_on(ProcessContext&, const WakeupPtr&);
  void listed(ProcessContext&, const WakeupPtr&, const Term& answer, WallMs confirmed);
  void run_delivery(ProcessContext&, const WakeupPtr&, DueQueue, WallMs confirmed);
  enum class Retry : bool { no, yes };
  void instance_lost(ProcessContext&, const WakeupPtr&, Retry);
  void end_wakeup(ProcessContext&, const WakeupPtr&, Retry);

  const MemberSettings& settings_;
  const MemberClocks& clocks_;
  const Peers& peers_;
  const ViewDriver& views_;
  const Supervisors& supervisors_;
  OwnerResolver& resolver_;
  ServerAccess access_;
  TargetWindows windows_;
  SenderCache senders_;
  DueScanner scanner_;
  DueCensus census_;
  DueAudit audit_;
  Suspects suspects_;
  ActivationGuard guard_;
  OrderedTable<Term, WallMs> burials_;
  const Delivery::Parts delivery_parts_;
  std::unordered_map<Term, Placement> placements_;  // by supervisor
  std::uint64_t clock_steps_ = 0;
  std::unordered_map<Term, Instant> held_;  // by server
  bool takes_newest_ = false;
  std::optional<Term> pid_;
  bool is_nudged_ = false;
  SharedFunction<bool(Instant)> is_barred_ = [](Instant) { return false; };
  std::uint64_t pauses_ = 0;
  std::optional<std::pair<Instant, Term>> timer_;
  Instant scan_at_{};
  Agenda agenda_;
  std::unordered_map<Term, Alarm> alarms_;  // by server
  OrderedTable<Term, WakeupPtr> wakeups_;   // by server
  std::vector<WakeupPtr> waking_;           // the wakeups that count against the burst limit
};

}  // namespace supervisorring
