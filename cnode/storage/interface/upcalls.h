// The interfaces through which the stores and the lists call the parts above them.
#pragma once

#include <optional>
#include <string>
#include <vector>
#include "otp/supervisor/supervisor.h"
#include "storage/interface/store.h"

namespace supervisorring {

// Which children the supervisors of this member have.
class ChildTables {
 public:
  virtual ~ChildTables() = default;

  // Returns the names of the supervisors, in order.
  virtual std::vector<Term> supervisors() const = 0;
  // Returns null while the local supervisor does not run.
  virtual const Supervisor* table_of(const Term& supervisor) const = 0;
  virtual bool is_static(const ChildKey&) const = 0;
  virtual bool is_on_demand(const ChildKey&) const = 0;
  // The child is started on demand, and no list names it.
  virtual bool is_unlisted(const ChildKey&) const = 0;
};

// Who holds a child, as far as this member knows.
class ChildHolders {
 public:
  virtual ~ChildHolders() = default;

  // Returns why the instance may not use any store, if it may not.
  virtual std::optional<StoreError> store_refusal(const ChildKey&, Role) const = 0;
  // Wraps the answer, so that an exit after an error of the store is not held against the child.
  virtual Store::Answer excusing(const ChildKey&, Role, Store::Answer then) = 0;
  virtual bool moves(const ChildKey&) const = 0;
  virtual bool is_routed_elsewhere(const ChildKey&, Instant now) const = 0;
  // The child has restored one of several diverged states.
  virtual void diverged(const ChildKey&) = 0;
  // The store has an epoch above that of the instance here.
  virtual void review(ProcessContext&, const ChildKey&) = 0;
  virtual void claim_lost(ProcessContext&, const ChildKey&) = 0;
};

class FaultListener {
 public:
  virtual ~FaultListener() = default;

  // A record of placement/owners/child_faults.h has another value, or none.
  virtual void changed(const Term& name, const std::optional<Term>& value) = 0;
};

class StoreCheck {
 public:
  virtual ~StoreCheck() = default;

  // Says why that member's store or release keeps it from sharing data. Empty: nothing does.
  virtual std::string other_store(const Term& node) const = 0;
};

}  // namespace supervisorring
