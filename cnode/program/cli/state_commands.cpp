#include "program/cli/state_commands.h"

#include <chrono>
#include <functional>
#include <ostream>
#include <thread>

#include "api/data/stored_state.h"
#include "program/cli/admin_client.h"
#include "program/cli/command_files.h"
#include "program/cli/export_json.h"
#include "supervisorring/external_format.h"
#include "worker/server/server_protocol.h"

namespace supervisorring {
namespace {

constexpr std::size_t kShownTermBytes = 8U << 20;
constexpr int kAttemptsForPage = 4;

// A later page is asked for again on a new connection. The cluster may be in a failover, or the
// node has closed the connection while the reader of a pipe has kept this command waiting.
void for_each_stored(const AdminOptions& options, const char* function, const Term& supervisor,
                     const std::function<void(const Term&)>& visit) {
  EiClient client = admin::client_for(options, supervisor);
  const auto read_page = [&](const Term& cursor) {
    for (int attempt = 1;; ++attempt) {
      try {
        if (attempt > 1) client = admin::client_for(options, supervisor);
        return admin::ask_node(client, options, function, {supervisor, cursor});
      } catch (const admin::Refusal& refusal) {
        if (cursor.is_atom("start") || refusal.status != ExitStatus::no_answer ||
            attempt == kAttemptsForPage)
          throw;
        std::this_thread::sleep_for(std::chrono::seconds(attempt - 1));
      }
    }
  };
  for (Term cursor = atom("start"); !cursor.is_atom("done");) {
    const Term page = read_page(cursor);
    for (const Term& entry : page[1].elements()) visit(entry);
    cursor = page[2];
  }
}

std::string json_line(const Term& id, const StoredState& saved) {
  std::string line = R"({"id":)";
  append_json(id, line);
  line += R"(,"version":)";
  append_json(saved.version, line);
  line += R"(,"state":)";
  append_json(saved.state, line);
  line += "}\n";
  return line;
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
    for_each_stored(options, "stored_page", admin::supervisor_named(supervisor),
                    [&](const Term& id) {
                      if (!(out << to_text(id, kShownTermBytes) << '\n'))
                        throw admin::Refusal{ExitStatus::data_dir, "cannot write standard output"};
                    });
  };
  return admin::run_command("list", errors, print);
}

ExitStatus show_state(const AdminOptions& options, const std::string& supervisor,
                      const std::string& id, std::ostream& out, std::ostream& errors) {
  const auto print = [&] {
    const Term name = admin::supervisor_named(supervisor);
    EiClient client = admin::client_for(options);
    const auto [term, presence] = admin::existing_id(client, options, name, id);
    const Term pid = presence == admin::Presence::unowned
                         ? Term()
                         : admin::ask_node(client, options, "whereis", {name, term});
    const Term saved =
        admin::ask_node(client, options, "store", {tuple(atom("read"), name, term)})[1];
    if (saved.is_nil() || is_record_without_state(saved[0]))
      throw admin::Refusal{ExitStatus::usage,
                           "child " + to_text(term, 200) + " has no saved state"};
    out << "id        " << to_text(term, kShownTermBytes) << "\nactive    "
        << (pid.is_pid() ? "on " + to_text(pid.node()) : "no") << '\n';
    print_saved(saved[0].bytes(), saved[1].size(), out);
  };
  return admin::run_command("show", errors, print);
}

ExitStatus export_states(const AdminOptions& options, const std::string& supervisor,
                         const std::string& path, std::ostream& out, std::ostream& errors) {
  return admin::run_command("export", errors, [&] {
    const Term name = admin::supervisor_named(supervisor);
    OutputFile file(path);
    std::size_t states = 0, skipped = 0;
    for_each_stored(options, "states_page", name, [&](const Term& entry) {
      const auto saved = stored_state_in(entry[1]);
      if (!saved) {
        errors << to_text(entry[0], 300) << ": " << saved.error() << '\n';
        ++skipped;
      } else if (*saved) {
        file.write(json_line(entry[0], **saved));
        ++states;
      }
    });
    file.finish();
    if (skipped > 0)
      throw admin::Refusal{ExitStatus::bad_input, "states that cannot be read and are missing: " +
                                                      std::to_string(skipped)};
    if (!file.is_standard_output()) out << file.name() << " has " << states << " states\n";
  });
}

}  // namespace supervisorring
