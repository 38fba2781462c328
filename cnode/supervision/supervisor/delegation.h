// Delegation: has another member start a child that its owner cannot run.
//
// The owner records that member as the holder, and then asks it. A plain child that a C node
// declines (placement/manager/fallbacks.h) goes to a BEAM, by {fall_back, Request, Owner, View,
// Reason}. A server whose start has failed goes by {activate_for, Id, Owner, View}, and each
// attempt of a caller tries one member.
//
// It remembers the states that no member can load, so that they are not tried again and again.
//
// A class may also load a state, and then refuse a change that would lose the field of a later
// release. Its member is then *outdated* for that server, and declines it until the members change.
// Once all have declined, the owner runs the server again, and such requests fail.
#pragma once

#include <optional>
#include <unordered_map>
#include <vector>

#include "otp/util/ordered_table.h"
#include "supervision/supervisor/local_parts.h"
#include "supervision/supervisor/sup_request.h"
#include "supervision/supervisor/takeovers.h"

namespace supervisorring {

class Delegation {
 public:
  Delegation(const SupParts& parts, BeamModules& modules, Takeovers& takeovers)
      : parts_(parts), modules_(modules), takeovers_(takeovers) {}

  void members_changed(ProcessContext&);
  // Takes either request from an owner. If it returns true, the start has to follow at once.
  bool accept(const Term& id, const Term& request);

  // ---- plain children ---------------------------------------------------------------------------
  // Tells whether a BEAM that may own the child is known to have its module.
  bool has_fallback(const ChildSpec&) const;
  // These return false if the child is to start here. Otherwise `then` gets the BEAM's answer, or
  // the failure `noconnection` if the request should be repeated.
  bool start(ProcessContext&, const ChildSpec&, const CallContinuation& then);
  bool start(ProcessContext&, const SupRequest& new_child, const CallContinuation& then);

  // ---- servers on demand. `then` gets an answer as of Activator::activate(). --------------------
  // Returns false unless the server is new, and the class has proved unfit.
  bool create(ProcessContext&, const Term& id, const TermAnswer& then);
  void activate(ProcessContext&, const Term& id, const StartFailure& here, const TermAnswer& then);
  // Returns the reason if the server's state has just failed on all members, and not only once.
  std::optional<Term> known_failure(const Term& id, Instant now) const;
  void forget(const Term& id) { searches_.erase(id); }
  // Returns false if no other member may know the field.
  bool note_outdated(const Term& id);
  bool declines(const Term& id) const;

 private:
  // The members on which a server has failed since it last ran.
  struct Search {
    Instant at;  // of the last failure
    NodeSet tried = {};
    int rounds = 0;    // in which its state has failed on all of them
    Term reason = {};  // It is [] unless the last failure has ended such a round.
  };

  // Returns false if the member cannot be recorded as the holder now.
  bool ask(ProcessContext&, const Term& node, const Term& id, std::vector<Term> request,
           Duration timeout, const CallContinuation& then);
  bool fall_back(ProcessContext&, const ChildSpec&, const Term& request, const CallContinuation&);
  bool give_up_share(ProcessContext&, const ChildSpec&, const Term& spec, const CallContinuation&);
  std::vector<Term> members_to_try(const Term& id, const StartFailure&) const;
  std::vector<Term> beams_for_servers() const;
  bool try_next(ProcessContext&, const Term& id, std::vector<Term> members, const StartFailure&,
                const TermAnswer& then);
  Search& note_failure(const Term& id, Instant now);

  const SupParts& parts_;
  SupervisorState& sup_ = parts_.sup;
  BeamModules& modules_;
  Takeovers& takeovers_;
  OrderedTable<Term, Search> searches_;  // by id, and the oldest comes first
  enum class Outdated : bool { declines, is_last_resort };
  std::unordered_map<Term, Outdated> outdated_;  // by id
  Term last_delegate_;
};

}  // namespace supervisorring
