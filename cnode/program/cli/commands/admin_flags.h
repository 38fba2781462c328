// The flags and arguments of the commands that ask a running node.
#pragma once

#include "program/cli/admin_client.h"
#include "program/cli/commands/command.h"
#include "program/cli/commands/node_flags.h"

namespace supervisorring::commands {

inline void add_admin_flags(CLI::App& command, AdminOptions& options) {
  command.add_option("--name", options.name, "the node to ask: name@host")->required();
  command.add_option("--cookie-file", options.cookie_file,
                     "cookie file (default: $RELEASE_COOKIE, then ~/.erlang.cookie)");
  command.add_option("--epmd-port", options.epmd_port, "default: $ERL_EPMD_PORT, then 4369")
      ->check(CLI::Range(1, 65535));
  add_node_port(command, options.node_port);
  add_tls(command, options.tls);
  command.add_option("--timeout", options.timeout, "time to wait for an answer")
      ->transform(in_ms());
}

// Returns new options, whose `node` the flags above fill in.
template <class Options>
std::shared_ptr<Options> with_admin_flags(CLI::App& command) {
  auto options = std::make_shared<Options>();
  add_admin_flags(command, options->node);
  return options;
}

struct NodeOnly {
  AdminOptions node;
};

// Defines a command that has no flag of its own.
template <auto kWork>
Action add_plain(CLI::App& command) {
  const auto options = with_admin_flags<NodeOnly>(command);
  return [options] { return kWork(options->node); };
}

inline CLI::Option* add_term_flag(CLI::App& command, bool& as_term) {
  return command.add_flag("--term", as_term, "print the Erlang term instead");
}

inline void add_supervisor(CLI::App& command, std::string& supervisor) {
  command.add_option("Sup", supervisor, "the supervisor, as MySup or my_sup")->required();
}

struct OneChild {
  AdminOptions node;
  std::string supervisor, id;
};

inline void add_child_arguments(CLI::App& command, OneChild& options) {
  add_supervisor(command, options.supervisor);
  command.add_option("Id", options.id, "the child's id")->required();
}

// CLI11 would take an empty text for none, and so for all supervisors or children.
inline CLI::Option* add_optional(CLI::App& command, const char* name,
                                 std::optional<std::string>& target, const char* help) {
  return command.add_option_function<std::string>(
      name, [&target](const std::string& text) { target = text; }, help);
}

}  // namespace supervisorring::commands
