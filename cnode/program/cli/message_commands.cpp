#include "program/cli/message_commands.h"

#include <chrono>
#include <functional>
#include <iostream>
#include <unordered_set>
#include <vector>

#include "api/health/phrases.h"
#include "program/cli/fields.h"
#include "supervisorring/external_format.h"

namespace supervisorring {
namespace {

// The node may have to wait for a busy server, and tries again during a failover.
constexpr std::chrono::seconds kMessageChangeTakes{25};

using AskMessages = std::function<Term(const Term& request)>;

bool is_overdue_entry(const Term& entry) { return text_of(entry, "overdue") == "true"; }

void print_message(const Term& entry) {
  std::cout << to_text(entry.at("id"), 1'000) << ' ' << text_of(entry, "number") << ' '
            << (is_overdue_entry(entry) ? "overdue " : "") << text_of(entry, "kind");
  for (const char* key : {"name", "to", "from", "every"})
    if (const Term* const value = entry.find(key))
      std::cout << ' ' << key << ' ' << to_text(*value, 300);
  const Result<Term> message = decode_whole(entry.at("message").bytes());
  std::cout << (entry.find("suspended") != nullptr
                    ? " suspended"
                    : " at " + phrase::utc(entry.at("at").to_int64()))
            << ": " << (message ? to_text(*message, 1'000) : message.error()) << '\n';
  if (entry.find("reason") != nullptr) std::cout << "  " << text_of(entry, "reason") << '\n';
}

std::vector<Term> servers_with(const AskMessages& ask, std::initializer_list<const char*> kinds) {
  std::vector<Term> ids;
  std::unordered_set<Term> seen;
  for (const char* kind : kinds)
    for (Term cursor = atom("start"); !cursor.is_atom("done");) {
      const Term page = ask(tuple(atom(kind), cursor));
      for (const Term& id : page[1].elements())
        if (seen.insert(id).second) ids.push_back(id);
      cursor = page[2];
    }
  return ids;
}

void print_dead_and_overdue(const AskMessages& ask) {
  for (const Term& id : servers_with(ask, {"dead", "overdue"})) {
    const Term entries = ask(tuple(atom("list"), id))[1];
    for (const Term& entry : entries.elements())
      if (entry.at("kind").is_atom("dead") || is_overdue_entry(entry)) print_message(entry);
  }
}

// A server for which it fails does not keep the others from their turn.
void change_all_dead(const AskMessages& ask, const char* verb) {
  std::size_t failures = 0;
  for (const Term& id : servers_with(ask, {"dead"})) {
    try {
      ask(tuple(atom(verb), id));
    } catch (const admin::Refusal& refusal) {
      std::cerr << to_text(id, 300) << ": " << refusal.why << '\n';
      ++failures;
    }
  }
  if (failures > 0)
    throw admin::Refusal{ExitStatus::no_answer,
                         "servers that still have dead letters: " + std::to_string(failures)};
}

// Returns null unless the command changes several entries.
const char* bulk_change_of(const MessageOptions& options) {
  if (options.drop_all) return "drop_all";
  if (options.retry_dead) return "retry_dead";
  return options.drop_dead ? "drop_dead" : nullptr;
}

}  // namespace

void messages_command(const MessageOptions& options) {
  const Term supervisor = admin::supervisor_named(options.supervisor);
  AdminClient client(options.node, supervisor);
  const char* const bulk = bulk_change_of(options);
  auto timeout = options.node.timeout;
  if (bulk != nullptr || options.retry || options.drop) timeout += kMessageChangeTakes;
  const AskMessages ask = [&](const Term& request) {
    return client.ask("store", {tuple(atom("messages"), supervisor, request)}, timeout);
  };
  if (!options.id)
    return bulk != nullptr ? change_all_dead(ask, bulk) : print_dead_and_overdue(ask);
  const Term id = client.existing_id(supervisor, *options.id).id;
  if (bulk != nullptr) return void(ask(tuple(atom(bulk), id)));
  if (options.retry) return void(ask(tuple(atom("retry"), id, integer(*options.retry))));
  if (options.drop) return void(ask(tuple(atom("drop"), id, integer(*options.drop))));
  const Term entries = ask(tuple(atom("list"), id))[1];
  for (const Term& entry : entries.elements()) print_message(entry);
}

}  // namespace supervisorring
