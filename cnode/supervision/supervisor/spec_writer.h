// SpecWriter: writes a child that starts or runs into its supervisor's list (spec_source.h).
//
// Where our members keep the list and not enough of them know of the child, it is stopped again: it
// would be lost with its owner. That is not safe once the view has changed, so the child then
// stays, and the error means that the outcome is unknown.
#pragma once

#include <memory>
#include <unordered_set>

#include "cluster/gossip/ring_view.h"
#include "cluster/member/peers.h"
#include "placement/membership/view_driver.h"
#include "placement/owners/owner_resolver.h"
#include "placement/owners/supervisors.h"

namespace supervisorring {

class SpecWriter {
 public:
  SpecWriter(const RingView& ring, const Peers& peers, const Supervisors& supervisors,
             const ViewDriver& views, OwnerResolver& resolver)
      : ring_(ring), peers_(peers), supervisors_(supervisors), views_(views), resolver_(resolver) {}

  // `then` gets the list's answer, or an error. A caller that has parsed `spec` passes the
  // result as `child`.
  void keep(ProcessContext&, const Term& sup, const Term& spec, SpecSource::Answer then,
            SharedSpec child = {});
  // Where members do not hear of a change by themselves, their child managers read the list again.
  void list_changed(ProcessContext&, const Term& sup) const;
  // Tells all members what a dyn_child_handler has stored for the child: its spec, or `deleted`.
  void announce(ProcessContext&, const Term& sup, const Term& id, const Term& spec) const;

 private:
  void stop_again(ProcessContext&, const Term& sup, const SharedSpec&, SpecSource::Then then);
  // Warns of a stored child spec that holds an anonymous function, once for each supervisor and
  // start module. Such a function is valid only for one version of its module.
  void warn_of_closure(ProcessContext&, const Term& sup, const ChildSpec&);

  const RingView& ring_;
  const Peers& peers_;
  const Supervisors& supervisors_;
  const ViewDriver& views_;
  OwnerResolver& resolver_;
  std::unordered_set<Term> warned_of_closure_;  // {Supervisor, Module}
};

// Tells whether a running child has yet to get into its list. No start has been answered for such
// a child, so a repeated request may take it for its own.
bool awaits_listing(const SupervisorState&, const ChildSpec&);

// Takes the supervisor's answer to a start of `spec`. Returns {ok, Pid} in place of
// `already_started` if an earlier attempt of the same request is known to have started that child.
Term answer_to_attempt(const SupervisorState&, const Term& spec, const Term& answer);

// A child that somebody adds. It is written down while it starts, so that this takes no longer than
// the slower of both; then the caller is answered. What did not start is taken out again.
class AddedChild : public std::enable_shared_from_this<AddedChild> {
 public:
  // `spec` is what the list is to say of it, and `parsed` is null if that is invalid. `was_there`
  // tells that the supervisor's table has the id already.
  AddedChild(SpecWriter& spec_writer, std::shared_ptr<SupervisorState> sup, Term from, Term spec,
             SharedSpec parsed, bool was_there)
      : spec_writer_(spec_writer),
        sup_(std::move(sup)),
        from_(std::move(from)),
        spec_(std::move(spec)),
        parsed_(std::move(parsed)),
        was_there_(was_there) {}

  // For a new child, before its start (SpecSource::propose).
  void propose() { is_proposed_ = parsed_ && sup_->list->propose(*parsed_, spec_); }
  // Unless it is called before, started() does.
  void keep(ProcessContext&);
  void started(ProcessContext&, const Term& answer);  // the supervisor's to start_child
  bool is_started() const { return started_.has_value(); }

 private:
  SpecSource::Answer when_kept();
  void answer(ProcessContext&);
  void retract_proposal(ProcessContext&);

  SpecWriter& spec_writer_;
  const std::shared_ptr<SupervisorState> sup_;
  const Term from_, spec_;
  const SharedSpec parsed_;
  const bool was_there_;
  bool keeps_ = false, is_proposed_ = false;
  std::optional<Term> started_;
  std::optional<StoreResult> kept_;
};

// Adds a child to its supervisor's list if its start has outlasted the request.
//
// With a handler or a pin, the caller's member stores the spec once the owner has answered
// (sup_request.cpp). It gives up after kChangeTimeout, and a repeat gets `already_started`. The
// child would then run without being in the list, and end at the next change of the ring.
//
// The local supervisor's process calls both functions. Their only state is in its timers.

// The supervisor is about to get {start_new_child, Spec} from a caller that has that timeout.
void watch_for_slow_start(ProcessContext&, const SupervisorState&, const Term& spec);

// Returns false if the message is not from one of those timers.
bool handle_slow_start(ProcessContext&, const SupervisorState&, SpecWriter&, const Term& message);

}  // namespace supervisorring
