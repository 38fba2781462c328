#include "program/cli/admin_client.h"

#include <ostream>

#include "otp/term/typed_id.h"
#include "program/files/cookie.h"
#include "program/net/epmd_port.h"

namespace supervisorring::admin {

std::variant<EiClient, Refusal> connect(const AdminOptions& options) {
  const auto name = parse_node_name(options.name);
  if (!name) return Refusal{ExitStatus::usage, name.error()};
  const auto cookie = find_cookie(cookie_sources(options.cookie_file));
  if (!cookie) return Refusal{ExitStatus::usage, cookie.error()};
  const auto port = epmd_port(options.epmd_port);
  if (!port) return Refusal{ExitStatus::usage, port.error()};
  std::shared_ptr<Tls> tls;
  if (!options.tls.empty()) {
    auto opened = Tls::open(options.tls, [](const std::string&) {});
    if (!opened) return Refusal{ExitStatus::usage, "--tls " + opened.error()};
    tls = std::move(*opened);
  }
  auto client = EiClient::connect({*name, *cookie, *port, options.node_port, std::move(tls)},
                                  options.timeout);
  if (!client) return Refusal{ExitStatus::no_answer, client.error()};
  return std::move(*client);
}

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
  auto connected = connect(options);
  if (const auto* refusal = std::get_if<Refusal>(&connected)) throw Refusal(*refusal);
  return std::get<EiClient>(std::move(connected));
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

Result<Term> resolve_id(EiClient& client, const AdminOptions& options, const Term& supervisor,
                        const std::string& text) {
  const auto answer =
      client.rpc("supervisorring", "resolve_id", {supervisor, Term::binary(text)}, options.timeout);
  if (answer && answer->is_tagged("ok", 2)) return (*answer)[1];
  if (answer && answer->is_tagged("error", 2)) return Error{why_not_done(*answer)};
  return read_id(text);
}

}  // namespace supervisorring::admin
