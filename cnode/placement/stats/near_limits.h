// NearLimits: the children of one supervisor on this member whose data has reached three quarters
// of a limit. It is pure: the caller passes the time.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <unordered_set>
#include <vector>

#include "otp/util/ordered_table.h"
#include "supervisorring/term.h"
#include "supervisorring/time.h"

namespace supervisorring {

class NearLimits {
 public:
  // A child that no longer writes here may have moved. This outlasts the delay of the alert.
  static constexpr Duration kRemembered = std::chrono::minutes(10);

  void state_saved(const Term& id, const Term& part, std::size_t bytes, Instant now);
  // `what` is the kind of the server's rows that is closest to its limit, such as `timers`.
  void rows_reported(const Term& id, const Term& what, std::uint64_t percent, Instant now);
  void forget(const Term& id) { by_id_.erase(id); }
  void add_ids_to(std::unordered_set<Term>& ids) const {
    for (const auto& [id, entry] : by_id_) ids.insert(id);
  }

  // Returns a sentence for some of the children that the log has not named yet.
  std::vector<std::string> take_warnings(Instant now);
  // Returns the fullest ones, as [#{id, what, percent, text}].
  Term figures(Instant now) const;

 private:
  struct Usage {
    Term subject;  // `rows`, or {state, Part}
    std::string what;
    std::uint64_t percent;
    Instant at;
    bool is_logged = false;

    bool is_current(Instant now) const { return now - at < kRemembered; }
    std::string text(const Term& id) const;
  };

  void note(const Term& id, Usage);

  OrderedTable<Term, std::vector<Usage>> by_id_;
  Instant quiet_until_{};
};

}  // namespace supervisorring
