// SpecStore: the dynamic children of all supervisors that name no handler, whatever the backend.
//
// There is one for each node, on its thread. A backend maps {Supervisor, Id} to the spec, and calls
// spec_changed() for each key that has another value. list_of() makes a supervisor's SpecSource.
#pragma once

#include <memory>
#include <unordered_map>

#include "cluster/member/peers.h"
#include "otp/util/ordered_table.h"
#include "otp/util/shared_function.h"
#include "storage/interface/spec_source.h"
#include "storage/interface/upcalls.h"

namespace supervisorring {

// Stands in the place of the supervisor in the key of a fault's record.
inline constexpr const char* kFaultsKey = "$faults";

class SpecStore {
 public:
  using Answer = SpecSource::Answer;

  SpecStore(const Peers& peers, const ChildTables& tables, FaultListener& fault_listener);
  virtual ~SpecStore() = default;

  std::unique_ptr<SpecSource> list_of(const Term& supervisor);

  // Returns what check_child_spec() does. A new spec passes from the API to the supervisor, the
  // backend and the child manager as a term, so the last result is kept for the next of them.
  const OrReason<ChildSpec>& parse(const Term& spec);

  // A member runs the Elixir library: it would end children that no handler names.
  bool legacy_member_up() const;
  SharedSpecs children(const Term& supervisor) const;
  SharedSpec find(const Term& supervisor, const Term& id) const;  // null: it is not there
  bool keeps(const Term& supervisor, const Term& id) const {
    return spec_of(tuple(supervisor, id)).has_value();
  }
  // One child for each module that starts any: for a node that asks whether it can run them all.
  SharedSpecs one_of_each_module(const Term& supervisor);
  // Those after the first `read` changes, which becomes the number of all. nullopt: some of them
  // are not known any more, or concern a static child.
  std::optional<NamedChanges> changes(const Term& supervisor, std::uint64_t& read);

  // The lists also keep the records of child_faults.h. `name` is {Supervisor, Id, Token}.
  void visit_faults(const SharedFunction<void(const Term& name, const Term& value)>&) const;

  // ---- the backend -----------------------------------------------------------------------------
  // This member knows all the children that there are.
  virtual bool is_complete() const = 0;
  virtual void when_complete(ProcessContext&, ProcessWork then) = 0;
  // Without a spec the child is removed. `then` gets ok when it is acknowledged, or an error.
  // That is `superseded` for a void attempt (otp/supervisor/start_attempt.h).
  virtual void write(ProcessContext&, const Term& supervisor, const Term& id,
                     const std::optional<Term>& spec, Answer then) = 0;
  // These are as those of SpecSource.
  virtual bool adds_while_starting() const = 0;
  virtual bool propose(const Term& /*supervisor*/, const Term& /*id*/, const Term& /*spec*/) {
    return false;
  }
  virtual void retract(ProcessContext&, const Term& supervisor, const Term& id, Answer then) = 0;
  virtual void confirm(ProcessContext&, const Term& supervisor, const Term& id, Answer then) = 0;
  virtual bool is_confirmed(const Term& supervisor, const Term& id) const = 0;
  virtual bool is_void(const Term& /*spec*/) const { return false; }
  virtual std::optional<Term> spec_of(const Term& key) const = 0;  // by {Supervisor, Id}

 protected:
  using Visit = SharedFunction<void(const Term& key, const Term& spec)>;
  virtual void visit_specs(const Visit&) const = 0;

  void spec_changed(ProcessContext&, const Term& key);
  bool is_static(const Term& supervisor, const Term& id) const;

 private:
  struct Children {
    RecentChanges changes;
    // Modules that start children, each with one of them; none: they are to be looked for.
    std::optional<OrderedTable<Term, Term>> modules;
    bool told = false;  // the child manager here knows that there are changes
  };

  struct Parsed {
    Term spec;
    OrReason<ChildSpec> result;
  };

  bool is_parsed(const Term& spec) const { return last_parsed_ && last_parsed_->spec == spec; }

  const Peers& peers_;
  const ChildTables& tables_;
  FaultListener& fault_listener_;
  std::unordered_map<Term, Children> supervisors_;
  std::optional<Parsed> last_parsed_;
};

}  // namespace supervisorring
