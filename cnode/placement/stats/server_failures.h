// ServerFailures: which work of one supervisor keeps failing on this member.
//
// Saves and calls, also those of listed children, follow the rule of FailureStreaks. Crashes and
// failed activations may be due to bad requests, so one id needs more of them. They count at once
// if they hit many ids, and so does a saved state that cannot be activated.
//
// Only servers that crash report their requests. Each save and each activation shows that there has
// been a request too, so the share of crashes is taken of the largest count.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "placement/stats/failure_streaks.h"

namespace supervisorring {

class ServerFailures {
 public:
  static constexpr Duration kRemembered = FailureStreaks::kRemembered;

  struct Crashes {
    std::uint64_t count = 0;
    std::uint64_t served = 0;  // the requests that have succeeded since the crashes before
    std::string reason;
    std::string whole_reason = {};
  };

  void activated(const Term& id, Instant now);
  void cannot_activate(const Term& id, std::string reason, Instant now,
                       std::string whole_reason = {});
  // The application's code has failed for an id that is not known to have a saved state.
  void cannot_initialize(const Term& id, std::string reason, Instant now,
                         std::string whole_reason = {});
  void crashed(const Term& id, Crashes, Instant now);
  void saved(const Term& id, Instant now);
  void not_saved(const Term& id, std::string reason, std::uint64_t count, Instant now);
  // These take what callers have seen, wherever the child runs.
  void calls_failed(const Term& id, const Term& reason, std::uint64_t count, Instant now);
  void calls_answered(std::uint64_t count, Instant now);
  void has_answered(const Term& id) { calls_.end_streak_of(id); }
  // A timer or message has failed several times, and is tried again after the pause.
  void delivery_failed(std::string sentence, Duration pause, Instant now);
  void forget(const Term& id);
  void add_ids_to(std::unordered_set<Term>&) const;

  // Returns a line for the log, if work is failing and the last line is old enough.
  std::optional<std::string> take_warning(Instant now);
  // Returns a sentence about the server's last failure, or "".
  std::string failure_of(const Term& id, Instant now) const;
  // Returns the count `failing`, the text `delivery_error`, and the activations and crashes as
  // `failures`, which is [#{kind, count, ids, text, lasting}]. The key `whole_reason` is added if
  // the text has only a summary of the first id's reason.
  std::vector<Term::Pair> figures(Instant now) const;
  // Returns such a list of the saves and calls.
  Term failing_work(Instant now) const;

 private:
  static constexpr std::uint64_t kFewestFailures = 3, kFewestBadRequests = 10;

  struct Counts {
    std::uint64_t crashes = 0, served = 0, saves = 0, activations = 0, calls = 0;
  };
  struct Finding {
    const char* kind;
    const char* predicate;
    std::vector<FailureStreaks::Failure> failures;
    bool is_lasting = true;

    std::vector<std::string> named_ids() const;
    std::string text(const std::string& noun) const;
    Term term(const std::string& noun) const;
  };

  Counts& counts_at(Instant now);
  bool crash_often(Instant now) const;
  Finding activations(Instant now) const;
  Finding crashes(Instant now) const;
  std::vector<Finding> of_servers(Instant now) const;
  std::vector<Finding> of_work(Instant now) const;

  FailureStreaks unstarted_{1}, uninitialized_{kFewestBadRequests}, crashed_{kFewestBadRequests};
  FailureStreaks saves_{kFewestFailures}, calls_{kFewestFailures};
  Counts current_, previous_;  // Each covers half of kRemembered.
  Instant current_since_{}, quiet_until_{};
  std::string delivery_error_;
  Instant delivery_fails_until_{};
};

}  // namespace supervisorring
