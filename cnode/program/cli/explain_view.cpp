#include "program/cli/explain_view.h"

#include "api/health/phrases.h"
#include "program/cli/fields.h"

namespace supervisorring {
namespace {

Term value(const Term& map, std::string_view key) {
  const Term* const found = field(map, key);
  return found == nullptr ? atom("?") : *found;
}

std::string reason(const Term& why) {
  return why.is_atom("not_up")    ? "not up"
         : why.is_atom("members") ? "not of its members"
         : why.is_atom("no_supervisor")
             ? "has no --supervisor of this name, or no code for a child of it"
         : why.is_atom("not_started")  ? "has not started the supervisor"
         : why.is_atom("other_store")  ? "uses another store, or a release that is too old"
         : why.is_atom("kind_unknown") ? "has not said what it is"
                                       : shown(why);
}

std::string joined(const Term& list) {
  return listed(list, [](const Term& each) {
    return each.is_tuple(2) ? shown(each[0]) + " (" + reason(each[1]) + ")" : shown(each);
  });
}

// As `ringnode explain` takes them.
std::string written(const Term& ids) {
  return listed(ids, [](const Term& each) { return to_text(each, 100); });
}

std::string here_text(const Term& explained) {
  const Term here = value(explained, "here");
  if (here.is_atom("none")) return "not in the supervisor's table";
  const Term pid = value(explained, "pid");
  if (!pid.is_pid()) return shown(here);
  return shown(here) + " as " + to_text(pid) + ", a " +
         (value(explained, "by").is_atom("native") ? "native" : "BEAM") + " process";
}

}  // namespace

std::string explain_text(const Term& explained) {
  const Term point = value(explained, "point");
  const Term id = value(explained, "id");
  std::string out = "child " + to_text(id, 100) + " of " + text_of(explained, "supervisor") +
                    ", as " + text_of(explained, "node") + " knows it\n";
  const auto line = [&](std::string_view name, const std::string& what) {
    out += "  " + std::string(name) + std::string(10 - name.size(), ' ') + what + "\n";
  };
  line("key", text_of(explained, "key") + ", at " + text_of(explained, "digest") +
                  " (format of OTP " + text_of(explained, "otp") + ")");
  line("point", "number " + text_of(point, "number") + " of " + text_of(point, "member") + ", at " +
                    text_of(point, "digest") + ": the first from the key on");
  line("owner", text_of(explained, "owner") +
                    (is_true(explained, "kept") ? ", which is cordoned and keeps it" : ""));
  if (const Term set = value(explained, "members");
      set.is_list() || set.is_atom("native") || set.is_atom("beam"))
    line("members", set.is_list() ? joined(set) : shown(set));
  if (const std::string note = text_of(explained, "members_note"); !note.empty() && note != "?")
    line("", note);
  if (const std::string who = joined(value(explained, "excluded")); !who.empty())
    line("excluded", who);
  if (const std::string who = joined(value(explained, "without_supervisor")); !who.empty())
    line("not there", "the supervisor does not run on " + who);
  line("known", is_true(explained, "named") ? "yes"
                : is_true(explained, "on_demand")
                    ? "it is a server on demand; ringnode show prints its saved state"
                : id.is_atom() ? "no, there is no such child; a string is written '<<\"lobby\">>'"
                : id.is_list() && id.as_text()
                    ? "no, there is no such child, neither by this charlist nor by that string"
                    : "no, there is no such child");
  line("here", here_text(explained));
  const Term doing = value(explained, "doing");
  const bool is_server = is_true(explained, "on_demand");
  if (const Term load = value(explained, "load"); load.is_map())
    line("load", text_of(load, "state") + ": " + phrase::load(load));
  else if (is_server) line("load", "unknown, since its holder has not reported it");
  if (const Term failure = value(value(explained, "load"), "failure"); failure.is_binary())
    line("failure", shown(failure));
  const char* const nothing = is_server ? "no start or handoff" : "nothing pending";
  std::string what =
      doing.is_binary() && doing.as_text().value_or("").empty() ? nothing : shown(doing);
  if (const Term next = value(explained, "next_try_ms"); next.as_int64())
    what += "; next try in " + to_text(next) + " ms";
  line("pending", what);
  return out;
}

std::string plan_text(const Term& plan) {
  std::string out = "up now:  " + joined(value(plan, "up")) +
                    "\nup then: " + joined(value(plan, "up_then")) + "\n";
  const auto supervisors = list_of(plan, "supervisors");
  if (supervisors.empty()) return out + "no supervisor runs here\n";
  for (const Term& each : supervisors) {
    out += text_of(each, "supervisor") + ": " + text_of(each, "moves") + " of " +
           text_of(each, "children") + " children would move";
    out += value(each, "complete").is_atom("false")
               ? ", of the first that were looked at; there are more\n"
               : "\n";
    if (const std::string who = joined(value(each, "excluded")); !who.empty())
      out += "  excluded: " + who + "\n";
    for (const Term& moves : list_of(each, "moves_between")) {
      const Term ids = value(moves, "ids");
      const bool more =
          ids.is_list() && static_cast<std::int64_t>(ids.size()) < number_of(moves, "count");
      out += "  " + text_of(moves, "from") + " -> " + text_of(moves, "to") + ": " +
             text_of(moves, "count") + " (" + written(ids) + (more ? ", ...)" : ")") + "\n";
    }
  }
  return out;
}

}  // namespace supervisorring
