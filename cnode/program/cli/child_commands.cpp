#include "program/cli/child_commands.h"

#include <algorithm>
#include <array>
#include <ostream>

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

// Throws Refusal if there is no answer, since a late one would pass for that of the next request.
Term call_change(EiClient& client, const AdminOptions& options, const std::string& function,
                 const std::vector<Term>& child) {
  const auto answer =
      client.rpc("supervisorring", function, child, std::max(options.timeout, kChildChangeTimeout));
  if (!answer) throw admin::Refusal{ExitStatus::no_answer, answer.error()};
  return *answer;
}

// The node takes both steps, since this command may be interrupted between them.
Term call_removal(EiClient& client, const AdminOptions& options, const std::vector<Term>& child) {
  Term answer = call_change(client, options, "carry_out_removal", child);
  // A child that cannot be terminated may still have a record, such as that of its quarantine.
  if (answer.is_tagged("error", 2)) return call_change(client, options, "delete_child", child);
  return answer;
}

// The steps of a removal pass through the BEAM, which would keep the atom of an unknown supervisor.
// A plain deletion does not, and leaves a running child alone.
Term remove_known(EiClient& client, const AdminOptions& options, admin::Presence presence,
                  const std::vector<Term>& child) {
  if (presence == admin::Presence::unlisted) {
    Term answer = call_change(client, options, "delete_child", child);
    if (answer.is_atom("ok") || admin::exit_reason(answer).is_atom("noproc")) return answer;
  }
  return call_removal(client, options, child);
}

void throw_if_refused(const Term& answer, const AdminOptions& options, const std::string& function,
                      const std::vector<Term>& child) {
  if (admin::exit_reason(answer).is_atom("noproc"))
    throw admin::Refusal{ExitStatus::usage, options.name + " runs no supervisor " +
                                                to_text(child[0], 200) +
                                                "; ask a node that does (--name)"};
  if (const auto why = admin::refused(answer, function + "/2"))
    throw admin::Refusal{ExitStatus::no_answer, *why};
  if (answer.is_tagged("error", 2))
    throw admin::Refusal{answer[1].is_atom("not_found") ? ExitStatus::usage : ExitStatus::no_answer,
                         "child " + to_text(child[1], 200) + ": " + why_not_changed(answer[1])};
}

void change_unowned(EiClient& client, AdminOptions options, ChildCommand command,
                    const Term& supervisor, const Term& id) {
  if (command != ChildCommand::remove)
    throw admin::Refusal{ExitStatus::usage, "child " + to_text(id, 200) +
                                                " is stored, but no member runs its supervisor " +
                                                to_text(supervisor, 200)};
  options.timeout = std::max(options.timeout, kChildChangeTimeout);
  admin::ask_node(client, options, "store", {tuple(atom("delete"), supervisor, id)});
}

}  // namespace

void remove_stored_child(EiClient& client, const AdminOptions& options, const Term& supervisor,
                         const Term& id) {
  const std::vector<Term> child{supervisor, id};
  const Term answer = call_removal(client, options, child);
  if (admin::exit_reason(answer).is_atom("noproc"))
    change_unowned(client, options, ChildCommand::remove, supervisor, id);
  else if (answer != tuple(atom("error"), atom("not_found")))
    throw_if_refused(answer, options, "delete_child", child);
}

ExitStatus change_child(const AdminOptions& options, ChildCommand command,
                        const std::string& supervisor, const std::string& id, std::ostream& out,
                        std::ostream& errors) {
  const ChildCommandWords& words = kChildCommandWords.at(static_cast<std::size_t>(command));
  return admin::run_command(words.name, errors, [&] {
    const Term name = admin::supervisor_named(supervisor);
    EiClient client = admin::client_for(options);
    const admin::TypedId typed = admin::identify(client, options, name, id);
    // A deleted server may still have a record with its last replies, which this erases.
    const bool has_remains =
        command == ChildCommand::remove && typed.presence == admin::Presence::unknown &&
        !admin::ask_node(client, options, "store", {tuple(atom("read"), name, typed.id)})[1]
             .is_nil();
    if (!has_remains) admin::require_existing(typed, name, id);

    bool waits = false;
    if (typed.presence == admin::Presence::unowned) {
      change_unowned(client, options, command, name, typed.id);
    } else {
      const std::vector<Term> child{name, typed.id};
      const std::string function = std::string(words.name) + "_child";
      const Term result = command == ChildCommand::remove
                              ? remove_known(client, options, typed.presence, child)
                              : call_change(client, options, function, child);
      throw_if_refused(result, options, function, child);
      waits = result.is_tuple(2) && !result[1].is_pid();
    }
    out << "child " << to_text(typed.id, 200) << ' '
        << (waits ? "may start again, but does not run yet" : words.done) << '\n';
  });
}

}  // namespace supervisorring
