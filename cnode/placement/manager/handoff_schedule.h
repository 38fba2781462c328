// HandoffSchedule: which children of one supervisor wait for a handoff, and when each may begin.
//
// A child waits either to move to its owner, or for a review of whether another instance has
// overtaken it, which may end in a handoff within this member. Both go in the order of their
// requests. ChildHandoffs decides what becomes of a child whose turn it is.
#pragma once

#include <optional>
#include <ranges>
#include <unordered_set>

#include "otp/util/shared_function.h"
#include "placement/manager/activation_trials.h"
#include "placement/manager/members_view.h"
#include "placement/manager/move_rate.h"

namespace supervisorring {

// More handoffs at once shorten a join, but hold each call to a moving child for longer.
inline constexpr std::size_t kMaxMovesInFlight = 64;
// Bounds the candidates of a member that is drained or leaves, unless its PauseWindow is larger.
inline constexpr std::size_t kMaxMovesOfLeaver = 512;

class HandoffSchedule {
 public:
  // `max_starts` is the number of children that one member starts at once.
  HandoffSchedule(const MembersView& members, const handoff::Source& source,
                  const std::size_t& max_starts)
      : members_(members), source_(source), max_starts_(max_starts) {}

  // The rate is not owned, and may be null.
  void set_rate(MoveRate* rate) { rate_ = rate; }
  // No move begins meanwhile, since it would go by the old ring.
  void set_awaits_ring(bool awaits) { awaits_ring_ = awaits; }
  void begin_view();
  ActivationTrials& trials() { return trials_; }

  // ---- moves ------------------------------------------------------------------------------------
  void queue_move(const Term& id) { to_move_.try_emplace(id); }
  void cancel_moves() { to_move_.clear(); }
  bool has_queued(const Term& id) const { return to_move_.contains(id); }
  std::size_t queued_count() const { return to_move_.size(); }
  auto queued_ids() const { return std::views::keys(to_move_); }

  struct Move {
    Term id, target;
    std::optional<ActivationTrials::Subject> trial = {};
  };
  // It returns nullopt for a child that no longer has to move.
  using Check = SharedFunction<std::optional<Move>(const Term& id)>;
  // Calls `begin` for each child whose turn it is.
  void begin_moves(Instant now, const Check&, const SharedFunction<void(const Move&)>& begin);

  // ---- reviews ----------------------------------------------------------------------------------
  void review(const Term& id) { to_review_.try_emplace(id); }
  void review_when_there_is_room(const Term& id) { to_review_with_room_.try_emplace(id); }
  // Another member holds the child too. The review follows its release, or the next view.
  void review_after_release(const Term& id) { duplicated_.insert(id); }
  void released(const Term& id);
  std::optional<Term> next_review();
  bool has_room() const { return source_.under_way() < most_handoffs(); }

 private:
  using Queue = OrderedTable<Term, std::monostate>;

  std::size_t most_handoffs() const;
  std::size_t room_for_moves(Instant now) const;
  bool awaits_trial(const Move&, Instant now) const;

  const MembersView& members_;
  const handoff::Source& source_;
  const std::size_t& max_starts_;
  MoveRate* rate_ = nullptr;
  bool awaits_ring_ = false;
  ActivationTrials trials_;  // of this view
  Queue to_move_, to_review_, to_review_with_room_;
  std::unordered_set<Term> duplicated_;
};

}  // namespace supervisorring
