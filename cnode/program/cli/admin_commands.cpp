#include "program/cli/admin_commands.h"

#include <algorithm>
#include <iostream>
#include <thread>

#include "api/health/phrases.h"
#include "api/http/site.h"
#include "program/cli/explain_view.h"
#include "program/cli/fields.h"
#include "program/cli/status_view.h"

namespace supervisorring {
namespace {

using namespace admin;

void print_answer(const Term& answer, bool as_term, std::string (*text)(const Term&)) {
  std::cout << (as_term ? to_text(answer) + "\n" : text(answer));
}

enum class Count : std::uint8_t { all, only_here };

// How many children run on the node; only_here: that no other member could take over.
std::int64_t children_on(const Term& status, Count count = Count::all) {
  std::int64_t children = 0;
  for (const Term& each : list_of(status, "supervisors"))
    if (count == Count::all || is_true(each, "only_here")) children += number_of(each, "active");
  return children;
}

using Clock = std::chrono::steady_clock;
// Most moves are over before that.
constexpr auto kProgress = std::chrono::seconds(5);

void tell_progress(const std::string& name, std::int64_t children, Clock::time_point& next_line) {
  if (children == 0 || Clock::now() < next_line) return;
  next_line = Clock::now() + kProgress;
  std::cout << name << ": handing over, " << children << " children to go" << std::endl;
}

enum class Left { ended, runs_on, not_yet };

Left wait_for_end(AdminClient& client, std::chrono::milliseconds wait) {
  const auto until = Clock::now() + wait;
  for (auto next_line = Clock::now() + kProgress;;) {
    const auto left = std::chrono::duration_cast<std::chrono::milliseconds>(until - Clock::now());
    if (left.count() <= 0) return Left::not_yet;
    if (client.wait_closed(std::min(left, std::chrono::milliseconds(1000)))) return Left::ended;
    const auto status = client.try_request("status", {});
    if (status && has_left(*status)) return Left::runs_on;
    if (status) tell_progress(client.options().name, children_on(*status), next_line);
  }
}

// The text for {error, Why}.
std::string why_not_drained(const std::string& name, const Term& why) {
  if (why.is_tagged("legacy_members", 2))
    return listed(why[1]) + " runs the Elixir library, which places children by all up members";
  if (why.is_tagged("not_heard_yet", 2))
    return listed(why[1]) + " has not said yet what it is; try again";
  if (why.is_atom("older_members")) return "members of an older release are up: upgrade them first";
  if (why.is_atom("no_other_member")) return name + " is the only member that owns children";
  if (why.is_tagged("only_owner", 2))
    return name + " is the only member up that can run the children of " + listed(why[1]);
  if (why.is_atom("not_up")) return name + " is not up in its ring; ringnode status says why";
  return as_it_says(why).why;
}

void ask_to_drain(AdminClient& client, const char* function, const std::vector<Term>& arguments) {
  client.ask(function, arguments, [&](const Term& why) {
    return Refusal{ExitStatus::not_drained, why_not_drained(client.options().name, why)};
  });
}

}  // namespace

void explain(const AdminOptions& options, const std::string& supervisor, const std::string& id,
             bool as_term) {
  const Term name = supervisor_named(supervisor);
  AdminClient client(options);
  const TypedId typed = client.identify(name, id);
  if (typed.presence == Presence::unowned) {
    if (as_term) std::cout << to_text(tuple(atom("unowned"), name, typed.id)) << '\n';
    else
      std::cout << "child " << to_text(typed.id, 200)
                << " is stored, but no member runs its supervisor " << to_text(name) << '\n';
    return;
  }
  // It also tells where an unknown child would run.
  print_answer(client.ask("explain", {name, typed.id}, as_it_says), as_term, explain_text);
  const bool is_unknown = typed.presence != Presence::ok && typed.presence != Presence::unavailable;
  if (is_unknown) throw no_such_id(name, id);
}

void plan(const AdminOptions& options, const std::vector<std::string>& without,
          const std::vector<std::string>& with, bool as_term) {
  std::vector<Term> changes;
  const auto read = [&](const char* how, const std::vector<std::string>& nodes) {
    for (const std::string& node : nodes) {
      const NodeName name = value_or_refuse(ExitStatus::usage, parse_node_name(node));
      changes.push_back(tuple(atom(how), atom(name.whole())));
    }
  };
  read("without", without);
  read("with", with);
  if (changes.empty())
    throw Refusal{ExitStatus::usage, "expected --without Node or --with Node, or several"};

  const Term request = Term::list(std::move(changes));
  AdminClient client(options, request);
  print_answer(client.ask("plan", {request}, as_it_says), as_term, plan_text);
}

void print_status(const AdminOptions& options, StatusForm form) {
  AdminClient client(options);
  print_answer(client.ask("status", {}, as_it_says), form == StatusForm::term,
               form == StatusForm::json ? json_text : status_text);
}

ExitStatus ready(const AdminOptions& options) {
  const std::string why = why_not_ready(AdminClient(options).ask("status", {}));
  std::cout << (why.empty() ? "ready" : why) << '\n';
  return why.empty() ? ExitStatus::ok : ExitStatus::not_ready;
}

void bootstrap(const AdminOptions& options) {
  AdminClient client(options);
  if (!client.ask("cluster", {atom("bootstrap")}).is_atom("ok")) {
    std::cout << options.name << " belongs to a cluster already\n";
    return;
  }

  // A node that was looking for its ring has no members before it has founded one.
  const auto until = std::chrono::steady_clock::now() + options.timeout;
  Term status = client.ask("status", {});
  while (!status.at("unavailable").bytes().empty() && std::chrono::steady_clock::now() < until) {
    std::this_thread::sleep_for(std::chrono::milliseconds(50));
    status = client.ask("status", {});
  }

  std::vector<std::string> others;
  for (const Term& node : status.at("up").elements())
    if (node != status.at("node")) others.emplace_back(node.atom_name());

  const std::string company =
      others.empty() ? "alone, since it knows no other member" : "with " + phrase::names(others);
  const std::string_view why = status.at("unavailable").bytes();
  if (why.empty()) std::cout << options.name << " founds a cluster " << company << '\n';
  else
    std::cout << options.name << " is to found a cluster " << company
              << ", but does not serve yet: " << why << '\n';
}

void leave(const LeaveOptions& how) {
  const AdminOptions& options = how.node;
  AdminClient client(options);
  std::vector<Term> arguments;
  if (how.forget) arguments.push_back(atom("forget"));
  if (how.limited) arguments.push_back(tuple(atom("timeout_ms"), integer(how.timeout.count())));
  const auto before = client.try_request("status", {});
  const std::int64_t ending = before ? children_on(*before, Count::only_here) : 0;
  // A C node answers at once, a BEAM when it has left.
  const Term answer = client.request("leave", {Term::list(std::move(arguments))},
                                     std::max(options.timeout, how.wait));
  refuse_badrpc(answer, "leave/1");
  if (answer.is_tagged("error", 2) && answer[1].is_tagged("not_handed_off", 2))
    throw Refusal{ExitStatus::handoff_failed,
                  options.name + " has left with " + to_text(answer[1][1]) +
                      " children that were not handed off; see its log"};
  if (!answer.is_atom("ok")) throw Refusal{ExitStatus::no_answer, why_not_done(answer)};
  const Left left = wait_for_end(client, how.wait);
  if (left == Left::not_yet)
    throw Refusal{ExitStatus::no_answer, options.name + " is leaving, and has not ended after " +
                                             std::to_string(how.wait.count() / 1000) + " s"};
  std::cout << options.name << (how.forget ? " has left and forgotten the ring" : " has left")
            << (left == Left::runs_on ? "; the BEAM itself runs on\n" : "\n");
  if (ending > 0)
    std::cout << ending << " children run nowhere now: no other member could take them\n";
}

void remove(const AdminOptions& options, const std::string& member, Force force) {
  AdminClient client(options);
  Term status = client.request("status", {});
  const auto lists = [&](std::string_view key) {
    return std::ranges::contains(list_of(status, key), atom(member));
  };
  if (!lists("members") && !(force == Force::yes && lists("voters"))) {
    client.hide_atoms(true);
    const auto departed =
        client.try_request("cluster", {tuple(atom("has_departed"), atom(member))});
    if (!departed || !departed->is_atom("true"))
      throw Refusal{ExitStatus::usage, member + " is no member of the ring of " + options.name};
    std::cout << member << " is removed from the ring already\n";
    return;
  }
  const bool is_up = lists("up");
  if (is_up && force == Force::no)
    throw Refusal{ExitStatus::usage, member + " is up: ringnode leave --forget --name " + member +
                                         " takes it out, and its children move"};
  const Term answer = value_or_refuse(
      ExitStatus::no_answer,
      force == Force::yes
          ? client.try_request("store", {tuple(atom("remove"), atom(member))})
          : client.rpc("Elixir.NanoRing", "del_node", {Term::binary(member)}, options.timeout));
  if (answer.is_tagged("error", 2) && answer[1].is_tagged("minority", 3))
    throw Refusal{ExitStatus::usage, why_not_done(answer) +
                                         ": only if the other machines are gone for good, and not "
                                         "merely out of reach, remove them with --force"};
  if (!answer.is_atom("ok")) throw Refusal{ExitStatus::usage, why_not_done(answer)};
  if (is_up) {
    std::cout << "the data that " << member << " had on its former disk is given up\n";
    return;
  }
  // The voters change only with a quorum, for which more members may have to be removed.
  for (const auto until = std::chrono::steady_clock::now() + options.timeout; lists("voters");) {
    std::this_thread::sleep_for(std::chrono::milliseconds(50));
    status = client.request("status", {});
    if (!lists("voters") || std::chrono::steady_clock::now() < until) continue;
    std::cerr << "warning: " << member << " is still a voter, because the others have no quorum. "
              << "Use remove --force for each voter that is gone for good\n";
    return;
  }
  std::cout << member << " is removed from the ring; if it still runs somewhere, it ends\n";
}

void drain(const DrainOptions& how) {
  const AdminOptions& options = how.node;
  AdminClient client(options);
  const Term rate = how.rate > 0 ? list({tuple(atom("rate"), integer(how.rate))}) : Term::nil();
  ask_to_drain(client, "drain", {rate});
  std::cout << options.name << " is drained: it owns no children\n" << std::flush;
  const auto until = Clock::now() + how.wait;
  for (auto next_line = Clock::now() + kProgress; how.wait.count() > 0;) {
    const std::int64_t left = children_on(client.request("status", {}));
    if (left == 0) break;
    if (Clock::now() >= until)
      throw Refusal{ExitStatus::not_drained,
                    std::to_string(left) + " children still run on " + options.name};
    tell_progress(options.name, left, next_line);
    std::this_thread::sleep_for(std::chrono::milliseconds(100));
  }
  if (how.wait.count() > 0) std::cout << options.name << ": no child runs there any more\n";
}

void cordon(const AdminOptions& options) {
  AdminClient client(options);
  ask_to_drain(client, "cordon", {});
  std::cout << options.name << " is cordoned: it keeps its children and gets no new ones\n";
}

void undrain(const AdminOptions& options, const std::string& command) {
  AdminClient(options).ask(command, {});
  std::cout << options.name << " owns children again\n";
}

}  // namespace supervisorring
