#include "program/cli/admin_client.h"

#include <algorithm>
#include <array>
#include <iostream>
#include <utility>

#include "api/admin/id_readings.h"
#include "cluster/member/supervisor_definition.h"
#include "program/files/cookie.h"
#include "program/net/epmd_port.h"

namespace supervisorring::admin {
namespace {

// A command may connect several times.
void warn_of_cookie_once(const std::string& warning) {
  static bool has_warned = false;
  if (!std::exchange(has_warned, true)) std::cerr << "warning: " << warning << '\n';
}

}  // namespace

ExitStatus run_command(const char* name, std::ostream& errors, const std::function<void()>& run) {
  try {
    run();
    return ExitStatus::ok;
  } catch (const Refusal& refusal) {
    errors << "ringnode " << name << ": " << refusal.why << '\n';
    return refusal.status;
  }
}

EiClient client_for(const AdminOptions& options) {
  const auto name = parse_node_name(options.name);
  if (!name) throw Refusal{ExitStatus::usage, name.error()};
  const auto cookie = find_cookie(cookie_sources(options.cookie_file), warn_of_cookie_once);
  if (!cookie) throw Refusal{ExitStatus::usage, cookie.error()};
  const auto port = epmd_port(options.epmd_port);
  if (!port) throw Refusal{ExitStatus::usage, port.error()};
  std::shared_ptr<Tls> tls;
  if (!options.tls.empty()) {
    auto opened = Tls::open(options.tls, [](const std::string&) {});
    if (!opened) throw Refusal{ExitStatus::usage, "--tls " + opened.error()};
    tls = std::move(*opened);
  }
  auto client = EiClient::connect({*name, *cookie, *port, options.node_port, std::move(tls)},
                                  options.timeout);
  if (!client && (cookie->starts_with(' ') || cookie->ends_with(' ')))
    throw Refusal{ExitStatus::no_answer,
                  client.error() + ". The spaces around the cookie count as part of it"};
  if (!client) throw Refusal{ExitStatus::no_answer, client.error()};
  return std::move(*client);
}

void avoid_new_atoms(EiClient& client, const AdminOptions& options, const Term& typed) {
  const Result<bool> are_new = client.lacks_atoms_of(typed, options.timeout);
  if (!are_new) throw Refusal{ExitStatus::no_answer, are_new.error()};
  client.hide_atoms(*are_new);
}

EiClient client_for(const AdminOptions& options, const Term& typed) {
  EiClient client = client_for(options);
  avoid_new_atoms(client, options, typed);
  return client;
}

Term ask_node(EiClient& client, const AdminOptions& options, const std::string& function,
              const std::vector<Term>& arguments) {
  const auto answer = client.rpc("supervisorring", function, arguments, options.timeout);
  if (!answer) throw Refusal{ExitStatus::no_answer, answer.error()};
  // A function with several arguments takes the supervisor first.
  if (arguments.size() > 1 && exit_reason(*answer).is_atom("noproc"))
    throw Refusal{ExitStatus::usage,
                  options.name + " runs no supervisor " + to_text(arguments[0], 200)};
  if (const auto why = refused(*answer, function + "/" + std::to_string(arguments.size())))
    throw Refusal{ExitStatus::no_answer, *why};
  if (answer->is_tagged("error", 2)) throw Refusal{ExitStatus::no_answer, why_not_done(*answer)};
  return *answer;
}

Term exit_reason(const Term& answer) {
  if (!answer.is_tagged("badrpc", 2) || !answer[1].is_tagged("EXIT", 2)) return Term();
  const Term& why = answer[1][1];
  return why.is_tuple(2) ? why[0] : Term();
}

bool has_left(const Term& status) {
  const Term why = exit_reason(status);
  return why.is_tagged("no_program", 2) && why[1].is_atom("left");
}

std::optional<std::string> refused(const Term& answer, const std::string& function) {
  if (!answer.is_tagged("badrpc", 2)) return std::nullopt;
  if (has_left(answer)) return "the node has left the ring, until its BEAM is started again";
  if (exit_reason(answer).is_tagged("no_member", 2))
    return "the node is no member: its application supervisorring has not started (yet)";
  if (exit_reason(answer).is_atom("undef"))
    return "the node has no supervisorring:" + function +
           ": the application is not loaded (yet), or of another version";
  return "the node refused supervisorring:" + function + ": " + to_text(answer[1], 300);
}

Refusal as_it_says(const Term& why) {
  return {ExitStatus::usage, why.as_text().value_or(to_text(why, 300))};
}

std::string why_not_done(const Term& answer) {
  return answer.is_tagged("error", 2) ? as_it_says(answer[1]).why
                                      : "the node answered " + to_text(answer, 300);
}

Term supervisor_named(const std::string& text) {
  const auto name = parse_name(text);
  if (!name) throw Refusal{ExitStatus::usage, name.error()};
  return *name;
}

namespace {

TypedId ask_for_id(EiClient& client, const AdminOptions& options, const Term& supervisor,
                   const std::string& text) {
  const auto answer =
      client.rpc("supervisorring", "find_id", {supervisor, binary(text)}, options.timeout);
  if (!answer) throw Refusal{ExitStatus::no_answer, answer.error()};
  if (answer->is_tagged("error", 2)) throw as_it_says((*answer)[1]);

  constexpr std::array kTags{"ok", "unowned", "unknown", "unlisted", "unavailable", "absent"};
  for (std::size_t tag = 0; tag < kTags.size(); ++tag)
    if (answer->is_tagged(kTags.at(tag), 2)) return {(*answer)[1], static_cast<Presence>(tag)};
  if (exit_reason(*answer).is_atom("noproc"))
    return {id_readings(text).front(), Presence::unlisted};
  throw Refusal{ExitStatus::no_answer,
                refused(*answer, "find_id/2").value_or(why_not_done(*answer))};
}

}  // namespace

TypedId identify(EiClient& client, const AdminOptions& options, const Term& supervisor,
                 const std::string& text) {
  // The answer has a guess even if there is no such id.
  client.hide_atoms(true);
  TypedId typed = ask_for_id(client, options, supervisor, text);
  client.hide_atoms(false);
  if (typed.presence != Presence::ok && typed.presence != Presence::unowned)
    avoid_new_atoms(client, options, tuple(supervisor, typed.id));
  return typed;
}

TypedId existing_id(EiClient& client, const AdminOptions& options, const Term& supervisor,
                    const std::string& text) {
  TypedId typed = identify(client, options, supervisor, text);
  require_existing(typed, supervisor, text);
  return typed;
}

void require_existing(const TypedId& typed, const Term& supervisor, const std::string& text) {
  if (typed.presence == Presence::unknown) throw no_such_id(supervisor, text);
  if (typed.presence == Presence::absent)
    throw Refusal{ExitStatus::usage, "child " + text + ": there is no such child"};
  if (typed.presence == Presence::unavailable)
    throw Refusal{ExitStatus::no_answer, "the store does not answer, so the id " + text +
                                             " cannot be looked up: ringnode status says why"};
}

Refusal no_such_id(const Term& supervisor, const std::string& text) {
  return {ExitStatus::usage, "child " + text + " of " + to_text(supervisor, 200) +
                                 " is unknown: it has no saved state, and is not active"};
}

}  // namespace supervisorring::admin
