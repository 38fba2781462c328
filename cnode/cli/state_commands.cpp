#include "cli/state_commands.h"

#include <ostream>
#include <variant>
#include <vector>

#include "cli/admin_client.h"
#include "member/supervisor_definition.h"
#include "supervisorring/external_format.h"
#include "worker/server_protocol.h"

namespace supervisorring {
namespace {

constexpr std::size_t kShownTermBytes = 8U << 20;

// Throws admin::Refusal, unless the member has answered and not with an error.
Term ask_member(EiClient& client, const AdminOptions& options, const std::string& function,
                const std::vector<Term>& arguments) {
  const auto answer = client.rpc("supervisorring", function, arguments, options.timeout);
  if (!answer) throw admin::Refusal{ExitStatus::no_answer, answer.error()};
  if (admin::exit_reason(*answer).is_atom("noproc"))
    throw admin::Refusal{ExitStatus::usage,
                         options.name + " runs no supervisor " + to_text(arguments[0], 200)};
  if (const auto why = admin::refused(*answer, function + "/" + std::to_string(arguments.size())))
    throw admin::Refusal{ExitStatus::no_answer, *why};
  if (answer->is_tagged("error", 2))
    throw admin::Refusal{ExitStatus::no_answer, admin::why_not_done(*answer)};
  return *answer;
}

template <class Run>
ExitStatus run_state_command(const char* command, const AdminOptions& options,
                             const std::string& supervisor, std::ostream& errors, Run run) {
  try {
    const auto name = parse_name(supervisor);
    if (!name) throw admin::Refusal{ExitStatus::usage, name.error()};
    auto connected = admin::connect(options);
    if (const auto* refusal = std::get_if<admin::Refusal>(&connected))
      throw admin::Refusal(*refusal);
    run(std::get<EiClient>(connected), *name);
    return ExitStatus::ok;
  } catch (const admin::Refusal& refusal) {
    errors << "ringnode " << command << ": " << refusal.why << '\n';
    return refusal.status;
  }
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
  const auto print = [&](EiClient& client, const Term& name) {
    for (Term cursor = atom("start"); !cursor.is_atom("done");) {
      const Term page = ask_member(client, options, "stored_page", {name, cursor});
      for (const Term& id : page[1].elements()) out << to_text(id, kShownTermBytes) << '\n';
      cursor = page[2];
    }
  };
  return run_state_command("list", options, supervisor, errors, print);
}

ExitStatus show_state(const AdminOptions& options, const std::string& supervisor,
                      const std::string& id, std::ostream& out, std::ostream& errors) {
  const auto print = [&](EiClient& client, const Term& name) {
    const auto term = admin::resolve_id(client, options, name, id);
    if (!term) throw admin::Refusal{ExitStatus::usage, term.error()};
    const Term pid = ask_member(client, options, "whereis", {name, *term});
    const Term saved = ask_member(client, options, "store", {tuple(atom("read"), name, *term)})[1];
    if (saved.is_nil())
      throw admin::Refusal{ExitStatus::usage,
                           "child " + to_text(*term, 200) + " has no saved state"};
    out << "id        " << to_text(*term, kShownTermBytes) << "\nactive    "
        << (pid.is_pid() ? "on " + to_text(pid.node()) : "no") << '\n';
    print_saved(saved[0].bytes(), saved[1].size(), out);
  };
  return run_state_command("show", options, supervisor, errors, print);
}

}  // namespace supervisorring
