// BeamModules: which BEAM members could run a supervisor's children in place of this member.
//
// Only a BEAM knows its modules, and it may search its whole code path for one. So each BEAM has at
// most one open question about a module, and its answer holds until the members change.
#pragma once

#include <map>
#include <unordered_map>
#include <vector>

#include "cluster/member/peers.h"
#include "otp/util/shared_function.h"
#include "placement/owners/supervisors.h"

namespace supervisorring {

// Tells whether the member could take children of the supervisor in place of their owner.
bool can_be_fallback(const Peers&, const Term& node, const Term& supervisor);
// Tells whether all members that are up know about fallbacks.
bool all_know_fallbacks(const Peers&);

class BeamModules {
 public:
  enum class HasModule : std::uint8_t { unknown, no, yes };

  BeamModules(const Peers& peers, const SupervisorState& sup) : peers_(peers), sup_(sup) {}

  // A C node declines the children that it cannot run. A BEAM only asks about its classes.
  bool may_decline() const { return sup_.manager && sup_.manager->fallbacks().may_decline(); }
  // These return BEAM members that may own children.
  std::vector<Term> beams() const;
  std::vector<Term> beams(const Term& module, HasModule) const;

  // A C node calls it for each plain child that it starts or declines.
  void ask_about(ProcessContext&, const ChildSpec&);
  void ask_again(ProcessContext&);
  // `then` gets false if no BEAM runs the module of the servers on demand.
  using Found = SharedFunction<void(ProcessContext&, bool may_run_it)>;
  void find_server_module(ProcessContext&, const Found& then);

 private:
  struct Question {
    HasModule answer = HasModule::unknown;
    std::vector<CallContinuation> waiting;  // It is open unless this is empty.
  };

  void ask_all(ProcessContext&, const Term& module);
  void ask(ProcessContext&, const Term& module, const Term& node, CallContinuation then);

  const Peers& peers_;
  const SupervisorState& sup_;
  std::unordered_map<Term, std::map<Term, Question, Precedes>> modules_;  // by module, by node
};

}  // namespace supervisorring
