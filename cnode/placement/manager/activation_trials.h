// ActivationTrials: which members have shown that they can activate a supervisor's servers.
//
// A passivated server depends on its new owner, which may lack the module or have an older version
// of it. So servers are handed off until that owner has started one, and again once it has failed
// to. A failed handoff leaves the server at its source.
//
// A C++ instance is also handed off, and not passivated, if it has a timer, a monitor, a group or a
// slow `setup`, or has contacted another process. If a handoff fails while its member is stopping,
// the server is passivated after all.
#pragma once

#include <unordered_map>

#include "placement/handoff/source.h"

namespace supervisorring {

// Other servers wait for the first trial for so long, and then become trials themselves.
inline constexpr Duration kTrialPatience = std::chrono::milliseconds(500);

class ActivationTrials {
 public:
  // A server without a saved state proves nothing about loading one.
  struct Subject {
    Term target;
    bool has_state;
  };

  bool has_passed(const Subject& subject) const {
    const auto trial = trials_.find(key_of(subject));
    return trial != trials_.end() && trial->second.verdict == Verdict::passed;
  }
  bool is_awaited(const Subject& subject, Instant now) const {
    const auto trial = trials_.find(key_of(subject));
    return trial != trials_.end() && now < trial->second.awaited_until;
  }

  // Call these for every move of a server on demand.
  void begin(const Term& id, const Subject& subject, Instant now);
  void conclude(const handoff::Outcome& outcome);

 private:
  enum class Verdict : std::uint8_t { open, passed, failed };
  struct Trial {
    Instant awaited_until;
    Verdict verdict = Verdict::open;
  };

  static Term key_of(const Subject& subject) {
    return tuple(subject.target, Term::boolean(subject.has_state));
  }

  std::unordered_map<Term, Trial> trials_;
  std::unordered_map<Term, Term> moving_;  // keys of `trials_`, by child id
};

}  // namespace supervisorring
