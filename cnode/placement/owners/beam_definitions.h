// BeamDefinitions: how each BEAM member defines a supervisor, and which definition a C node
// follows.
//
// A C node keeps its definition for as long as a BEAM has it. So it changes as if it were the last
// node of a rolling deploy, and one node with other code changes nothing. Beside a BEAM, and for a
// supervisor that is defined in C++, this object stays empty.
//
// The new definition includes the flags and each dyn_child_handler. A static child that does not
// start with its changed spec runs on with the old one, and the change is retried.
//
// During a deploy, a changed static child has the spec of the node that it runs on. A legacy node
// uses the spec of the BEAM node that hands it the child.
#pragma once

#include <map>
#include <memory>
#include <vector>

#include "placement/manager/static_children.h"

namespace supervisorring {

struct BeamDefinition {
  Term module;
  SupervisorFlags flags;
  StaticChildren children;
  std::vector<Term> handlers;

  bool operator==(const BeamDefinition&) const;
};

class BeamDefinitions {
 public:
  using Shared = std::shared_ptr<const BeamDefinition>;
  enum class Origin : std::uint8_t {
    member,
    legacy_member,
    init_call,  // the Module:init(Arg) that --supervisor names
  };

  // Takes a first definition that no BEAM member is known to run.
  void begin_with(Shared, Origin);
  // A null definition records that the node has answered without one.
  void record(const Term& node, Shared, Origin);
  void forget(const Term& node) { by_node_.erase(node); }
  // Changes to the definition of a BEAM if none has the current one, and then returns that node.
  std::optional<Term> follow();

  const Shared& current() const { return current_; }
  bool has_answered(const Term& node) const { return by_node_.contains(node); }
  // Returns null if that is not known.
  Shared of(const Term& node) const;
  // Returns the nodes that have the current handlers. `named` is the definition's node, or [].
  std::vector<Term> handler_nodes(const Term& named) const;

 private:
  Shared current_;
  std::map<Term, Shared, Precedes> by_node_;  // Equal definitions are one object.
  // The user's own choice of init/1 stands for what the legacy members run, until that changes.
  bool overrides_legacy_ = false;
  Shared overridden_;
};

}  // namespace supervisorring
