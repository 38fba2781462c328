// ChildStarts: the children of one supervisor that are to start on this member.
//
// A child is queued until it is its turn, awaited while another member holds it, and then starting
// until the local supervisor has answered. Only so many are starting at once.
#pragma once

#include <deque>
#include <ranges>
#include <unordered_map>
#include <vector>

#include "cluster/member/defaults.h"
#include "otp/util/ordered_table.h"
#include "placement/manager/known_children.h"

namespace supervisorring {

class ChildStarts {
 public:
  struct Start {
    Instant began;
    bool is_refused = false;   // The store has refused it, so a failure is not the child's.
    bool is_unwanted = false;  // Somebody has asked for its end, so a failure is not retried.
  };

  explicit ChildStarts(KnownChildren& children) : children_(children) {}

  void set_limit(std::size_t most) { limit_ = most; }
  const std::size_t& limit() const { return limit_; }

  // ---- queued. To withdraw a child, clear its `queued_to_start`. ----
  void queue(const Term& id);
  // Removes the next one from the queue, if there is room for another start.
  std::optional<Term> next();
  std::vector<Term> take_queued();
  std::size_t queued_count() const { return queued_.size(); }

  // ---- awaited ----
  void await(const Term& id) { awaited_.try_emplace(id); }
  bool stop_awaiting(const Term& id) { return awaited_.erase(id) > 0; }
  std::vector<Term> take_awaited();
  bool is_awaited(const Term& id) const { return awaited_.contains(id); }
  auto awaited() const { return std::views::keys(awaited_); }
  std::size_t awaited_count() const { return awaited_.size(); }

  // ---- starting ----
  void begin(const Term& id, Instant now) { starting_.try_emplace(id, Start{now}); }
  Start* find(const Term& id);
  // A start that was forgotten counts as one that began now.
  Start finish(const Term& id, Instant now);
  void forget_starting() { starting_.clear(); }
  bool is_starting(const Term& id) const { return starting_.contains(id); }
  auto starting() const { return std::views::keys(starting_); }

 private:
  std::optional<Term> pop();

  KnownChildren& children_;
  std::size_t limit_ = default_options().max_concurrent_starts;
  std::deque<Term> queued_;  // It also has those that were withdrawn.
  OrderedTable<Term, std::monostate> awaited_;
  std::unordered_map<Term, Start> starting_;
};

}  // namespace supervisorring
