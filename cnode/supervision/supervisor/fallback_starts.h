// FallbackStarts: has a BEAM member start the children that this C node declines
// (placement/manager/fallbacks.h). supervision/member/join_check.h decides whether the node keeps
// its share at all.
//
// The owner records the BEAM as the holder, and then passes the request on as
// {fall_back, Request, Owner, View, Reason}. Only the BEAMs know which modules they have, so they
// are asked about each module that runs here. It runs in the local supervisor's process.
//
// The Activator passes servers on demand on by itself. It learns here which BEAMs can take them.
// That also applies to a BEAM whose class stands for a module that other members still run.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <unordered_map>
#include <vector>

#include "cluster/member/peers.h"
#include "placement/membership/view_driver.h"
#include "placement/owners/owner_resolver.h"
#include "placement/owners/supervisors.h"
#include "supervision/supervisor/example_state.h"
#include "supervision/supervisor/sup_request.h"

namespace supervisorring {

// Tells whether the member could take children of the supervisor in place of their owner.
bool can_be_fallback(const Peers&, const Term& node, const Term& supervisor);
// Tells whether all members that are up know about fallbacks.
bool all_know_fallbacks(const Peers&);

class FallbackStarts {
 public:
  FallbackStarts(const Peers& peers, ViewDriver& views, OwnerResolver& resolver,
                 SupervisorState& sup)
      : peers_(peers), views_(views), resolver_(resolver), sup_(sup) {}

  // ---- on the owner -----------------------------------------------------------------------------
  void ask_about(ProcessContext&, const ChildSpec&);
  // Asks anew about all modules, since the members or their code may have changed.
  void ask_again(ProcessContext&);
  // Tells whether a BEAM that may own the child is known to have its module.
  bool has_fallback(const ChildSpec&) const;
  // These return false if the child is to start here. Otherwise `then` gets the BEAM's answer, or
  // the failure `noconnection` if the request should be repeated.
  bool delegate(ProcessContext&, const ChildSpec&, CallContinuation then);
  bool delegate(ProcessContext&, const SupRequest& new_child, const CallContinuation& then);

  // ---- servers on demand, on their owner --------------------------------------------------------
  // Returns the BEAM members that may own children. For a BEAM, only those that are known to run
  // the module count.
  std::vector<Term> beams() const;
  // `then` runs when beams() knows one of those, if there is any.
  void find_beams(ProcessContext&, const ProcessWork& then);
  // `then` gets the stored record, which is marked if it is a takeover (worker/server/takeover.h).
  using Record = std::function<void(ProcessContext&, const Term&)>;
  void mark_takeover(ProcessContext&, const Term& record, const Record& then);
  // `then` gets the record against which the class of a server without one is checked, or [].
  void find_example(ProcessContext&, const Record& then);
  bool wants_example() const { return example_.is_open() && may_take_over(); }
  void note_fitting_example() { example_.close(); }
  // A server has not started here for that reason.
  void note_refusal(const Term& id, const Term& reason, Instant now);
  // Returns the BEAMs that have to create the new servers, since the class has proved unfit.
  std::vector<Term> creators() const;
  // A BEAM runs the server, because the class has failed. Without a reason, it is the unfit class.
  void note_served_by_beam(const Term& id, const Term& reason, Instant now);
  struct SentBack {
    Term id, reason;
    Instant at;
  };
  // Returns the last of those, unless it is old.
  std::optional<SentBack> sent_back(Instant now) const;

  // ---- on the BEAM ------------------------------------------------------------------------------
  // Returns true if the request in `delegation` has to be carried out at once.
  bool accept(const Term& id, const Term& delegation);

 private:
  enum class HasModule : std::uint8_t { no, unknown, yes };

  bool may_decline() const { return sup_.manager && sup_.manager->fallbacks().may_decline(); }
  bool may_take_over() const { return sup_.flags.on_demand && !fallbacks().empty(); }
  void ask_whether_takeover(ProcessContext&, const std::function<void(ProcessContext&, bool)>&);
  bool pass_on(ProcessContext&, const ChildSpec&, const Term& request, CallContinuation then);
  bool pass_on_with_share(ProcessContext&, const ChildSpec&, const Term& spec,
                          CallContinuation then);
  std::vector<Term> fallbacks() const;
  std::vector<Term> fallbacks_where(const ChildSpec&, HasModule) const;
  void ask_all(ProcessContext&, const Term& module);
  void ask(ProcessContext&, const Term& module, const Term& node, Duration timeout,
           CallContinuation then);

  const Peers& peers_;
  ViewDriver& views_;
  OwnerResolver& resolver_;
  SupervisorState& sup_;
  std::unordered_map<Term, std::map<Term, HasModule, Precedes>> modules_;  // by module, by node
  Term unfit_;  // the reason for which the class cannot stand for the module, or []
  std::optional<SentBack> sent_back_;
  ExampleState example_;
};

}  // namespace supervisorring
