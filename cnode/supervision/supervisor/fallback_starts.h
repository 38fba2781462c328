// FallbackStarts: has a BEAM member start the children that this C node declines
// (placement/manager/fallbacks.h).
//
// The owner records the BEAM as the holder, and then passes the request on as
// {fall_back, Request, Owner, View, Reason}. Only the BEAMs know which modules they have, so they
// are asked about each module that runs here. It runs in the local supervisor's process.
#pragma once

#include <map>
#include <unordered_map>
#include <vector>

#include "cluster/member/peers.h"
#include "placement/membership/view_driver.h"
#include "placement/owners/supervisors.h"

namespace supervisorring {

// Tells whether the member could take children of the supervisor in place of their owner.
bool can_be_fallback(const Peers&, const Term& node, const Term& supervisor);
// Tells whether all members that are up know about fallbacks.
bool all_know_fallbacks(const Peers&);

class FallbackStarts {
 public:
  FallbackStarts(const Peers& peers, ViewDriver& views, SupervisorState& sup)
      : peers_(peers), views_(views), sup_(sup) {}

  // ---- on the owner -----------------------------------------------------------------------------
  void ask_about(ProcessContext&, const ChildSpec&);
  // Asks anew about all modules, since the members or their code may have changed.
  void ask_again(ProcessContext&);
  // Tells whether a BEAM that may own the child is known to have its module.
  bool has_fallback(const ChildSpec&) const;
  // `request` starts the child. Returns false if that is to happen here. Otherwise `then` gets the
  // BEAM's answer, or the failure `noconnection` if the request should be repeated.
  bool delegate(ProcessContext&, const ChildSpec&, const Term& request, CallContinuation then);

  // ---- on the BEAM ------------------------------------------------------------------------------
  // Returns true if the request in `delegation` has to be carried out at once.
  bool accept(const Term& id, const Term& delegation);

 private:
  enum class HasModule : std::uint8_t { no, unknown, yes };

  std::vector<Term> fallbacks() const;
  std::vector<Term> fallbacks_where(const ChildSpec&, HasModule) const;
  void ask(ProcessContext&, const Term& module);

  const Peers& peers_;
  ViewDriver& views_;
  SupervisorState& sup_;
  std::unordered_map<Term, std::map<Term, HasModule, Precedes>> modules_;  // by module, by node
};

}  // namespace supervisorring
