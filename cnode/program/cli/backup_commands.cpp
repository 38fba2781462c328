#include "program/cli/backup_commands.h"

#include <ostream>

#include "program/cli/backup_file.h"
#include "program/cli/fields.h"
#include "program/cli/store_client.h"

namespace supervisorring {
namespace {

// A node that has had no view for this long is backed up as it is.
constexpr std::chrono::seconds kAwaitView{10};

admin::Refusal refused_as_strict(const std::string& why) {
  return {ExitStatus::bad_input,
          "no backup is written, because " + why + "; --no-strict writes one anyway"};
}

void refuse_beside_another_cluster(StoreClient& store, const AdminOptions& options) {
  const Term status = admin::ask_node(store.connection(), options, "status", {});
  if (field(status, "unrelated_cluster") != nullptr)
    throw refused_as_strict("two clusters are connected, and the node may be in the obsolete one");
}

void write_backup(const BackupOptions& options, OutputFile& output, std::ostream& out,
                  std::ostream& errors) {
  if (output.is_terminal())
    throw admin::Refusal{ExitStatus::usage, "a backup is binary: write it to a file or a pipe"};
  StoreClient store(options.node, out);
  if (options.strict) refuse_beside_another_cluster(store, options.node);

  Term snapshot = store.poll(tuple(atom("snapshot"), Term::boolean(false)), kAwaitView);
  if (snapshot.is_tagged("wait", 2))
    snapshot = store.complete(tuple(atom("snapshot"), Term::boolean(true)));
  if (!snapshot.is_tagged("ok", 3))
    throw admin::Refusal{ExitStatus::no_answer, admin::why_not_done(snapshot)};
  const bool is_stale = snapshot[2].is_atom("stale");
  if (options.strict && is_stale)
    throw refused_as_strict("the node has no quorum, so its states are possibly stale");

  BackupWriter file(output);
  std::size_t children = 0, states = 0;
  const Term epoch = store.export_pages(snapshot[1], [&](const Term& records) {
    for (const Term& record : records.elements()) ++(is_child_record(record) ? children : states);
    file.add(records);
  });
  if (options.strict && children + states == 0)
    throw refused_as_strict("the cluster has no states and no dynamic children");

  file.finish(epoch, snapshot[2]);
  const std::string name = output.is_standard_output() ? "the backup" : output.name();
  warn_of_backup_kind(name, snapshot[2], errors);
  out << name << " has " << children << " children and " << states << " states\n";

  // This is only for the node's metric, so the backup stands whatever the answer is.
  if (!is_stale)
    (void)store.connection().rpc("supervisorring", "store", {atom("backed_up")},
                                 options.node.timeout);
}

}  // namespace

bool is_child_record(const Term& record) {
  return record.is_tagged("child", 4) || record.is_tagged("child", 5);
}

void warn_of_backup_kind(const std::string& path, const Term& kind, std::ostream& errors) {
  if (kind.is_atom("stale"))
    errors << "warning: " << path
           << " is possibly stale: it is from a node without a quorum, which may lack acknowledged "
              "writes\n";
  if (kind.is_atom("uncoordinated"))
    errors << "warning: " << path
           << " may miss or repeat messages that were under way: it is from a ring with members of "
              "release 0.4\n";
}

ExitStatus backup(const BackupOptions& options, std::ostream& out, std::ostream& errors) {
  return admin::run_command("backup", errors, [&] {
    OutputFile file(options.path);
    write_backup(options, file, file.is_standard_output() ? errors : out, errors);
  });
}

ExitStatus pause_deliveries(const AdminOptions& options, std::ostream& out, std::ostream& errors) {
  return admin::run_command("pause", errors, [&] {
    StoreClient(options, out).pause_deliveries();
    out << "timers and messages are paused until ringnode resume\n";
  });
}

ExitStatus resume_deliveries(const AdminOptions& options, std::ostream& out, std::ostream& errors) {
  return admin::run_command("resume", errors, [&] {
    StoreClient(options, out).ask(tuple(atom("deliveries"), atom("resume")));
    out << "timers and messages are resumed\n";
  });
}

}  // namespace supervisorring
