#include "cli/cluster_commands.h"

#include <ostream>

#include "cli/admin_client.h"
#include "member/supervisor_definition.h"

namespace supervisorring {
namespace {

// Throws admin::Refusal.
Term ask_cluster(EiClient& client, const AdminOptions& options, const Term& request) {
  const auto answer = client.rpc("supervisorring", "cluster", {request}, options.timeout);
  if (!answer) throw admin::Refusal{ExitStatus::no_answer, answer.error()};
  if (const auto why = admin::refused(*answer, "cluster/1"))
    throw admin::Refusal{ExitStatus::no_answer, *why};
  if (answer->is_tagged("error", 2))
    throw admin::Refusal{ExitStatus::no_answer, admin::why_not_done(*answer)};
  return *answer;
}

ExitStatus with_client(const char* command, const AdminOptions& options, std::ostream& errors,
                       const auto& run) {
  try {
    auto connected = admin::connect(options);
    if (const auto* refusal = std::get_if<admin::Refusal>(&connected))
      throw admin::Refusal(*refusal);
    run(std::get<EiClient>(connected));
    return ExitStatus::ok;
  } catch (const admin::Refusal& refusal) {
    errors << "ringnode " << command << ": " << refusal.why << '\n';
    return refusal.status;
  }
}

Term chosen_children(EiClient& client, const DisplacedOptions& options) {
  if (options.supervisor.empty()) return atom("all");
  const auto name = parse_name(options.supervisor);
  const auto id = name ? admin::resolve_id(client, options.node, *name, options.id) : name;
  if (!id) throw admin::Refusal{ExitStatus::usage, id.error()};
  return tuple(*name, *id);
}

}  // namespace

ExitStatus bootstrap(const AdminOptions& options, std::ostream& out, std::ostream& errors) {
  return with_client("bootstrap", options, errors, [&](EiClient& client) {
    const bool is_new = ask_cluster(client, options, atom("bootstrap")).is_atom("ok");
    out << options.name << (is_new ? " founds a cluster\n" : " belongs to a cluster already\n");
  });
}

ExitStatus displaced(const DisplacedOptions& options, std::ostream& out, std::ostream& errors) {
  std::pair<const char*, const char*> action{"list", "found"};
  if (options.swap) action = {"swap", "swapped"};
  if (options.drop) action = {"drop", "dropped"};
  return with_client("displaced", options.node, errors, [&](EiClient& client) {
    const Term children = chosen_children(client, options);
    std::size_t count = 0;
    for (Term cursor = binary(""); cursor.is_binary();) {
      const Term page = ask_cluster(client, options.node,
                                    tuple(atom("displaced"), atom(action.first), children, cursor));
      if (!page.is_tagged("ok", 3))
        throw admin::Refusal{ExitStatus::no_answer, admin::why_not_done(page)};
      for (const Term& each : page[1].elements())
        out << to_text(each[0]) << ' ' << to_text(each[1]) << ": " << each[2].bytes() << '\n';
      count += page[1].elements().size();
      cursor = page[2];
    }
    if (count == 0 && children.is_tuple())
      throw admin::Refusal{ExitStatus::usage, to_text(children, 300) + " has no displaced state"};
    out << "displaced states " << action.second << ": " << count << '\n';
  });
}

}  // namespace supervisorring
