// What the commands that ask a running node share: connecting, and the texts for its refusals.
#pragma once

#include <cstdint>
#include <functional>
#include <iosfwd>
#include <optional>
#include <string>
#include <vector>

#include "program/cli/admin_commands.h"
#include "program/cli/ei_client.h"

namespace supervisorring::admin {

struct Refusal {
  ExitStatus status;
  std::string why;
};

// Runs a command that may throw Refusal. Prints the refusal and returns its status.
ExitStatus run_command(const char* name, std::ostream& errors, const std::function<void()>& run);
// These throw Refusal, unless the node has answered and not with an error.
EiClient client_for(const AdminOptions&);
// The requests that follow may contain this term, and create none of its atoms on the node.
void avoid_new_atoms(EiClient&, const AdminOptions&, const Term& typed);
EiClient client_for(const AdminOptions&, const Term& typed);
Term ask_node(EiClient&, const AdminOptions&, const std::string& function,
              const std::vector<Term>& arguments);

// Returns why the application of a BEAM exits, or [] if it does not.
Term exit_reason(const Term& answer);
// A BEAM goes on when its member has left, and its application says so.
bool has_left(const Term& status);
// For {badrpc, _}: the node runs something else, or an older version of this library.
std::optional<std::string> refused(const Term& answer, const std::string& function);
Refusal as_it_says(const Term& why);
std::string why_not_done(const Term& answer);

// Throws Refusal if the text is no name.
Term supervisor_named(const std::string& text);

// These are the answers of api/admin/resolve_id.h.
enum class Presence : std::uint8_t { ok, unowned, unknown, unlisted, unavailable, absent };
struct TypedId {
  Term id;
  Presence presence;
};
// Returns the id that the text means. Throws Refusal if it is ambiguous.
TypedId identify(EiClient&, const AdminOptions&, const Term& supervisor, const std::string& text);
// The same, and also throws if there is no such server, or the store cannot tell.
TypedId existing_id(EiClient&, const AdminOptions&, const Term& supervisor,
                    const std::string& text);
void require_existing(const TypedId&, const Term& supervisor, const std::string& text);
Refusal no_such_id(const Term& supervisor, const std::string& text);

}  // namespace supervisorring::admin
