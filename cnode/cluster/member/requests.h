// The registered names of a member's processes, and the timeouts of requests to them.
#pragma once

#include <string>
#include "otp/node/process.h"
#include "otp/term/answer.h"

namespace supervisorring {

// The processes `<Sup>.GlobalSup` and `<Sup>.ChildManager` of a supervisor.
inline Term name_of_global_sup(const Term& sup) {
  return atom(std::string(sup.atom_name()) + ".GlobalSup");
}
inline Term name_of_child_manager(const Term& sup) {
  return atom(std::string(sup.atom_name()) + ".ChildManager");
}
inline const Term kSuperSupName = atom("Elixir.Supervisorring.App.Sup.SuperSup");
inline const Term kPeerName = atom("supervisorring_peer");
// {list_changed, Id, Spec | deleted} tells a child manager what a handler has just stored.
inline constexpr const char* kListChanged = "list_changed";
// {'$redefined', Ids} tells a child manager which static children a new definition concerns.
inline constexpr const char* kRedefined = "$redefined";
// The global supervisor of a C node answers this call when the supervisor has started, or is late.
inline constexpr const char* kAwaitDefinition = "$await_definition";

// A change that takes longer is answered {error, child_server_timeout}, as by the original.
inline constexpr Duration kChangeTimeout = std::chrono::seconds(10);
inline Term answer_to_change(const CallResult& result) {
  if (result.ok) return result.value;
  return error_answer(result.value.is_atom("timeout") ? atom("child_server_timeout")
                                                      : result.value);
}
// A list is made without members that take longer.
inline constexpr Duration kListTimeout = std::chrono::seconds(5);

}  // namespace supervisorring
