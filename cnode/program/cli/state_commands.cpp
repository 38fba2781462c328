#include "program/cli/state_commands.h"

#include <chrono>
#include <functional>
#include <iostream>
#include <map>
#include <thread>

#include "api/data/stored_state.h"
#include "otp/term/native_record.h"
#include "program/cli/command_files.h"
#include "program/cli/export_json.h"
#include "program/cli/store_client.h"
#include "storage/interface/store.h"
#include "supervisorring/external_format.h"
#include "worker/rows/row_format.h"
#include "worker/server/server_record.h"

namespace supervisorring {
namespace {

constexpr std::size_t kShownTermBytes = 8U << 20;
constexpr int kAttemptsForPage = 4;
// Each row counts as at least 256 bytes.
constexpr std::int64_t kRowBytesOfPage = 256 << 10;

// A later page is asked for again on a new connection. The cluster may be in a failover, or the
// node has closed the connection while the reader of a pipe has kept this command waiting.
void for_each_stored(const AdminOptions& options, const char* function, const Term& supervisor,
                     const std::function<void(const Term&)>& visit) {
  AdminClient client(options, supervisor);
  const auto read_page = [&](const Term& cursor) {
    for (int attempt = 1;; ++attempt) {
      try {
        if (attempt > 1) client = AdminClient(options, supervisor);
        return client.ask(function, {supervisor, cursor});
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

Result<std::string> json_of_rows(const std::vector<store::SideRow>& side_rows) {
  std::string rows;
  for (const store::SideRow& side_row : side_rows) {
    if (!store::is_lazy_row(side_row.name)) continue;
    const auto key = row_format::key_in(side_row.name);
    const auto row = row_format::decode(side_row.bytes);
    if (!key || !row) return Error{row ? "a row has an unknown format" : row.error()};

    rows += rows.empty() ? R"({"collection":)" : R"(,{"collection":)";
    append_json(key->collection, rows);
    rows += R"(,"key":)";
    append_json(key->key, rows);
    rows += R"(,"version":)";
    append_json(row->version, rows);
    rows += R"(,"value":)";
    append_json(row->value, rows);
    rows += '}';
  }
  return rows;
}

std::string json_line(const Term& id, const StoredState& saved, const std::string& rows) {
  std::string line = R"({"id":)";
  append_json(id, line);
  line += R"(,"version":)";
  append_json(saved.version, line);
  line += R"(,"state":)";
  append_json(saved.state, line);
  if (!rows.empty()) line += R"(,"rows":[)" + rows + ']';
  line += "}\n";
  return line;
}

// Returns the server's record and its side rows from one instant, or [] if it has gone meanwhile.
Term read_with_rows(const AdminOptions& options, const Term& supervisor, const Term& id,
                    const StoredState& saved) {
  std::ostream no_progress(nullptr);
  return StoreClient(AdminClient(options, supervisor), no_progress)
      .read_with_rows(supervisor, id, saved.row_bytes > kRowBytesOfPage);
}

// Returns the line of an entry of a page, which is empty if it has no state. A page has no rows,
// so a server with rows is read again, and its line then shows one instant.
Result<std::string> export_line(const AdminOptions& options, const Term& supervisor,
                                const Term& entry) {
  const Term &id = entry[0], &content = entry[1];
  auto saved = stored_state_in(content);
  Result<std::string> rows = std::string();

  if (saved && *saved && (*saved)->row_bytes > 0) {
    try {
      const Term whole = read_with_rows(options, supervisor, id, **saved);
      if (whole.is_nil()) return std::string();
      saved = stored_state_in(whole[0]);
      rows = json_of_rows(side_rows_in(whole[1]).value());
    } catch (const admin::Refusal& refusal) { return Error{refusal.why}; }
  }

  if (!saved) return Error{saved.error()};
  if (!rows) return rows;
  return *saved ? json_line(id, **saved, *rows) : std::string();
}

// `side_rows` counts the records that are stored beside the state, such as timers and messages.
void print_saved(BytesView bytes, std::size_t side_rows) {
  std::cout << "bytes     " << bytes.size() << "\nside rows " << side_rows << '\n';
  const Result<Term> state = decode_whole(bytes);
  const auto record = state ? ServerRecord::from(*state) : std::nullopt;
  if (!state) std::cout << "state     cannot be printed: " << state.error() << '\n';
  else if (!record)
    std::cout << "state     " << to_text_with_records(*state, kShownTermBytes) << '\n';
  else
    std::cout << "version   " << to_text(record->version()) << "\nstate     "
              << to_text_with_records(record->state(), kShownTermBytes) << '\n';
  if (record && record->own_row_bytes() > 0)
    std::cout << "row bytes " << record->own_row_bytes() << '\n';
}

void print_row_counts(const std::vector<store::SideRow>& side_rows) {
  std::map<std::string, std::size_t> counts;
  for (const store::SideRow& side_row : side_rows)
    if (const auto key = row_format::key_in(side_row.name)) ++counts[to_text(key->collection)];

  for (const auto& [collection, count] : counts)
    std::cout << "rows      " << count << " in " << collection << '\n';
}

// The state has been printed by now, so the command succeeds even if the rows cannot be read.
void print_rows(const AdminOptions& options, const Term& supervisor, const Term& id,
                const Term& record) {
  const auto saved = stored_state_in(record);
  if (!saved || !*saved || (*saved)->row_bytes == 0) return;

  try {
    const Term whole = read_with_rows(options, supervisor, id, **saved);
    if (!whole.is_nil()) print_row_counts(side_rows_in(whole[1]).value());
  } catch (const admin::Refusal& refusal) {
    std::cout << "rows      cannot be counted: " << refusal.why << '\n';
  }
}

}  // namespace

void list_states(const AdminOptions& options, const std::string& supervisor) {
  for_each_stored(options, "stored_page", admin::supervisor_named(supervisor), [&](const Term& id) {
    if (!(std::cout << to_text(id, kShownTermBytes) << '\n'))
      throw admin::Refusal{ExitStatus::data_dir, "cannot write standard output"};
  });
}

void show_state(const AdminOptions& options, const std::string& supervisor, const std::string& id) {
  const Term name = admin::supervisor_named(supervisor);
  AdminClient client(options);
  const auto [term, presence] = client.existing_id(name, id);
  const Term pid =
      presence == admin::Presence::unowned ? Term() : client.ask("whereis", {name, term});
  const Term saved = client.ask("store", {tuple(atom("read"), name, term)})[1];
  if (saved.is_nil() || is_record_without_state(saved[0]))
    throw admin::Refusal{ExitStatus::usage, "child " + to_text(term, 200) + " has no saved state"};
  std::cout << "id        " << to_text(term, kShownTermBytes) << "\nactive    "
            << (pid.is_pid() ? "on " + to_text(pid.node()) : "no") << '\n';
  print_saved(saved[0].bytes(), saved[1].size());
  print_rows(options, name, term, saved[0]);
}

void export_states(const AdminOptions& options, const std::string& supervisor,
                   const std::string& path) {
  const Term name = admin::supervisor_named(supervisor);
  OutputFile file(path);
  std::size_t states = 0, skipped = 0;
  for_each_stored(options, "states_page", name, [&](const Term& entry) {
    const Result<std::string> line = export_line(options, name, entry);
    if (!line) {
      std::cerr << to_text(entry[0], 300) << ": " << line.error() << '\n';
      ++skipped;
    } else if (!line->empty()) {
      file.write(*line);
      ++states;
    }
  });
  file.finish();
  if (skipped > 0)
    throw admin::Refusal{ExitStatus::bad_input,
                         "states that cannot be read and are missing: " + std::to_string(skipped)};
  if (!file.is_standard_output()) std::cout << file.name() << " has " << states << " states\n";
}

}  // namespace supervisorring
