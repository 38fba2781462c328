#include "program/cli/cluster_commands.h"

#include <ostream>

#include "program/cli/admin_client.h"
#include "program/cli/store_client.h"

namespace supervisorring {
namespace {

Term chosen_children(EiClient& client, const DisplacedOptions& options) {
  if (!options.supervisor) return atom("all");
  const Term name = admin::supervisor_named(*options.supervisor);
  return tuple(name, admin::identify(client, options.node, name, options.id).id);
}

}  // namespace

ExitStatus bootstrap(const AdminOptions& options, std::ostream& out, std::ostream& errors) {
  return admin::run_command("bootstrap", errors, [&] {
    EiClient client = admin::client_for(options);
    const bool is_new =
        admin::ask_node(client, options, "cluster", {atom("bootstrap")}).is_atom("ok");
    out << options.name << (is_new ? " founds a cluster\n" : " belongs to a cluster already\n");
  });
}

ExitStatus displaced(const DisplacedOptions& options, std::ostream& out, std::ostream& errors) {
  std::pair<const char*, const char*> action{"list", "found"};
  if (options.swap) action = {"swap", "swapped"};
  if (options.drop) action = {"drop", "dropped"};
  return admin::run_command("displaced", errors, [&] {
    EiClient client = admin::client_for(options.node);
    const Term children = chosen_children(client, options);
    std::size_t count = 0;
    for (Term cursor = binary(""); cursor.is_binary();) {
      const Term page =
          admin::ask_node(client, options.node, "cluster",
                          {tuple(atom("displaced"), atom(action.first), children, cursor)});
      if (!page.is_tagged("ok", 3))
        throw admin::Refusal{ExitStatus::no_answer, admin::why_not_done(page)};
      for (const Term& each : page[1].elements())
        out << to_text(each[0]) << ' ' << to_text(each[1]) << ": " << each[2].bytes() << '\n';
      count += page[1].elements().size();
      cursor = page[2];
    }
    if (count == 0 && children.is_tuple())
      throw admin::Refusal{ExitStatus::usage, to_text(children, 300) + " has no displaced state"};
    if (options.swap && count > 0)
      StoreClient(options.node, out, std::move(client)).restart_stale();
    out << "displaced states " << action.second << ": " << count << '\n';
  });
}

}  // namespace supervisorring
