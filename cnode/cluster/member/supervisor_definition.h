// SupervisorDefinition: where a supervisor's flags and children come from.
//
// A LocalDefinition has them in C++, and may have a ChildHandler. A RemoteDefinition is that of the
// BEAM members. It may also name Module:init(Arg) on one BEAM, which gives the first definition.
#pragma once

#include <memory>
#include <string_view>
#include <variant>
#include <vector>

#include "otp/supervisor/child_spec.h"
#include "supervisorring/result.h"

namespace supervisorring {

// Keeps the list of a supervisor's dynamic children, as the behaviour dyn_child_handler does on a
// BEAM. The handlers of all members must know the same children. Called on the node's thread:
// answer at once.
class ChildHandler {
 public:
  virtual ~ChildHandler() = default;
  virtual bool match(const Term& /*id*/) { return true; }
  virtual std::vector<ChildSpec> get_all() = 0;
  virtual Term add(const ChildSpec& spec) = 0;  // `ok` when the child is remembered
  virtual Term del(const Term& id) = 0;
};

struct LocalDefinition {
  SupervisorFlags flags;
  SharedSpecs children;
  std::shared_ptr<ChildHandler> handler;  // may be null
};

struct RemoteDefinition {
  Term module;
  Term node;  // []: a member that runs the supervisor tells its definition
  Term argument;
};

struct SupervisorDefinition {
  Term name;  // an atom: the local name of the supervisor on every member
  std::variant<LocalDefinition, RemoteDefinition> source;
};

// An atom as a user types it. A bare word with a capital is an Elixir module: MyApp.Rooms is
// 'Elixir.MyApp.Rooms'.
Result<Term> parse_name(std::string_view text);

// Reads the text of --supervisor: Name, or [Name=]Module@Node[=Arg]. Without a name it is the
// module's; without an Arg, an Erlang term, it is [].
Result<SupervisorDefinition> parse_supervisor_option(std::string_view text);

}  // namespace supervisorring
