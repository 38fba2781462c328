// DueAudit: brings rows forward that lie in the future only because a clock was ahead when they
// were written. The scan would not come to them until the clock has caught up.
//
// A pass reads the record of each server of this member that has a row in the future, the soonest
// first. It activates only those that need a change.
//
// There is a pass after a step back of the ring's time. Another follows each change of owners, at
// 200 servers a second.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>
#include <set>
#include <unordered_set>
#include <vector>

#include "supervision/timers/clock_history.h"
#include "supervision/timers/server_access.h"

namespace supervisorring {

class DueAudit {
 public:
  DueAudit(Store& store, ServerAccess& access, const ClockHistory& history)
      : store_(store), access_(access), history_(history) {}

  // This member may have got rows that it has not seen. The pass runs in the background.
  void rows_arrived(Instant now);
  // The pass runs at once, and at full speed.
  void clock_stepped(Instant now);
  // Twice a second, and always in the same process.
  void tick(ProcessContext&);

 private:
  void plan_pass(Instant now, Duration delay);
  void go_on(ProcessContext&);
  void read_page(ProcessContext&);
  void take_page(ProcessContext&, const std::vector<Store::Due>&);
  void read_server(ProcessContext&, const Term& server);
  void correct(ProcessContext&, const Term& server, const StoreResult& read);

  Store& store_;
  ServerAccess& access_;
  const ClockHistory& history_;
  std::set<Instant> planned_;
  std::optional<store::DueRow> cursor_;  // nullopt: the pass has read the whole index
  std::deque<Term> servers_;             // of its last page
  std::unordered_set<Term> seen_;
  std::size_t open_ = 0;     // requests
  std::int64_t budget_ = 0;  // until the next tick
  bool is_urgent_ = false, starts_over_ = false;
};

}  // namespace supervisorring
