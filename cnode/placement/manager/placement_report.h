// PlacementReport: what a child manager is doing, for the status, the log and `explain`.
//
// It only reads, and is valid until the manager's next input.
#pragma once

#include <string>
#include <unordered_map>
#include <vector>

#include "placement/handoff/target.h"
#include "placement/manager/child_starts.h"
#include "placement/manager/handoff_schedule.h"
#include "placement/manager/holders.h"
#include "placement/manager/retries.h"

namespace supervisorring {

class PlacementReport {
 public:
  struct Subject {
    const MembersView& members;
    const KnownChildren& children;
    const ChildStarts& starts;
    const Retries& retries;
    const Holders& holders;
    const HandoffSchedule& schedule;
    const handoff::Source& source;
    const handoff::Target& target;
    bool is_settled, is_leaving;
  };
  explicit PlacementReport(const Subject& of) : of_(of) {}

  struct Status {
    std::size_t waiting_to_start, starting, asked_for, waiting_to_move, moving, arriving;
    std::size_t all() const {
      return waiting_to_start + starting + asked_for + waiting_to_move + moving + arriving;
    }
  };
  Status status() const;
  std::size_t known_children() const { return of_.children.size(); }
  // Children that run here and belong elsewhere, and what they wait for: at most `limit`.
  std::vector<std::pair<Term, std::string>> left_here(std::size_t limit) const;
  // Children that were stopped for a handoff, and run nowhere yet.
  std::vector<Term> stopped_for_handoff() const;
  // Children that move, wait, or failed to: {Id, What}, at most `limit`.
  std::vector<std::pair<Term, std::string>> pending(std::size_t limit) const;
  // Why a child is where it is. Error: its id cannot be placed, or nobody is up.
  struct Explained {
    Digest key;
    Digest point;                  // the first of the ring at or after the key
    std::uint32_t point_number;    // of its member
    Term point_member;             // the owner
    std::vector<Term> leaving;     // members that are up and not counted
    std::vector<Term> not_in_set;  // up members that own none of this supervisor's children
    bool named = false;            // by the supervisor's definition or a handler's last list
    std::string doing;             // what it waits for, or is in; empty: nothing
    std::optional<Duration> next_try;
  };
  Result<Explained> explain(const Term& id, Instant now) const;
  // The ids of all children that are known here, in the order in which they became known, at most
  // `limit`.
  std::vector<Term> known_ids(std::size_t limit) const;
  // How many children each member owns, by this ring. Goes through all of them.
  std::unordered_map<Term, std::size_t> owned() const { return of_.children.owned(); }
  const std::shared_ptr<const Ring>& placed_by() const { return of_.children.placed_by(); }
  // Where the children go that move away, and how many of the first `limit` that wait for it.
  std::unordered_map<Term, std::size_t> moving_to(std::size_t limit) const;
  // Children whose start or move has failed, or has been refused for long, and is tried again.
  std::size_t failing(Instant now) const { return of_.retries.failing(now); }

 private:
  std::string doing(const Term& id) const;

  const Subject of_;
};

}  // namespace supervisorring
