#include "program/cli/backup_commands.h"

#include <ostream>
#include <thread>
#include <unordered_map>

#include "cluster/views/view.h"
#include "program/cli/admin_client.h"
#include "program/cli/backup_file.h"

namespace supervisorring {
namespace {

using admin::Refusal;

// The cluster that was backed up has gone on, and may have given out epochs of so many more views.
constexpr std::int64_t kViewsAfterBackup = 65'536;
constexpr std::chrono::seconds kLongestImport{30};
constexpr std::chrono::seconds kBackupProgress{2};
// A node that has had no view for this long is backed up as it is.
constexpr std::chrono::seconds kAwaitView{10};

void warn_of_kind(const std::string& path, const Term& kind, std::ostream& errors) {
  if (kind.is_atom("stale"))
    errors << "warning: " << path
           << " is possibly stale: it is from a node without a quorum, which may lack acknowledged "
              "writes\n";
  if (kind.is_atom("uncoordinated"))
    errors << "warning: " << path
           << " may miss or repeat messages that were under way: it is from a ring with members of "
              "release 0.4\n";
}

class StoreCommand {
 public:
  StoreCommand(const AdminOptions& options, std::ostream& out, std::optional<EiClient> client = {})
      : options_(options), out_(out), client_(std::move(client)) {}

  // These throw Refusal.
  void backup(OutputFile&, std::ostream& errors);
  void restore(const std::string& path, Overwrite, std::ostream& errors);
  void restart_stale();

 private:
  using Clock = std::chrono::steady_clock;
  // A child or a state can be twice in a file before version 3. The last record counts.
  using LastRecords = std::unordered_map<Term, std::size_t>;

  template <class T>
  static T checked(Result<T> result) {
    if (!result) throw Refusal{ExitStatus::bad_input, result.error()};
    return std::move(result).value();
  }
  static bool is_child(const Term& record) {
    return record.is_tagged("child", 4) || record.is_tagged("child", 5);
  }
  static Term name_of(const Term& record) {
    if (!record.is_tuple() || record.size() < 3)
      throw Refusal{ExitStatus::bad_input, "expected a record, got " + to_text(record, 200)};
    return tuple(record[0], record[1], is_child(record) ? record[2] : Term());
  }
  Term ask(const Term& request, std::chrono::milliseconds timeout);
  // Repeats the request while the answer is {wait, Text}, but only for so long.
  Term poll(const Term& request, std::chrono::milliseconds patience);
  Term complete(const Term& request);
  std::chrono::milliseconds patience() const {
    return std::max<std::chrono::milliseconds>(kLongestImport, options_.timeout);
  }
  bool is_of_0_4();
  void reserve_epochs(std::int64_t epoch);
  // Returns the number of records that the cluster has skipped.
  std::size_t import_file(const InputFile&, LastRecords&, std::size_t total, Overwrite);
  void tell_progress(const std::string& done, const std::string& total);

  const AdminOptions& options_;
  std::ostream& out_;
  std::optional<EiClient> client_;
  Clock::time_point next_line_ = Clock::now() + kBackupProgress;
};

Term StoreCommand::ask(const Term& request, std::chrono::milliseconds timeout) {
  if (!client_) client_.emplace(admin::client_for(options_));
  AdminOptions options = options_;
  options.timeout = timeout;
  return admin::ask_node(*client_, options, "store", {request});
}

Term StoreCommand::poll(const Term& request, std::chrono::milliseconds within) {
  const auto until = Clock::now() + within;
  for (std::chrono::milliseconds pause{10};;
       pause = std::min(2 * pause, std::chrono::milliseconds(500))) {
    Term answer = ask(request, patience());
    if (!answer.is_tagged("wait", 2) || Clock::now() >= until) return answer;
    std::this_thread::sleep_for(pause);
  }
}

Term StoreCommand::complete(const Term& request) {
  Term answer = poll(request, patience());
  if (answer.is_tagged("wait", 2))
    throw Refusal{ExitStatus::no_answer, std::string(answer[1].bytes())};
  return answer;
}

// That release knows neither snapshots nor the steps of a restore.
bool StoreCommand::is_of_0_4() {
  if (!client_) client_.emplace(admin::client_for(options_));
  const auto answer = client_->rpc("supervisorring", "store",
                                   {tuple(atom("restore"), atom("view"))}, options_.timeout);
  if (!answer) throw Refusal{ExitStatus::no_answer, answer.error()};
  return admin::exit_reason(*answer).is_atom("badarg");
}

void StoreCommand::tell_progress(const std::string& done, const std::string& total) {
  if (Clock::now() < next_line_) return;
  next_line_ = Clock::now() + kBackupProgress;
  out_ << done << " of " << total << " records\n" << std::flush;
}

void StoreCommand::backup(OutputFile& output, std::ostream& errors) {
  if (output.is_terminal())
    throw Refusal{ExitStatus::usage, "a backup is binary: write it to a file or a pipe"};
  std::size_t children = 0, states = 0;
  Term snapshot = is_of_0_4() ? tuple(atom("ok"), atom("start"), atom("uncoordinated"))
                              : poll(tuple(atom("snapshot"), Term::boolean(false)), kAwaitView);
  if (snapshot.is_tagged("wait", 2))
    snapshot = complete(tuple(atom("snapshot"), Term::boolean(true)));
  if (!snapshot.is_tagged("ok", 3))
    throw Refusal{ExitStatus::no_answer, admin::why_not_done(snapshot)};
  BackupWriter file(output);
  Term cursor = snapshot[1];
  while (!cursor.is_tagged("done", 2)) {
    const Term page = ask(tuple(atom("export"), cursor), options_.timeout);
    if (!page.is_tagged("ok", 5) || !page[1].is_proper_list())
      throw Refusal{ExitStatus::no_answer, admin::why_not_done(page)};
    for (const Term& record : page[1].elements()) ++(is_child(record) ? children : states);
    file.add(page[1]);
    cursor = page[2];
    tell_progress(to_text(page[3]), to_text(page[4]));
  }
  file.finish(cursor[1], snapshot[2]);
  const std::string name = output.is_standard_output() ? "the backup" : output.name();
  warn_of_kind(name, snapshot[2], errors);
  out_ << name << " has " << children << " children and " << states << " states\n";
}

void StoreCommand::reserve_epochs(std::int64_t epoch) {
  const Term request = tuple(atom("reserve"), integer(epoch + kViewsAfterBackup * kEpochsInView));
  const auto until = Clock::now() + kLongestImport;
  while (!ask(request, options_.timeout).is_atom("ok")) {
    if (Clock::now() >= until)
      throw Refusal{ExitStatus::no_answer, "the members do not agree on a new view"};
    std::this_thread::sleep_for(std::chrono::milliseconds(20));
  }
}

std::size_t StoreCommand::import_file(const InputFile& file, LastRecords& last, std::size_t total,
                                      Overwrite overwrite) {
  std::size_t position = 0, skipped = 0;
  const auto import = [&](std::vector<Term> records) {
    if (records.empty()) return;
    const Term answer = ask(tuple(atom("import"), Term::list(std::move(records)),
                                  Term::boolean(overwrite == Overwrite::yes)),
                            kLongestImport);
    if (answer.is_tagged("ok", 2))
      skipped += static_cast<std::size_t>(answer[1].as_int64().value_or(0));
  };
  BackupReader reader = checked(BackupReader::open(file));
  while (const auto records = checked(reader.next())) {
    // No child is to start before every member has its state.
    std::vector<Term> states, children;
    for (const Term& record : records->elements())
      if (last[name_of(record)] == ++position)
        (is_child(record) ? children : states).push_back(record);
    import(std::move(states));
    import(std::move(children));
    tell_progress(std::to_string(position), std::to_string(total));
  }
  return skipped;
}

void StoreCommand::restart_stale() {
  const Term view = is_of_0_4() ? Term() : complete(tuple(atom("restore"), atom("view")));
  ask(atom("restart_stale"), options_.timeout);
  if (view.is_tagged("ok", 2)) complete(tuple(atom("restore"), tuple(atom("settle"), view[1])));
}

void StoreCommand::restore(const std::string& path, Overwrite overwrite, std::ostream& errors) {
  const InputFile file = checked(open_rereadable(path));
  LastRecords last;
  std::size_t total = 0, skipped = 0;
  BackupReader first_pass = checked(BackupReader::open(file));
  while (const auto records = checked(first_pass.next()))
    for (const Term& record : records->elements()) last[name_of(record)] = ++total;
  warn_of_kind(file.name, first_pass.kind(), errors);
  reserve_epochs(first_pass.epoch());

  const bool pauses = !is_of_0_4();
  if (pauses) complete(tuple(atom("restore"), atom("pause")));
  try {
    skipped = import_file(file, last, total, overwrite);
    restart_stale();
    if (pauses) complete(tuple(atom("restore"), atom("resume")));
  } catch (Refusal& refusal) {
    refusal.why +=
        ". The restore is incomplete, and timers and messages may be paused: run it again";
    throw;
  }
  const Term started = pauses ? poll(tuple(atom("restore"), atom("start")), patience()) : Term();
  if (started.is_tagged("wait", 2)) errors << "warning: " << started[1].bytes() << '\n';
  out_ << "restored " << last.size() - skipped << " records";
  if (skipped > 0)
    out_ << ", and skipped " << skipped << " that the cluster has"
         << (overwrite == Overwrite::yes ? "" : " (--overwrite replaces its states)");
  out_ << '\n';
}

}  // namespace

ExitStatus backup(const AdminOptions& options, const std::string& path, std::ostream& out,
                  std::ostream& errors) {
  return admin::run_command("backup", errors, [&] {
    OutputFile file(path);
    StoreCommand(options, file.is_standard_output() ? errors : out).backup(file, errors);
  });
}

ExitStatus restore(const AdminOptions& options, const std::string& path, Overwrite overwrite,
                   std::ostream& out, std::ostream& errors) {
  return admin::run_command("restore", errors,
                            [&] { StoreCommand(options, out).restore(path, overwrite, errors); });
}

void restart_stale_children(const AdminOptions& options, EiClient client, std::ostream& out) {
  StoreCommand(options, out, std::move(client)).restart_stale();
}

}  // namespace supervisorring
