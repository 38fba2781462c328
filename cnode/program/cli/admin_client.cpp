#include "program/cli/admin_client.h"

#include <array>
#include <iostream>

#include "api/admin/id_readings.h"
#include "cluster/member/supervisor_definition.h"
#include "program/files/cookie.h"
#include "program/net/epmd_lookup.h"

namespace supervisorring {
namespace admin {

Term exit_reason(const Term& answer) {
  if (!answer.is_tagged("badrpc", 2) || !answer[1].is_tagged("EXIT", 2)) return Term();
  const Term& why = answer[1][1];
  return why.is_tuple(2) ? why[0] : Term();
}

bool has_left(const Term& status) {
  const Term why = exit_reason(status);
  return why.is_tagged("no_program", 2) && why[1].is_atom("left");
}

static std::string why_badrpc(const Term& answer, const std::string& function) {
  if (has_left(answer)) return "the node has left the ring, until its BEAM is started again";
  if (exit_reason(answer).is_tagged("no_member", 2))
    return "the node is no member: its application supervisorring has not started (yet)";
  if (exit_reason(answer).is_atom("undef"))
    return "the node has no supervisorring:" + function +
           ": the application is not loaded (yet), or of another version";
  return "the node refused supervisorring:" + function + ": " + to_text(answer[1], 300);
}

void refuse_badrpc(const Term& answer, const std::string& function) {
  if (answer.is_tagged("badrpc", 2))
    throw Refusal{ExitStatus::no_answer, why_badrpc(answer, function)};
}

Refusal as_it_says(const Term& why) {
  return {ExitStatus::usage, why.as_text().value_or(to_text(why, 300))};
}

std::string why_not_done(const Term& answer) {
  return answer.is_tagged("error", 2) ? as_it_says(answer[1]).why
                                      : "the node answered " + to_text(answer, 300);
}

Term supervisor_named(const std::string& text) {
  return value_or_refuse(ExitStatus::usage, parse_name(text));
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

}  // namespace admin

namespace {

// A command may connect several times.
void warn_of_cookie_once(const std::string& warning) {
  static bool has_warned = false;
  if (!std::exchange(has_warned, true)) std::cerr << "warning: " << warning << '\n';
}

EiClient connect_to_node(const AdminOptions& options) {
  const NodeName name = admin::value_or_refuse(ExitStatus::usage, parse_node_name(options.name));
  const std::string cookie = admin::value_or_refuse(
      ExitStatus::usage, find_cookie(cookie_sources(options.cookie_file), warn_of_cookie_once));
  const auto port = admin::value_or_refuse(ExitStatus::usage, epmd_port(options.epmd_port));
  std::shared_ptr<Tls> tls;
  if (!options.tls.empty()) {
    auto opened = Tls::open(options.tls, [](const std::string&) {});
    if (!opened) throw admin::Refusal{ExitStatus::usage, "--tls " + opened.error()};
    tls = std::move(*opened);
  }
  auto client =
      EiClient::connect({name, cookie, port, options.node_port, std::move(tls)}, options.timeout);
  if (!client && (cookie.starts_with(' ') || cookie.ends_with(' ')))
    throw admin::Refusal{ExitStatus::no_answer,
                         client.error() + ". The spaces around the cookie count as part of it"};
  return admin::value_or_refuse(ExitStatus::no_answer, std::move(client));
}

admin::TypedId ask_for_id(AdminClient& client, const Term& supervisor, const std::string& text) {
  const Term answer = client.request("find_id", {supervisor, binary(text)});
  if (answer.is_tagged("error", 2)) throw admin::as_it_says(answer[1]);

  constexpr std::array kTags{"ok", "unowned", "unknown", "unlisted", "unavailable", "absent"};
  for (std::size_t tag = 0; tag < kTags.size(); ++tag)
    if (answer.is_tagged(kTags.at(tag), 2)) return {answer[1], static_cast<admin::Presence>(tag)};
  if (admin::exit_reason(answer).is_atom("noproc"))
    return {id_readings(text).front(), admin::Presence::unlisted};
  admin::refuse_badrpc(answer, "find_id/2");
  throw admin::Refusal{ExitStatus::no_answer, admin::why_not_done(answer)};
}

}  // namespace

AdminClient::AdminClient(const AdminOptions& options)
    : EiClient(connect_to_node(options)), options_(options) {}

AdminClient::AdminClient(const AdminOptions& options, const Term& typed) : AdminClient(options) {
  avoid_new_atoms(typed);
}

void AdminClient::avoid_new_atoms(const Term& typed) {
  hide_atoms(
      admin::value_or_refuse(ExitStatus::no_answer, lacks_atoms_of(typed, options_.timeout)));
}

Result<Term> AdminClient::try_request(const std::string& function,
                                      const std::vector<Term>& arguments, Timeout timeout) {
  return rpc("supervisorring", function, arguments, timeout.value_or(options_.timeout));
}

Term AdminClient::request(const std::string& function, const std::vector<Term>& arguments,
                          Timeout timeout) {
  return admin::value_or_refuse(ExitStatus::no_answer, try_request(function, arguments, timeout));
}

Term AdminClient::ask(const std::string& function, const std::vector<Term>& arguments,
                      Timeout timeout) {
  const auto not_done = [](const Term& why) {
    return admin::Refusal{ExitStatus::no_answer, admin::as_it_says(why).why};
  };
  return ask(function, arguments, not_done, timeout);
}

Term AdminClient::ask(const std::string& function, const std::vector<Term>& arguments,
                      const std::function<admin::Refusal(const Term&)>& why_not, Timeout timeout) {
  Term answer = request(function, arguments, timeout);
  // A function with several arguments takes the supervisor first.
  if (arguments.size() > 1) require_supervisor(answer, arguments[0]);
  admin::refuse_badrpc(answer, function + "/" + std::to_string(arguments.size()));
  if (answer.is_tagged("error", 2)) throw why_not(answer[1]);
  return answer;
}

void AdminClient::require_supervisor(const Term& answer, const Term& supervisor) const {
  if (!admin::exit_reason(answer).is_atom("noproc")) return;
  throw admin::Refusal{ExitStatus::usage, options_.name + " runs no supervisor " +
                                              to_text(supervisor, 200) +
                                              "; ask a node that does (--name)"};
}

admin::TypedId AdminClient::identify(const Term& supervisor, const std::string& text) {
  // The answer has a guess even if there is no such id.
  hide_atoms(true);
  admin::TypedId typed = ask_for_id(*this, supervisor, text);
  hide_atoms(false);
  if (typed.presence != admin::Presence::ok && typed.presence != admin::Presence::unowned)
    avoid_new_atoms(tuple(supervisor, typed.id));
  return typed;
}

admin::TypedId AdminClient::existing_id(const Term& supervisor, const std::string& text) {
  admin::TypedId typed = identify(supervisor, text);
  admin::require_existing(typed, supervisor, text);
  return typed;
}

}  // namespace supervisorring
