#include "program/cli/child_commands.h"

#include <algorithm>
#include <array>
#include <iostream>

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
Term call_change(AdminClient& client, const std::string& function, const std::vector<Term>& child) {
  return client.request(function, child, std::max(client.options().timeout, kChildChangeTimeout));
}

// The node takes both steps, since this command may be interrupted between them.
Term call_removal(AdminClient& client, const std::vector<Term>& child) {
  Term answer = call_change(client, "carry_out_removal", child);
  // A child that cannot be terminated may still have a record, such as that of its quarantine.
  if (answer.is_tagged("error", 2)) return call_change(client, "delete_child", child);
  return answer;
}

// The steps of a removal pass through the BEAM, which would keep the atom of an unknown supervisor.
// A plain deletion does not, and leaves a running child alone.
Term remove_known(AdminClient& client, admin::Presence presence, const std::vector<Term>& child) {
  if (presence == admin::Presence::unlisted) {
    Term answer = call_change(client, "delete_child", child);
    if (answer.is_atom("ok") || admin::exit_reason(answer).is_atom("noproc")) return answer;
  }
  return call_removal(client, child);
}

void throw_if_refused(const AdminClient& client, const Term& answer, const std::string& function,
                      const std::vector<Term>& child) {
  client.require_supervisor(answer, child[0]);
  admin::refuse_badrpc(answer, function + "/2");
  if (answer.is_tagged("error", 2))
    throw admin::Refusal{answer[1].is_atom("not_found") ? ExitStatus::usage : ExitStatus::no_answer,
                         "child " + to_text(child[1], 200) + ": " + why_not_changed(answer[1])};
}

void change_unowned(AdminClient& client, ChildCommand command, const Term& supervisor,
                    const Term& id) {
  if (command != ChildCommand::remove)
    throw admin::Refusal{ExitStatus::usage, "child " + to_text(id, 200) +
                                                " is stored, but no member runs its supervisor " +
                                                to_text(supervisor, 200)};
  client.ask("store", {tuple(atom("delete"), supervisor, id)},
             std::max(client.options().timeout, kChildChangeTimeout));
}

}  // namespace

void remove_stored_child(AdminClient& client, const Term& supervisor, const Term& id) {
  const std::vector<Term> child{supervisor, id};
  const Term answer = call_removal(client, child);
  if (admin::exit_reason(answer).is_atom("noproc"))
    change_unowned(client, ChildCommand::remove, supervisor, id);
  else if (answer != tuple(atom("error"), atom("not_found")))
    throw_if_refused(client, answer, "delete_child", child);
}

void change_child(const AdminOptions& options, ChildCommand command, const std::string& supervisor,
                  const std::string& id) {
  const ChildCommandWords& words = kChildCommandWords.at(static_cast<std::size_t>(command));
  const Term name = admin::supervisor_named(supervisor);
  AdminClient client(options);
  const admin::TypedId typed = client.identify(name, id);
  // A deleted server may still have a record with its last replies, which this erases.
  const bool has_remains = command == ChildCommand::remove &&
                           typed.presence == admin::Presence::unknown &&
                           !client.ask("store", {tuple(atom("read"), name, typed.id)})[1].is_nil();
  if (!has_remains) admin::require_existing(typed, name, id);

  bool waits = false;
  if (typed.presence == admin::Presence::unowned) {
    change_unowned(client, command, name, typed.id);
  } else {
    const std::vector<Term> child{name, typed.id};
    const std::string function = std::string(words.name) + "_child";
    const Term result = command == ChildCommand::remove
                            ? remove_known(client, typed.presence, child)
                            : call_change(client, function, child);
    throw_if_refused(client, result, function, child);
    waits = result.is_tuple(2) && !result[1].is_pid();
  }
  std::cout << "child " << to_text(typed.id, 200) << ' '
            << (waits ? "may start again, but does not run yet" : words.done) << '\n';
}

}  // namespace supervisorring
