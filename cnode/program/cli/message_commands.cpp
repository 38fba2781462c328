#include "program/cli/message_commands.h"

#include <array>
#include <ctime>
#include <functional>
#include <ostream>
#include <unordered_set>

#include "cluster/member/supervisor_definition.h"
#include "program/cli/admin_client.h"
#include "program/cli/fields.h"
#include "supervisorring/external_format.h"

namespace supervisorring {
namespace {

using AskMessages = std::function<Term(const Term& request)>;

std::string utc_text(const Term& milliseconds) {
  const std::time_t seconds = milliseconds.to_int64() / 1000;
  std::tm parts{};
  gmtime_r(&seconds, &parts);
  std::array<char, 40> text{};
  return {text.data(), std::strftime(text.data(), text.size(), "%FT%TZ", &parts)};
}

bool is_overdue_entry(const Term& entry) { return text_of(entry, "overdue") == "true"; }

void print_message(const Term& entry, std::ostream& out) {
  out << to_text(entry.at("id"), 1'000) << ' ' << text_of(entry, "number") << ' '
      << (is_overdue_entry(entry) ? "overdue " : "") << text_of(entry, "kind");
  for (const char* key : {"name", "to", "from", "every"})
    if (const Term* const value = entry.find(key)) out << ' ' << key << ' ' << to_text(*value, 300);
  const Result<Term> message = decode_whole(entry.at("message").bytes());
  out << " at " << utc_text(entry.at("at")) << ": "
      << (message ? to_text(*message, 1'000) : message.error()) << '\n';
  if (entry.find("reason") != nullptr) out << "  " << text_of(entry, "reason") << '\n';
}

void print_dead_and_overdue(const AskMessages& ask, std::ostream& out) {
  std::unordered_set<Term> printed;
  const auto print_server = [&](const Term& id) {
    if (!printed.insert(id).second) return;
    const Term entries = ask(tuple(atom("list"), id))[1];
    for (const Term& entry : entries.elements())
      if (entry.at("kind").is_atom("dead") || is_overdue_entry(entry)) print_message(entry, out);
  };
  for (const char* which : {"dead", "overdue"})
    for (Term cursor = atom("start"); !cursor.is_atom("done");) {
      const Term page = ask(tuple(atom(which), cursor));
      for (const Term& id : page[1].elements()) print_server(id);
      cursor = page[2];
    }
}

}  // namespace

ExitStatus messages_command(const MessageOptions& options, std::ostream& out,
                            std::ostream& errors) {
  const auto run = [&] {
    const auto supervisor = parse_name(options.supervisor);
    if (!supervisor) throw admin::Refusal{ExitStatus::usage, supervisor.error()};
    EiClient client = admin::client_for(options.node);
    const AskMessages ask = [&](const Term& request) {
      return admin::ask_node(client, options.node, "store",
                             {tuple(atom("messages"), *supervisor, request)});
    };
    if (!options.id) return print_dead_and_overdue(ask, out);
    const auto id = admin::resolve_id(client, options.node, *supervisor, *options.id);
    if (!id) throw admin::Refusal{ExitStatus::usage, id.error()};
    if (options.retry) return void(ask(tuple(atom("retry"), *id, integer(*options.retry))));
    if (options.drop) return void(ask(tuple(atom("drop"), *id, integer(*options.drop))));
    const Term entries = ask(tuple(atom("list"), *id))[1];
    for (const Term& entry : entries.elements()) print_message(entry, out);
  };
  return admin::run_command("messages", errors, run);
}

}  // namespace supervisorring
