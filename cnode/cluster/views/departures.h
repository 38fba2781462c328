// Departures: which members are gone, so that their names can be forgotten.
//
// A name that is forgotten is not removed: its node joins again if it returns. This is a sans-IO
// state machine.
#pragma once

#include <map>

#include "cluster/views/view.h"
#include "supervisorring/time.h"

namespace supervisorring {

// With `cluster_size`, a surplus name is forgotten when it has been down for so long.
inline constexpr Duration kSurplusIsGone = std::chrono::seconds(5);
// Without it, names stay longer, and the latest ones for good, since a partition may heal.
inline constexpr Duration kMemberIsGone = std::chrono::minutes(10);
inline constexpr std::size_t kKeptDepartures = 8;
// Members that fail within this time of each other may be the other side of one partition.
inline constexpr Duration kPartitionShows = std::chrono::seconds(30);

class Departures {
 public:
  // `left`: those that have stopped gracefully.
  void observe(const NodeSet& nodes, const NodeSet& up, const NodeSet& left, Instant now);
  // This member is in no minority, so earlier failures were not a majority's.
  void confirm_majority(Instant now);

  // Returns the members that are up, and those that may be the other side of a partition.
  NodeSet electorate() const;
  // Counts the members that were seen up, and are down without having stopped gracefully.
  std::size_t failures() const;
  // Returns the names to forget. `cluster_size` is 0 if it is unknown.
  NodeSet gone(const NodeSet& kept, std::size_t cluster_size, Instant now) const;

 private:
  enum class Cause : std::uint8_t { stopped, failed_lately, failed };
  struct Down {
    Instant since;
    Cause cause;
    bool is_replaced = false;  // a new member has joined since
  };

  NodeSet up_;
  std::map<Term, Down, Precedes> down_;
};

}  // namespace supervisorring
