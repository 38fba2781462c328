#include "program/cli/child_commands.h"

#include <algorithm>
#include <array>
#include <ostream>

#include "cluster/member/supervisor_definition.h"
#include "program/cli/admin_client.h"

namespace supervisorring {
namespace {

// A change may wait for 10 s while its child starts or moves.
constexpr std::chrono::milliseconds kChildChangeTimeout{15'000};

struct ChildCommandWords {
  const char *name, *done;
};
constexpr std::array kChildCommandWords{ChildCommandWords{"terminate", "is terminated"},
                                        ChildCommandWords{"restart", "is restarted"},
                                        ChildCommandWords{"delete", "is deleted"}};

std::string why_not_changed(const Term& why) {
  if (why.is_atom("not_found")) return "there is no such child";
  if (why.is_atom("running")) return "it is running";
  if (why.is_tagged("no_member_up", 2)) return "no member that can run it is up";
  return to_text(why, 500);
}

// Returns the answer, unless that is an error.
std::variant<Term, admin::Refusal> call_change(EiClient& client, const AdminOptions& options,
                                               const std::string& function,
                                               const std::vector<Term>& child) {
  const auto answer =
      client.rpc("supervisorring", function, child, std::max(options.timeout, kChildChangeTimeout));
  if (!answer) return admin::Refusal{ExitStatus::no_answer, answer.error()};
  if (admin::exit_reason(*answer).is_atom("noproc"))
    return admin::Refusal{ExitStatus::usage, options.name + " runs no supervisor " +
                                                 to_text(child[0], 200) +
                                                 "; ask a node that does (--name)"};
  if (const auto why = admin::refused(*answer, function + "/2"))
    return admin::Refusal{ExitStatus::no_answer, *why};
  if (!answer->is_tagged("error", 2)) return *answer;
  return admin::Refusal{
      (*answer)[1].is_atom("not_found") ? ExitStatus::usage : ExitStatus::no_answer,
      "child " + to_text(child[1], 200) + ": " + why_not_changed((*answer)[1])};
}

// Every id of a server on demand exists, so the deletion of a mistyped one would succeed.
bool is_unused_server(EiClient& client, const AdminOptions& options, const Term& supervisor,
                      const Term& id) {
  const auto ask = [&](const char* function, const std::vector<Term>& arguments) {
    const auto answer = client.rpc("supervisorring", function, arguments, options.timeout);
    return answer ? *answer : Term();
  };
  const Term explained = ask("explain", {supervisor, id});
  const Term* const on_demand = explained.is_map() ? explained.find("on_demand") : nullptr;
  return on_demand != nullptr && on_demand->is_atom("true") && !explained.at("failure").is_map() &&
         ask("whereis", {supervisor, id}).is_atom("undefined") &&
         ask("store", {tuple(atom("read"), supervisor, id)}) == tuple(atom("ok"), Term());
}

}  // namespace

ExitStatus change_child(const AdminOptions& options, ChildCommand command,
                        const std::string& supervisor, const std::string& id, std::ostream& out,
                        std::ostream& errors) {
  const ChildCommandWords& words = kChildCommandWords.at(static_cast<std::size_t>(command));
  const auto fail = [&](const admin::Refusal& refusal) {
    errors << "ringnode " << words.name << ": " << refusal.why << '\n';
    return refusal.status;
  };
  const auto name = parse_name(supervisor);
  if (!name) return fail({ExitStatus::usage, name.error()});
  auto connected = admin::connect(options);
  if (const auto* refusal = std::get_if<admin::Refusal>(&connected)) return fail(*refusal);
  auto& client = std::get<EiClient>(connected);
  const auto term = admin::resolve_id(client, options, *name, id);
  if (!term) return fail({ExitStatus::usage, term.error()});

  const bool is_unused =
      command == ChildCommand::remove && is_unused_server(client, options, *name, *term);
  // Whatever this fails for, the deletion says so too.
  if (command == ChildCommand::remove)
    call_change(client, options, "terminate_child", {*name, *term});
  const auto answer =
      call_change(client, options, std::string(words.name) + "_child", {*name, *term});
  if (const auto* refusal = std::get_if<admin::Refusal>(&answer)) return fail(*refusal);
  if (is_unused)
    return fail({ExitStatus::usage, "child " + to_text(*term, 200) + " has no saved state"});
  const Term& result = std::get<Term>(answer);
  const bool waits = result.is_tuple(2) && !result[1].is_pid();
  out << "child " << to_text(*term, 200) << ' '
      << (waits ? "may start again, but does not run yet" : words.done) << '\n';
  return ExitStatus::ok;
}

}  // namespace supervisorring
