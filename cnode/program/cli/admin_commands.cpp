#include "program/cli/admin_commands.h"

#include <algorithm>
#include <functional>
#include <ostream>
#include <thread>

#include "api/http/site.h"
#include "program/cli/admin_client.h"
#include "program/cli/explain_view.h"
#include "program/cli/fields.h"
#include "program/cli/status_view.h"

namespace supervisorring {
namespace {

using namespace admin;

// {badrpc, {'EXIT', {noproc, _}}}: the supervisor is not defined on the node.
bool is_unknown_supervisor(const Term& answer) { return exit_reason(answer).is_atom("noproc"); }

using Text = std::function<std::string(const Term&)>;    // of an answer
using WhyNot = std::function<Refusal(const Term& why)>;  // of {error, Why}

// Calls the function of the command's name, and returns its answer. Throws Refusal.
Term answer_to(EiClient& client, const AdminOptions& options, const std::string& command,
               const std::vector<Term>& arguments, const WhyNot& why_not = as_it_says) {
  const auto answer = client.rpc("supervisorring", command, arguments, options.timeout);
  if (!answer) throw Refusal{ExitStatus::no_answer, answer.error()};
  if (!arguments.empty() && is_unknown_supervisor(*answer))
    throw Refusal{ExitStatus::usage, options.name + " runs no supervisor " +
                                         to_text(arguments[0], 200) +
                                         "; ask a node that does (--name)"};
  if (const auto why = refused(*answer, command + "/" + std::to_string(arguments.size())))
    throw Refusal{ExitStatus::no_answer, *why};
  if (answer->is_tagged("error", 2)) throw why_not((*answer)[1]);
  return *answer;
}

// Prints the answer to a command without arguments, or one line that says why there is none.
ExitStatus ask(const AdminOptions& options, const std::string& command, const Text& text,
               std::ostream& out, std::ostream& errors, const WhyNot& why_not = as_it_says) {
  return run_command(command.c_str(), errors, [&] {
    EiClient client = client_for(options);
    out << text(answer_to(client, options, command, {}, why_not));
  });
}

Text line(std::string text) {
  return [text = std::move(text)](const Term&) { return text; };
}

Text view(bool as_term, std::string (*text)(const Term&)) {
  if (as_term) return [](const Term& term) { return to_text(term) + "\n"; };
  return text;
}

}  // namespace

ExitStatus explain(const AdminOptions& options, const std::string& supervisor,
                   const std::string& id, bool as_term, std::ostream& out, std::ostream& errors) {
  return run_command("explain", errors, [&] {
    const Term name = supervisor_named(supervisor);
    EiClient client = client_for(options);
    const TypedId typed = identify(client, options, name, id);
    if (typed.presence == Presence::unowned) {
      if (as_term) out << to_text(tuple(atom("unowned"), name, typed.id)) << '\n';
      else
        out << "child " << to_text(typed.id, 200)
            << " is stored, but no member runs its supervisor " << to_text(name) << '\n';
      return;
    }
    // It also tells where an unknown child would run.
    out << view(as_term, explain_text)(answer_to(client, options, "explain", {name, typed.id}));
    const bool is_unknown =
        typed.presence != Presence::ok && typed.presence != Presence::unavailable;
    if (is_unknown) throw no_such_id(name, id);
  });
}

ExitStatus plan(const AdminOptions& options, const std::vector<std::string>& without,
                const std::vector<std::string>& with, bool as_term, std::ostream& out,
                std::ostream& errors) {
  std::vector<Term> changes;
  const auto read = [&](const char* how,
                        const std::vector<std::string>& nodes) -> std::optional<std::string> {
    for (const std::string& node : nodes) {
      const auto name = parse_node_name(node);
      if (!name) return name.error();
      changes.push_back(tuple(atom(how), atom(name->whole())));
    }
    return std::nullopt;
  };
  auto why = read("without", without);
  if (!why) why = read("with", with);
  if (!why && changes.empty()) why = "expected --without Node or --with Node, or several";
  if (why) {
    errors << "ringnode plan: " << *why << '\n';
    return ExitStatus::usage;
  }
  return run_command("plan", errors, [&] {
    const Term request = Term::list(std::move(changes));
    EiClient client = client_for(options, request);
    out << view(as_term, plan_text)(answer_to(client, options, "plan", {request}));
  });
}

ExitStatus print_status(const AdminOptions& options, StatusForm form, std::ostream& out,
                        std::ostream& errors) {
  const auto text = form == StatusForm::json ? json_text : status_text;
  return ask(options, "status", view(form == StatusForm::term, text), out, errors);
}

ExitStatus ready(const AdminOptions& options, std::ostream& out, std::ostream& errors) {
  std::string why;
  const ExitStatus answered = run_command("ready", errors, [&] {
    EiClient client = client_for(options);
    why = why_not_ready(ask_node(client, options, "status", {}));
    out << (why.empty() ? "ready" : why) << '\n';
  });
  return answered == ExitStatus::ok && !why.empty() ? ExitStatus::not_ready : answered;
}

namespace {

enum class Count : std::uint8_t { all, only_here };

// How many children run on the node; only_here: that no other member could take over.
std::int64_t children_on(const Term& status, Count count = Count::all) {
  std::int64_t children = 0;
  const Term* supervisors = field(status, "supervisors");
  if (supervisors == nullptr || !supervisors->is_list()) return 0;
  for (const Term& each : supervisors->elements()) {
    const Term* active = field(each, "active");
    const Term* only_here = field(each, "only_here");
    const bool counts = count == Count::all || (only_here && only_here->is_atom("true"));
    if (active != nullptr && counts) children += active->as_int64().value_or(0);
  }
  return children;
}

using Clock = std::chrono::steady_clock;
// Most moves are over before that.
constexpr auto kProgress = std::chrono::seconds(5);

void tell_progress(const std::string& name, std::int64_t children, Clock::time_point& next_line,
                   std::ostream& out) {
  if (children == 0 || Clock::now() < next_line) return;
  next_line = Clock::now() + kProgress;
  out << name << ": handing over, " << children << " children to go" << std::endl;
}

enum class Left { ended, runs_on, not_yet };

Left wait_for_end(EiClient& client, const std::string& name, const AdminOptions& options,
                  std::chrono::milliseconds wait, std::ostream& out) {
  const auto until = Clock::now() + wait;
  for (auto next_line = Clock::now() + kProgress;;) {
    const auto left = std::chrono::duration_cast<std::chrono::milliseconds>(until - Clock::now());
    if (left.count() <= 0) return Left::not_yet;
    if (client.wait_closed(std::min(left, std::chrono::milliseconds(1000)))) return Left::ended;
    const auto status = client.rpc("supervisorring", "status", {}, options.timeout);
    if (status && has_left(*status)) return Left::runs_on;
    if (status) tell_progress(name, children_on(*status), next_line, out);
  }
}

}  // namespace

ExitStatus leave(const AdminOptions& options, const LeaveOptions& how, std::ostream& out,
                 std::ostream& errors) {
  return run_command("leave", errors, [&] {
    EiClient client = client_for(options);
    std::vector<Term> arguments;
    if (how.forget) arguments.push_back(atom("forget"));
    if (how.limited) arguments.push_back(tuple(atom("timeout_ms"), integer(how.timeout.count())));
    const auto before = client.rpc("supervisorring", "status", {}, options.timeout);
    const std::int64_t ending = before ? children_on(*before, Count::only_here) : 0;
    // A C node answers at once, a BEAM when it has left.
    const auto answer = client.rpc("supervisorring", "leave", {Term::list(std::move(arguments))},
                                   std::max(options.timeout, how.wait));
    if (!answer) throw Refusal{ExitStatus::no_answer, answer.error()};
    if (const auto why = refused(*answer, "leave/1")) throw Refusal{ExitStatus::no_answer, *why};
    if (answer->is_tagged("error", 2) && (*answer)[1].is_tagged("not_handed_off", 2))
      throw Refusal{ExitStatus::handoff_failed,
                    options.name + " has left with " + to_text((*answer)[1][1]) +
                        " children that were not handed off; see its log"};
    if (!answer->is_atom("ok")) throw Refusal{ExitStatus::no_answer, why_not_done(*answer)};
    const Left left = wait_for_end(client, options.name, options, how.wait, out);
    if (left == Left::not_yet)
      throw Refusal{ExitStatus::no_answer, options.name + " is leaving, and has not ended after " +
                                               std::to_string(how.wait.count() / 1000) + " s"};
    out << options.name << (how.forget ? " has left and forgotten the ring" : " has left")
        << (left == Left::runs_on ? "; the BEAM itself runs on\n" : "\n");
    if (ending > 0) out << ending << " children run nowhere now: no other member could take them\n";
  });
}

ExitStatus remove(const AdminOptions& options, const std::string& member, Force force,
                  std::ostream& out, std::ostream& errors) {
  return run_command("remove", errors, [&] {
    EiClient client = client_for(options);
    auto status = client.rpc("supervisorring", "status", {}, options.timeout);
    if (!status) throw Refusal{ExitStatus::no_answer, status.error()};
    const auto lists = [&](std::string_view key) {
      const Term* const nodes = field(*status, key);
      return nodes && nodes->is_list() && std::ranges::count(nodes->elements(), atom(member)) > 0;
    };
    if (!lists("members") && !(force == Force::yes && lists("voters"))) {
      client.hide_atoms(true);
      const auto departed =
          client.rpc("supervisorring", "cluster", {tuple(atom("has_departed"), atom(member))},
                     options.timeout);
      if (!departed || !departed->is_atom("true"))
        throw Refusal{ExitStatus::usage, member + " is no member of the ring of " + options.name};
      out << member << " is removed from the ring already\n";
      return;
    }
    const bool is_up = lists("up");
    if (is_up && force == Force::no)
      throw Refusal{ExitStatus::usage, member + " is up: ringnode leave --forget --name " + member +
                                           " takes it out, and its children move"};
    const auto answer =
        force == Force::yes
            ? client.rpc("supervisorring", "store", {tuple(atom("remove"), atom(member))},
                         options.timeout)
            : client.rpc("Elixir.NanoRing", "del_node", {Term::binary(member)}, options.timeout);
    if (!answer) throw Refusal{ExitStatus::no_answer, answer.error()};
    if (answer->is_tagged("error", 2) && (*answer)[1].is_tagged("minority", 3))
      throw Refusal{ExitStatus::usage,
                    why_not_done(*answer) +
                        ": only if the other machines are gone for good, and not "
                        "merely out of reach, remove them with --force"};
    if (!answer->is_atom("ok")) throw Refusal{ExitStatus::usage, why_not_done(*answer)};
    if (is_up) {
      out << "the data that " << member << " had on its former disk is given up\n";
      return;
    }
    // The voters change only with a quorum, for which more members may have to be removed.
    for (const auto until = std::chrono::steady_clock::now() + options.timeout; lists("voters");) {
      std::this_thread::sleep_for(std::chrono::milliseconds(50));
      status = client.rpc("supervisorring", "status", {}, options.timeout);
      if (!status) throw Refusal{ExitStatus::no_answer, status.error()};
      if (!lists("voters") || std::chrono::steady_clock::now() < until) continue;
      errors << "warning: " << member << " is a voter until the others have a quorum\n";
      return;
    }
    out << member << " is removed from the ring; if it still runs somewhere, it ends\n";
  });
}

namespace {

std::string listed(const Term& nodes) {
  std::string text;
  if (nodes.is_list())
    for (const Term& node : nodes.elements()) text += (text.empty() ? "" : ", ") + shown(node);
  return text;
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

}  // namespace

ExitStatus drain(const AdminOptions& options, const DrainOptions& how, std::ostream& out,
                 std::ostream& errors) {
  return run_command("drain", errors, [&] {
    EiClient client = client_for(options);
    const Term rate = how.rate > 0 ? list({tuple(atom("rate"), integer(how.rate))}) : Term::nil();
    const auto answer = client.rpc("supervisorring", "drain", {rate}, options.timeout);
    if (!answer) throw Refusal{ExitStatus::no_answer, answer.error()};
    if (const auto why = refused(*answer, "drain/1")) throw Refusal{ExitStatus::no_answer, *why};
    if (answer->is_tagged("error", 2))
      throw Refusal{ExitStatus::not_drained, why_not_drained(options.name, (*answer)[1])};
    out << options.name << " is drained: it owns no children\n" << std::flush;
    const auto until = Clock::now() + how.wait;
    for (auto next_line = Clock::now() + kProgress; how.wait.count() > 0;) {
      const auto status = client.rpc("supervisorring", "status", {}, options.timeout);
      if (!status) throw Refusal{ExitStatus::no_answer, status.error()};
      const std::int64_t left = children_on(*status);
      if (left == 0) break;
      if (Clock::now() >= until)
        throw Refusal{ExitStatus::not_drained,
                      std::to_string(left) + " children still run on " + options.name};
      tell_progress(options.name, left, next_line, out);
      std::this_thread::sleep_for(std::chrono::milliseconds(100));
    }
    if (how.wait.count() > 0) out << options.name << ": no child runs there any more\n";
  });
}

ExitStatus cordon(const AdminOptions& options, std::ostream& out, std::ostream& errors) {
  const auto why_not = [&](const Term& why) {
    return Refusal{ExitStatus::not_drained, why_not_drained(options.name, why)};
  };
  return ask(options, "cordon",
             line(options.name + " is cordoned: it keeps its children and gets no new ones\n"), out,
             errors, why_not);
}

ExitStatus undrain(const AdminOptions& options, const std::string& command, std::ostream& out,
                   std::ostream& errors) {
  const auto why_not = [](const Term& why) {
    return Refusal{ExitStatus::no_answer, as_it_says(why).why};
  };
  return ask(options, command, line(options.name + " owns children again\n"), out, errors, why_not);
}

}  // namespace supervisorring
