// SpecSource: where a supervisor's dynamic children are written down.
//
// make_spec_source() makes one for each supervisor. start_child adds a child to it, delete_child
// removes one. The child manager reads it every few seconds and when the ring changes, and places
// the children that it names.
#pragma once

#include <memory>
#include <optional>
#include <utility>

#include "cluster/member/store_result.h"
#include "cluster/member/supervisor_definition.h"
#include "otp/node/process.h"
#include "otp/supervisor/child_spec.h"
#include "otp/supervisor/start_attempt.h"
#include "otp/util/shared_function.h"
#include "storage/interface/named_change.h"
#include "supervisorring/result.h"

namespace supervisorring {

class Host;
class SpecStore;

inline constexpr Duration kHandlerTimeout = std::chrono::seconds(10);

// Returns the BEAM nodes that have a supervisor's handlers, the preferred one first.
using HandlerNodes = SharedFunction<std::vector<Term>()>;

// A read keeps its source alive, since a new definition may replace that meanwhile.
class SpecSource : public std::enable_shared_from_this<SpecSource> {
 public:
  using Then = SharedFunction<void(ProcessContext&)>;
  using Answer = StoreAnswer;
  // What keeps the child: a module on a BEAM, [] for a C++ ChildHandler, nullopt for nothing.
  using Found = SharedFunction<void(ProcessContext&, Result<std::optional<Term>>)>;

  virtual ~SpecSource() = default;

  // ---- for the child manager's process ------------------------------------------------------
  // The child manager has started anew: answers to its predecessor will not come.
  virtual void started() { changed_ = true; }
  // Calls `then` when the children have been read, at once or later.
  virtual void read(ProcessContext&, Then then) = 0;
  // A user's list changes without notice. After this call it is expired until a read that begins
  // later has ended. The members' own list never expires.
  virtual void expire() {}
  bool is_expired() const { return is_expired_; }
  // Notes a change that has been made to a user's list. A null spec stands for a deletion.
  virtual void amend(const Term& /*id*/, const SharedSpec& /*spec*/) {}
  virtual bool reading() const { return false; }
  // True: a child that runs and is not named has been deleted.
  virtual bool complete() const { return true; }
  virtual SharedSpecs children() const = 0;
  // One that is `in_list`; null: it is not there any more.
  virtual SharedSpec find(const Term& /*id*/) const { return {}; }
  // Somebody has written that child down in the members' list.
  virtual bool keeps(const Term& /*id*/) const { return false; }
  // False: this member has written it down, and too few others are known to have that.
  virtual bool is_confirmed(const Term& /*id*/) const { return true; }
  // A later attempt of the request that brings this spec has succeeded
  // (otp/supervisor/start_attempt.h).
  virtual bool is_void(const Term& /*spec*/) const { return false; }
  // Returns the attempt that has written the child down, if the list remembers that.
  virtual std::optional<StartAttempt> attempt_of(const Term& /*id*/) const { return {}; }
  // True: members hear of a change by themselves, and what is not written down may not run.
  virtual bool spreads_itself() const { return false; }
  // True: add() may begin before the child has started, and is retracted if the start fails.
  virtual bool adds_while_starting() const { return true; }
  // What has changed since this was asked last. nullopt: that is not known; see children().
  virtual std::optional<NamedChanges> changes() {
    return std::exchange(changed_, false) ? std::nullopt : std::optional(NamedChanges());
  }

  // ---- for everybody ------------------------------------------------------------------------
  // Returns what check_child_spec() does without the supervisor's flags.
  virtual OrReason<ChildSpec> parse(const Term& spec) {
    return check_child_spec(spec, std::nullopt);
  }
  virtual void find_keeper(ProcessContext&, const Term& id, Found then) = 0;
  // Lets a store that claims a new child before its start write the spec together with the claim.
  // If it returns true, add() or retract() has to follow the start.
  virtual bool propose(const ChildSpec& /*child*/, const Term& /*spec*/) { return false; }
  // `then` gets the keeper's answer, or an error. REQUIRES: `child` is `spec`, parsed.
  virtual void add(ProcessContext&, const ChildSpec& child, const Term& spec, Answer then) = 0;
  virtual void remove(ProcessContext&, const Term& id, Answer then) = 0;
  // Takes back this member's add() or propose(), and leaves what another member has written.
  virtual void retract(ProcessContext& context, const Term& id, Answer then) {
    remove(context, id, std::move(then));
  }
  // Answers as add() would for a child that keeps() names, without adding it again. A second add()
  // would undo a deletion that this member has not heard of.
  virtual void confirm(ProcessContext& context, const Term& /*id*/, Answer then) {
    then(context, StoreResult::ok());
  }

 protected:
  // Returns the error for a child that neither a handler nor the members can keep.
  static StoreResult no_keeper(const Term& id);

  bool changed_ = true;
  bool is_expired_ = false;
};

// Reads a C++ ChildHandler (supervisor_definition.h), or the dyn_child_handler modules on a BEAM.
// Where there is neither, the members keep the list (spec_store.h).
std::shared_ptr<SpecSource> make_spec_source(const SupervisorDefinition&,
                                             const std::vector<Term>& handlers, HandlerNodes, Host&,
                                             SpecStore&);

}  // namespace supervisorring
