#include "program/cli/backup_commands.h"

#include <iostream>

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

Term chosen_children(AdminClient& client, const DisplacedOptions& options) {
  if (!options.supervisor) return atom("all");
  const Term name = admin::supervisor_named(*options.supervisor);
  return tuple(name, client.identify(name, options.id).id);
}

}  // namespace

bool is_child_record(const Term& record) {
  return record.is_tagged("child", 4) || record.is_tagged("child", 5);
}

void warn_of_backup_kind(const std::string& path, const Term& kind) {
  if (kind.is_atom("stale"))
    std::cerr
        << "warning: " << path
        << " is possibly stale: it is from a node without a quorum, which may lack acknowledged "
           "writes\n";
  if (kind.is_atom("uncoordinated"))
    std::cerr
        << "warning: " << path
        << " may miss or repeat messages that were under way: it is from a ring with members of "
           "release 0.4\n";
}

void backup(const BackupOptions& options) {
  OutputFile output(options.path);
  if (output.is_terminal())
    throw admin::Refusal{ExitStatus::usage, "a backup is binary: write it to a file or a pipe"};
  std::ostream& report = output.is_standard_output() ? std::cerr : std::cout;
  StoreClient store(options.node, report);
  if (options.strict && field(store.connection().ask("status", {}), "unrelated_cluster") != nullptr)
    throw refused_as_strict("two clusters are connected, and the node may be in the obsolete one");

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
  warn_of_backup_kind(name, snapshot[2]);
  report << name << " has " << children << " children and " << states << " states\n";

  // This is only for the node's metric, so the backup stands whatever the answer is.
  if (!is_stale) (void)store.connection().try_request("store", {atom("backed_up")});
}

void pause_deliveries(const AdminOptions& options) {
  StoreClient(options, std::cout).pause_deliveries();
  std::cout << "timers and messages are paused until ringnode resume\n";
}

void resume_deliveries(const AdminOptions& options) {
  StoreClient(options, std::cout).ask(tuple(atom("deliveries"), atom("resume")));
  std::cout << "timers and messages are resumed\n";
}

void displaced(const DisplacedOptions& options) {
  std::pair<const char*, const char*> action{"list", "found"};
  if (options.swap) action = {"swap", "swapped"};
  if (options.drop) action = {"drop", "dropped"};
  AdminClient client(options.node);
  const Term children = chosen_children(client, options);
  std::size_t count = 0;
  for (Term cursor = binary(""); cursor.is_binary();) {
    const Term page =
        client.ask("cluster", {tuple(atom("displaced"), atom(action.first), children, cursor)});
    if (!page.is_tagged("ok", 3))
      throw admin::Refusal{ExitStatus::no_answer, admin::why_not_done(page)};
    for (const Term& each : page[1].elements())
      std::cout << to_text(each[0]) << ' ' << to_text(each[1]) << ": " << each[2].bytes() << '\n';
    count += page[1].elements().size();
    cursor = page[2];
  }
  if (count == 0 && children.is_tuple())
    throw admin::Refusal{ExitStatus::usage, to_text(children, 300) + " has no displaced state"};
  if (options.swap && count > 0) StoreClient(std::move(client), std::cout).restart_stale();
  std::cout << "displaced states " << action.second << ": " << count << '\n';
}

}  // namespace supervisorring
