// JoinCheck: may this node own its share of what another member's supervisors run?
//
// What a C node cannot run, a BEAM of ours runs: share_of() says how. Only where none can, the node
// does not join, or stands aside, since a child that its owner cannot start is lost. `--force`
// overrides that refusal.
//
// A legacy member gives children to every member: beside one, this node has to run all its
// supervisors.
#pragma once

#include <cstdint>
#include <vector>

#include "otp/supervisor/child_spec.h"
#include "otp/util/shared_function.h"
#include "supervisorring/result.h"

namespace supervisorring {

struct RemoteSupervisor {
  Term member;  // who runs it
  Term name;
  // Static ones and those that its handlers name, as far as they could be read
  std::vector<ChildSpec> children;
  bool owned_here = true;  // false: by its `members` this node owns none of them
  // Why this node may not run it beside that member at all; empty: it may
  std::string refused = {};
};

// What is known of a supervisor for some of whose children this node has no class.
struct Shortfall {
  bool has_some_class = false;
  bool has_share = false;  // It is up, and owns children already.
  // A deploy has changed the module of a child that runs here. An owner hands no child off, so the
  // node has to give its share up until that child has moved with its state.
  bool holds_stranded_child = false;
  bool can_decline = false;  // A BEAM can take single children (placement/manager/fallbacks.h).
  bool runs_on_beam = false;
  bool runs_on_legacy = false;
};

enum class Share : std::uint8_t {
  partial,     // It owns its share, and declines those children one by one.
  none,        // The BEAMs own all children.
  impossible,  // No BEAM can help.
};
Share share_of(const Shortfall&);

// The classes of the children that this node cannot start; empty: it can start all.
std::string without_class(const std::vector<ChildSpec>& children,
                          const SharedFunction<bool(const ChildSpec&)>& can_start);

// ok(true), or one line that names what this node cannot run.
Result<bool> check_join(const std::vector<RemoteSupervisor>& supervisors,
                        const SharedFunction<bool(const Term& name)>& defined_here,
                        const SharedFunction<bool(const ChildSpec&)>& can_start);

// The specs in a legacy child manager's state (sys:get_state of <Sup>.ChildManager): sup_ref and
// child_specs.
struct LegacyManagerState {
  Term name;
  std::vector<ChildSpec> children;
  std::vector<Term> handlers;
};
Result<LegacyManagerState> read_manager_state(const Term& state);
// The specs in a list. Malformed ones are left out: they do not run there either.
std::vector<ChildSpec> read_specs(const Term& specs);

}  // namespace supervisorring
