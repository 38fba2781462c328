// ServerStats: what the servers on demand of one supervisor have done on this member.
//
// Activations and saves pass through the member anyway. The servers report the rest.
#pragma once

#include <cstddef>
#include <cstdint>
#include <unordered_map>
#include <vector>

#include "otp/term/durations.h"
#include "placement/stats/near_limits.h"
#include "placement/stats/server_failures.h"
#include "placement/stats/server_loads.h"
#include "supervisorring/term.h"

namespace supervisorring {

class ServerStats {
 public:
  void activated() { ++activations_; }
  void passivated() { ++passivations_; }
  void saved(const Term& id, std::size_t bytes, Duration took, Instant now);
  // `load` is a map with the counts `retry`, `refusal` and `crash` since the last report, and with
  // the figures of ServerLoads::Report. It may have `fullest` and `fullest_percent` for NearLimits.
  void reported(const Term& id, const Term& load, Instant now);

  // Returns the lines that are due for the log.
  std::vector<std::string> take_warnings(const Term& supervisor, Instant now);

  const Durations& saves() const { return saves_; }
  const ServerLoads& loads() const { return loads_; }
  ServerFailures& failures() { return failures_; }
  NearLimits& limits() { return limits_; }
  // The child has been deleted.
  void forget(const Term& id);
  // Returns the load of server_loads.h. After a recent failure, it has a sentence as `failure`.
  Term load_of(const Term& id, Instant now) const;
  // Returns all ids that the status may name.
  std::unordered_set<Term> ids() const;
  // Returns the other figures, as api/admin/status.h names them.
  std::vector<Term::Pair> figures(Instant now) const;

 private:
  struct Writer {
    std::uint64_t saves = 0, bytes = 0;
  };
  using Writers = std::unordered_map<Term, Writer>;

  void trim();

  std::uint64_t activations_ = 0, passivations_ = 0, saved_bytes_ = 0;
  std::uint64_t retries_ = 0, refusals_ = 0, crashes_ = 0;
  Durations saves_;
  ServerLoads loads_;
  ServerFailures failures_;
  NearLimits limits_;
  // The ids that have saved most, and the largest, in this minute and the one before.
  Writers current_, previous_;
  Instant minute_began_{};
};

}  // namespace supervisorring
