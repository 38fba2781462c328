// ChildStarts: starts the children of one supervisor that belong on this member.
//
// A child is queued until it is its turn, awaited while another member holds it, and then starting
// until the local supervisor has answered. Only so many are starting at once. A start that fails is
// noted in Retries.
#pragma once

#include <deque>
#include <ranges>
#include <unordered_map>
#include <vector>

#include "cluster/member/defaults.h"
#include "otp/term/durations.h"
#include "otp/util/ordered_table.h"
#include "placement/manager/fallbacks.h"
#include "placement/manager/holders.h"
#include "placement/manager/named_children.h"
#include "placement/manager/open_handoffs.h"

namespace supervisorring {

class Declarations;

class ChildStarts {
 public:
  struct Parts {
    const LocalStatus& status;
    const MembersView& members;
    KnownChildren& children;
    const NamedChildren& names;
    const OpenHandoffs& open;
    const Declarations& declarations;
    const Fallbacks& fallbacks;
    Holders& holders;
    Retries& retries;
    ChildEffects& effects;
  };
  explicit ChildStarts(const Parts& parts) : parts_(parts) {}

  // REQUIRES: most > 0
  void set_limit(std::size_t most) { limit_ = most; }
  const std::size_t& limit() const { return limit_; }

  // ---- queued. To withdraw a child, change its `turn`. ------------------------------------------
  void queue(const Term& id);
  void queue_all(const std::vector<Term>& ids);
  // Where holders are inferred, the other members are asked for the child first.
  void ask_or_queue(const Term& id, const std::optional<Term>& owner_before, Instant now);
  // Does that for all that are queued or awaited, when the views have ended.
  void ask_for_all(Instant now);
  // Somebody has asked for the child's end, so it is neither started nor retried.
  void cancel(const Term& id);
  // Forgets all starts that have not begun.
  void forget_waiting();
  // Begins as many starts as there is room for.
  void pump(Instant now);
  // Queues the dynamic children again whose turn came while their list was being read.
  void resume_postponed();
  std::size_t queued_count() const { return queued_.size() + postponed_.size(); }

  // ---- awaited ----------------------------------------------------------------------------------
  // A child that this member declines is awaited too, but nothing counts or lists it.
  bool stop_awaiting(const Term& id) { return awaited_.erase(id) + declined_.erase(id) > 0; }
  void queue_awaited() { queue_all(take_awaited()); }
  bool is_awaited(const Term& id) const { return awaited_.contains(id) || declined_.contains(id); }
  auto awaited() const { return std::views::keys(awaited_); }
  std::size_t awaited_count() const { return awaited_.size(); }

  // ---- starting ---------------------------------------------------------------------------------
  void begin(const Term& id, Instant now);
  // The store has refused the child's instance, which is then not to blame if its start fails.
  void store_refused(const Term& id);
  // `result` is that of supervisor:start_child/2 or restart_child/2.
  void finish(const Term& id, const Term& result, Instant now);
  void forget_starting() { starting_.clear(); }
  bool is_starting(const Term& id) const { return starting_.contains(id); }
  auto starting() const { return std::views::keys(starting_); }

  // ---- failed -----------------------------------------------------------------------------------
  std::optional<FailingChild> failing_start(const Term& id) const;
  std::vector<FailingChild> failing_starts() const;
  bool fails_by_itself(const Term& id) const;  // and not because of the store
  // The local supervisor has taken the child over.
  void stop_trying(const Term& id);

  // These count from the start of the program. The durations include those of failed starts.
  std::uint64_t failure_count() const { return failure_count_; }
  const Durations& durations() const { return durations_; }
  BrokenInvariant check_invariants() const;

 private:
  struct Start {
    Instant began;
    bool is_refused = false;   // The store has refused it, so a failure is not the child's.
    bool is_unwanted = false;  // Somebody has asked for its end, so a failure is not retried.
  };

  const Supervisor* local() const { return parts_.children.local(); }
  std::optional<Term> pop();
  std::vector<Term> take_queued();
  std::vector<Term> take_awaited();
  void start(const Term& id, Instant now);

  const Parts parts_;
  std::size_t limit_ = default_options().max_concurrent_starts;
  std::deque<Term> queued_;      // It also has those that were withdrawn.
  std::vector<Term> postponed_;  // They count as queued.
  OrderedTable<Term, std::monostate> awaited_, declined_;
  std::unordered_map<Term, Start> starting_;
  std::uint64_t failure_count_ = 0;
  Durations durations_;
};

}  // namespace supervisorring
