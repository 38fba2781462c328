// ServerFailures: which servers of one supervisor on this member cannot activate or keep crashing.
//
// Only servers that crash report their requests. Each save and each activation shows that there has
// been a request too, so the share of crashes is taken of the largest of the three counts.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "otp/util/ordered_table.h"
#include "supervisorring/term.h"
#include "supervisorring/time.h"

namespace supervisorring {

class ServerFailures {
 public:
  static constexpr Duration kRemembered = std::chrono::minutes(1);
  static constexpr std::size_t kMaxIds = 1'000;

  struct Crashes {
    std::uint64_t count = 0;
    std::uint64_t served = 0;  // the requests that have succeeded since the crashes before
    std::string reason;
  };

  void activated(const Term& id, Instant now);
  void saved(Instant now) { ++counts_at(now).saves; }
  void cannot_activate(const Term& id, std::string reason, Instant now);
  void crashed(const Term& id, Crashes, Instant now);
  void forget(const Term& id) { unstarted_.erase(id); }

  // Returns a line for the log, if the servers are failing and the last line is old enough.
  std::optional<std::string> take_warning(Instant now);
  // Returns a sentence about the server's last failure, or "".
  std::string failure_of(const Term& id, Instant now) const;
  // Returns the count `failing`, and `failures` as [#{kind, count, ids, text}].
  std::vector<Term::Pair> figures(Instant now) const;

 private:
  struct Last {
    std::string reason;
    Instant at;
  };
  using ById = OrderedTable<Term, Last>;  // the oldest first
  struct Counts {
    std::uint64_t crashes = 0, served = 0, saves = 0, activations = 0;
  };
  struct Finding {
    const char* kind;
    std::size_t count = 0;
    std::vector<Term> ids = {};  // some of them, as text
    std::string text = {};
  };

  static void note(ById&, const Term& id, Last);
  static Finding recent(const ById&, const char* kind, const char* predicate, Instant now);
  Counts& counts_at(Instant now);
  bool crash_often(Instant now) const;
  std::vector<Finding> findings(Instant now) const;

  ById unstarted_, crashed_;
  Counts current_, previous_;  // Each covers half of kRemembered.
  Instant current_since_{}, quiet_until_{};
};

}  // namespace supervisorring
