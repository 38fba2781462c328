// ActivationGuard: quarantines a server whose activation kills its node. The dispatcher would
// otherwise activate it on one member after the other, for as long as a row is due.
//
// Such a server cannot mark its rows (suspects.h), so its marks are stored with the faults
// (docs/internals/formats.md). At first, the activations for suspects mark only their member, which
// costs a failover one write for each member. Once a marked member has died, each of them marks its
// server, and takes turns as a row does. The third mark that counts quarantines the server. Marks
// expire after ten minutes.
//
// Invariants:
// 1. A mark counts only when the run of the member that it names has ended, or if it was written
//    after a worker process had died under the activation.
// 2. The marks are removed before the caller gets the pid, so no handler's kill counts for them.
// 3. A mark that cannot be written or removed stops no activation.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <unordered_map>
#include <unordered_set>
#include <vector>

#include "otp/util/ordered_table.h"
#include "placement/membership/view_driver.h"
#include "placement/owners/child_faults.h"
#include "supervision/timers/server_access.h"
#include "supervision/timers/suspects.h"

namespace supervisorring {

struct ActivationMark {
  std::int64_t count = 0;  // of the deaths, if this attempt ends in one
  Term node, incarnation;

  Term name(const Term& server) const;
  Term value() const;
  static std::optional<ActivationMark> from(const Term& name, const Term& value);
};

class ActivationGuard final : public FaultListener {
 public:
  ActivationGuard(const Peers& peers, const ViewDriver& views, ServerAccess& access,
                  Suspects& suspects, ChildFaults& faults)
      : peers_(peers), views_(views), access_(access), suspects_(suspects), faults_(faults) {
    faults.set_listener(*this);
  }

  // The server has a suspect, or is the target of one. That holds until it has been activated.
  void suspect(const Term& server);
  // This is ServerAccess::activate(). Only the dispatcher's process calls it.
  void activate(ProcessContext&, const Term& server, const ServerAccess::Then&);
  void tick(ProcessContext&);
  void changed(const Term& name, const std::optional<Term>& value) override;

 private:
  using Then = ServerAccess::Then;
  struct Known {
    ActivationMark mark;
    std::optional<Instant> seen_at = {};
  };

  void activate_suspect(ProcessContext&, const Term& node, const Term& server, const Then&);
  void attempt_in_turn(ProcessContext&, const Term& server, const ActivationMark&, const Then&);
  void attempt(ProcessContext&, const Term& server, const ActivationMark&, const Then&);
  void quarantine(ProcessContext&, const Term& node, const Term& server, const Then&);

  std::span<const Known> marks_of(const Term& server) const;
  bool has_died(const ActivationMark&) const;
  std::int64_t deaths_of(const Term& server) const;
  void save(ProcessContext&, const Term& server, const ActivationMark&, ProcessWork then);
  // Removes the marks whose count is at least `from`.
  void unmark(ProcessContext&, const Term& server, std::int64_t from, const ProcessWork& then);

  const Peers& peers_;
  const ViewDriver& views_;
  ServerAccess& access_;
  Suspects& suspects_;
  ChildFaults& faults_;
  OrderedTable<Term, std::vector<Known>> marks_;               // by server
  std::unordered_map<Term, std::vector<ProcessWork>> saving_;  // by the name of the mark
  std::unordered_set<Term> suspected_;
  std::unordered_set<Term> cleared_;  // They have survived a marked attempt since the last death.
  Instant last_death_{};
};

}  // namespace supervisorring
