// ChildRoutes: says where a request for a child has to go. It only reads.
#pragma once

#include "placement/manager/declarations.h"
#include "placement/manager/endings.h"
#include "placement/manager/route.h"

namespace supervisorring {

class ChildRoutes {
 public:
  struct Parts {
    const LocalStatus& status;
    const MembersView& members;
    const KnownChildren& children;
    const OpenHandoffs& open;
    const Endings& endings;
    const ChildStarts& starts;
    const Retries& retries;
    const Holders& holders;
    const Declarations& declarations;
    SavedStates* const& saved;
  };
  explicit ChildRoutes(const Parts& parts) : parts_(parts) {}

  Route route(const Term& id, Need, Instant now) const;
  Result<Term> owner_of(const Term& id) const {
    return parts_.children.owner_of(id, parts_.members);
  }
  // Tells of a child that is not in the table here whether it was deleted, or has ended or failed
  // to start at its owner, which is this member. Otherwise it may run elsewhere or start soon.
  bool is_gone_for_good(const Term& id) const;

 private:
  Route route_in_handoff(const Term& id, Need) const;
  // These two are for a child that is not in the table here.
  Route route_by_records(const Term& id, Need, Instant now) const;
  Route route_by_guess(const Term& id, Need, Instant now) const;

  const Parts parts_;
};

}  // namespace supervisorring
