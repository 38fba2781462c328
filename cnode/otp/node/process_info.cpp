#include "otp/node/process_info.h"

#include <algorithm>
#include <array>
#include <string_view>

#include "otp/node/kernel.h"

namespace supervisorring {
namespace {

using InfoResult = std::variant<Term, RpcError>;

// Items that OTP knows, and that may have no value here.
constexpr auto kUnmeasuredItems = std::to_array<std::string_view>({"async_dist",
                                                                   "backtrace",
                                                                   "catchlevel",
                                                                   "current_function",
                                                                   "current_location",
                                                                   "error_handler",
                                                                   "fullsweep_after",
                                                                   "garbage_collection_info",
                                                                   "group_leader",
                                                                   "heap_size",
                                                                   "initial_call",
                                                                   "label",
                                                                   "last_calls",
                                                                   "max_heap_size",
                                                                   "memory",
                                                                   "message_queue_data",
                                                                   "messages",
                                                                   "min_bin_vheap_size",
                                                                   "min_heap_size",
                                                                   "parent",
                                                                   "priority_messages",
                                                                   "reductions",
                                                                   "sequential_trace_token",
                                                                   "stack_size",
                                                                   "total_heap_size",
                                                                   "trace"});
constexpr auto kEmptyItems = std::to_array<std::string_view>(
    {"binary", "current_stacktrace", "garbage_collection", "suspending"});

RpcError bad_argument() { return {atom("error"), atom("badarg")}; }

Term links_of(const ProcessEntry& entry) {
  std::vector<Term> pids;
  for (const auto& [pid, link] : entry.links)
    if (link.active()) pids.push_back(pid);
  return Term::list(in_term_order(std::move(pids)));
}

Term monitors_of(const ProcessEntry& entry) {
  std::vector<Term> monitors;
  for (const auto& [key, watch] : entry.watching)
    if (watch.kind == WatchKind::monitor) monitors.push_back(tuple(atom("process"), watch.target));
  return Term::list(in_term_order(std::move(monitors)));
}

Term watchers_of(const ProcessEntry& entry) {
  std::vector<Term> pids;
  for (const auto& [reference, watcher] : entry.watchers) pids.push_back(watcher.pid);
  return Term::list(in_term_order(std::move(pids)));
}

Term dictionary_value(const Term& dictionary, const Term& key) {
  for (const Term& pair : dictionary.elements())
    if (pair[0] == key) return pair[1];
  return atom("undefined");
}

std::optional<Term> value_of_item(const ProcessEntry& entry, const Term& item) {
  const auto* const mailbox = dynamic_cast<const MailboxProcess*>(entry.process.get());
  if (item.is_tagged("dictionary", 2))
    return dictionary_value(mailbox ? mailbox->dictionary() : Term(), item[1]);
  if (!item.is_atom()) return std::nullopt;
  const std::string_view name = item.atom_name();
  if (name == "registered_name") return entry.name;
  if (name == "links") return links_of(entry);
  if (name == "monitors") return monitors_of(entry);
  if (name == "monitored_by") return watchers_of(entry);
  if (name == "trap_exit") return Term::boolean(entry.trap_exit);
  if (name == "priority") return atom("normal");
  if (name == "status") return atom(mailbox && mailbox->is_running() ? "running" : "waiting");
  if (name == "dictionary") return mailbox ? mailbox->dictionary() : Term();
  if (name == "messages") return mailbox ? mailbox->messages() : Term();
  if (name == "message_queue_len")
    return Term::unsigned_integer(mailbox ? mailbox->message_queue_len() : 0);
  if (std::ranges::count(kEmptyItems, name) > 0) return Term();
  return std::nullopt;
}

bool is_unmeasured(const Term& item) {
  return item.is_atom() && std::ranges::count(kUnmeasuredItems, item.atom_name()) > 0;
}

InfoResult info_about(const ProcessEntry& entry, const Term& asked) {
  if (!asked.is_proper_list()) {
    if (const auto value = value_of_item(entry, asked)) return tuple(asked, *value);
    if (!is_unmeasured(asked)) return bad_argument();
    return RpcError{atom("error"), tuple(atom("notsup"), asked)};
  }
  std::vector<Term> pairs;
  for (const Term& item : asked.elements()) {
    const auto value = value_of_item(entry, item);
    if (!value && !is_unmeasured(item)) return bad_argument();
    pairs.push_back(tuple(item, value.value_or(atom("undefined"))));
  }
  return Term::list(std::move(pairs));
}

Term default_items(const ProcessEntry& entry) {
  const Term items =
      list({atom("status"), atom("message_queue_len"), atom("links"), atom("dictionary"),
            atom("trap_exit"), atom("priority"), atom("suspending")});
  return Term::list(
      entry.name.is_nil() ? std::vector<Term>() : std::vector{atom("registered_name")}, items);
}

// Defines a function whose first argument is a pid of this node, also of an earlier incarnation.
void define_for_pid(Kernel& kernel, const char* module, const char* function, std::size_t arity,
                    const char* if_dead,
                    InfoResult (*if_alive)(const ProcessEntry&, const Term& last_argument)) {
  const auto body = [&kernel, if_dead, if_alive](ProcessContext& context,
                                                 const std::vector<Term>& arguments,
                                                 const RpcDone& done) {
    const Term& pid = arguments.front();
    if (!pid.is_pid() || pid.node() != context.node_name()) return done(bad_argument());
    const ProcessEntry* const entry = kernel.processes.find_pid(pid);
    done(entry != nullptr ? if_alive(*entry, arguments.back()) : atom(if_dead));
  };
  kernel.functions.define(atom(module), atom(function), arity, {body});
}

}  // namespace

void define_process_info(Kernel& kernel) {
  const auto alive = [](const ProcessEntry&, const Term&) -> InfoResult { return atom("true"); };
  const auto defaults = [](const ProcessEntry& entry, const Term&) {
    return info_about(entry, default_items(entry));
  };
  const auto erlang_info = [](const ProcessEntry& entry, const Term& asked) -> InfoResult {
    if (asked.is_atom("registered_name") && entry.name.is_nil()) return Term();
    return info_about(entry, asked);
  };
  define_for_pid(kernel, "erlang", "is_process_alive", 1, "false", alive);
  define_for_pid(kernel, "erlang", "process_info", 1, "undefined", defaults);
  define_for_pid(kernel, "erlang", "process_info", 2, "undefined", erlang_info);
  define_for_pid(kernel, "Elixir.Process", "alive?", 1, "false", alive);
  define_for_pid(kernel, "Elixir.Process", "info", 1, "nil", defaults);
  define_for_pid(kernel, "Elixir.Process", "info", 2, "nil", info_about);
}

}  // namespace supervisorring
