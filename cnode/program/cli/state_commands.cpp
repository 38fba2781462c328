#include "program/cli/state_commands.h"

#include <ostream>

#include "cluster/member/supervisor_definition.h"
#include "program/cli/admin_client.h"
#include "supervisorring/external_format.h"
#include "worker/server/server_protocol.h"

namespace supervisorring {
namespace {

constexpr std::size_t kShownTermBytes = 8U << 20;

Term supervisor_named(const std::string& text) {
  const auto name = parse_name(text);
  if (!name) throw admin::Refusal{ExitStatus::usage, name.error()};
  return *name;
}

void print_saved(BytesView bytes, std::size_t side_rows, std::ostream& out) {
  out << "bytes     " << bytes.size() << "\nside rows " << side_rows << '\n';
  const Result<Term> state = decode_whole(bytes);
  if (!state) out << "state     cannot be printed: " << state.error() << '\n';
  else if (!server::is_record(*state))
    out << "state     " << to_text(*state, kShownTermBytes) << '\n';
  else
    out << "version   " << to_text((*state)[2]) << "\nstate     "
        << to_text((*state)[3], kShownTermBytes) << '\n';
}

}  // namespace

ExitStatus list_states(const AdminOptions& options, const std::string& supervisor,
                       std::ostream& out, std::ostream& errors) {
  const auto print = [&] {
    const Term name = supervisor_named(supervisor);
    EiClient client = admin::client_for(options);
    for (Term cursor = atom("start"); !cursor.is_atom("done");) {
      const Term page = admin::ask_node(client, options, "stored_page", {name, cursor});
      for (const Term& id : page[1].elements()) out << to_text(id, kShownTermBytes) << '\n';
      cursor = page[2];
    }
  };
  return admin::run_command("list", errors, print);
}

ExitStatus show_state(const AdminOptions& options, const std::string& supervisor,
                      const std::string& id, std::ostream& out, std::ostream& errors) {
  const auto print = [&] {
    const Term name = supervisor_named(supervisor);
    EiClient client = admin::client_for(options);
    const auto term = admin::resolve_id(client, options, name, id);
    if (!term) throw admin::Refusal{ExitStatus::usage, term.error()};
    const Term pid = admin::ask_node(client, options, "whereis", {name, *term});
    const Term saved =
        admin::ask_node(client, options, "store", {tuple(atom("read"), name, *term)})[1];
    if (saved.is_nil())
      throw admin::Refusal{ExitStatus::usage,
                           "child " + to_text(*term, 200) + " has no saved state"};
    out << "id        " << to_text(*term, kShownTermBytes) << "\nactive    "
        << (pid.is_pid() ? "on " + to_text(pid.node()) : "no") << '\n';
    print_saved(saved[0].bytes(), saved[1].size(), out);
  };
  return admin::run_command("show", errors, print);
}

}  // namespace supervisorring
