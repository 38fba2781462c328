#include "program/cli/status_view.h"

#include <algorithm>
#include <array>
#include <cctype>
#include <cmath>
#include <cstdio>

#include "api/health/health.h"
#include "api/health/phrases.h"
#include "otp/term/failure_summary.h"
#include "program/cli/fields.h"

namespace supervisorring {
namespace {

constexpr std::size_t kBar = 24;  // characters for a whole ring

std::string pad(std::string text, std::size_t width) {
  if (text.size() < width) text.append(width - text.size(), ' ');
  return text;
}

std::string duration(std::int64_t seconds) {
  if (seconds < 60) return std::to_string(seconds) + " s";
  if (seconds < 3600)
    return std::to_string(seconds / 60) + " min " + std::to_string(seconds % 60) + " s";
  if (seconds < 86400)
    return std::to_string(seconds / 3600) + " h " + std::to_string(seconds % 3600 / 60) + " min";
  return std::to_string(seconds / 86400) + " d " + std::to_string(seconds % 86400 / 3600) + " h";
}

std::string share_text(double share) {
  share = std::clamp(share, 0.0, 1.0);
  const auto filled = static_cast<std::size_t>(std::lround(share * kBar));
  std::array<char, 16> percent{};
  std::snprintf(percent.data(), percent.size(), "%5.1f %%", share * 100);
  return "[" + std::string(filled, '#') + std::string(kBar - filled, '.') + "] " + percent.data();
}

std::string guarantees(const Term& status) {
  const std::string kind = text_of(status, "guarantees", "");
  std::string text;
  if (kind == "older") text = "holders are NOT RECORDED while legacy nodes are up\n";
  if (kind == "pending") text = "NO VIEW yet: no child starts or moves\n";
  if (kind == "fenced") {
    text = "holders are recorded, in view " + text_of(status, "view");
    const char* separator = ", with the voters ";
    for (const Term& voter : list_of(status, "voters"))
      text += std::exchange(separator, ", ") + shown(voter);
    text += '\n';
  }
  text += "the policy for partitions is " + text_of(status, "partitions");
  if (const std::string name = text_of(status, "tie_breaker", ""); name.contains('@'))
    text += ", and the tie-breaker is " + name;
  text += '\n';
  if (number_of(status, "states_dropped") > 0)
    text += "STATES DROPPED: " + text_of(status, "states_dropped") + ", see the log\n";
  return text;
}

// "slow_disk" becomes "SLOW DISK".
std::string in_capitals(std::string name) {
  for (char& c : name) c = c == '_' ? ' ' : static_cast<char>(std::toupper(c));
  return name;
}

std::string drain_text(const Term& drain) {
  const std::string rate = text_of(drain, "rate", "none");
  return "it owns no children until undrain" +
         (rate == "none" ? "" : ", " + rate + " moves a second");
}

std::string health_text(const Term& status) {
  const Health health = assess_health(status);
  if (health.problems.empty()) return "health: ok on this node\n";
  std::string text = "health: " + in_capitals(name_of(health.verdict())) + "\n";
  for (const HealthProblem& problem : health.problems) {
    const std::string cause = problem.cause;
    text += "  " + in_capitals(cause) + ": " +
            (cause == "drained" ? drain_text(status.at("drain")) : shown(binary(problem.detail))) +
            "\n";
    if (!problem.command.empty()) text += "    $ " + shown(binary(problem.command)) + "\n";
  }
  return text;
}

std::string head(const Term& status) {
  std::string text = text_of(status, "node") + ": ringnode " + text_of(status, "version") +
                     ", running for " + duration(number_of(status, "uptime"));
  if (field(status, "epmd") == nullptr) {
    text += ", beside a BEAM";
  } else {
    text += is_true(status, "epmd")             ? ", registered with epmd"
            : text_of(status, "epmd") == "none" ? ", without epmd"
                                                : ", NOT registered with epmd";
    text += is_true(status, "published") ? ", visible" : ", hidden";
  }
  text += "\nplacement as on OTP " + text_of(status, "otp") +
          (number_of(status, "otp") == 25 ? " and below" : " and above");
  if (is_true(status, "leaving")) text += ", LEAVING";
  const bool unsettled = field(status, "settled") != nullptr && !is_true(status, "settled");
  const std::string cannot_run = text_of(status, "cannot_run", "");
  if (is_true(status, "forced")) text += ", forced";
  const bool minority = is_true(status, "minority");
  if (minority) text += ", IN A MINORITY: nothing runs here";
  else if (unsettled && cannot_run.empty()) text += ", NOT SETTLED: no child is started yet";
  text += "\n";
  text += health_text(status);
  text += guarantees(status);
  const Term* drain = field(status, "drain");
  if (const Term* cordon = field(status, "cordon"); cordon != nullptr && is_true(*cordon, "self"))
    text += "CORDONED: it keeps its children (" + text_of(*cordon, "children") +
            ") and gets no new ones until uncordon\n";
  for (const Term& member : list_of(status, "drained"))
    if (shown(member) != text_of(status, "node"))
      text += "MEMBER DRAINED: " + shown(member) + " gets no children until undrain\n";
  if (drain != nullptr && !text_of(*drain, "note", "").empty())
    text += text_of(*drain, "note", "") + "\n";
  if (const Term* database = field(status, "database");
      database && number_of(*database, "rewinds") > 0)
    text += "REWOUND: PostgreSQL has gone back in time since this node started\n";
  if (field(status, "lost_writes") != nullptr)
    text += "REWOUND: the store has gone back in time since this node last ran\n";
  return text;
}

std::string members(const Term& status) {
  const auto all = list_of(status, "members");
  const auto up = list_of(status, "up");
  const auto connected = list_of(status, "connected");
  const Term* self = field(status, "node");
  const Term* shares = field(status, "shares");
  std::size_t width = 0;
  for (const Term& member : all) width = std::max(width, shown(member).size());
  std::string text =
      "\nmembers: " + std::to_string(up.size()) + " of " + std::to_string(all.size()) + " up\n";
  for (const Term& member : all) {
    const bool is_up = std::ranges::contains(up, member);
    text += "  " + pad(shown(member), width) +
            (is_up                                                    ? "  up    "
             : std::ranges::contains(list_of(status, "left"), member) ? "  left"
                                                                      : "  down");
    const Term* share = shares != nullptr && shares->is_map() ? shares->find(member) : nullptr;
    if (is_up && share != nullptr && share->is_real()) text += share_text(share->to_double());
    if (std::ranges::contains(list_of(status, "drained"), member)) text += "  drained";
    if (std::ranges::contains(list_of(status, "cordoned"), member)) text += "  cordoned";
    if (self != nullptr && member == *self) text += "  this node";
    else if (is_up && !std::ranges::contains(connected, member)) text += "  not connected";
    text += '\n';
  }
  return text;
}

// A count and what it counts, where it is not 0.
std::string counted(const Term& map, std::string_view key, std::string_view what) {
  const auto number = number_of(map, key);
  return number > 0 ? ", " + std::to_string(number) + " " + std::string(what) : "";
}

// The texts of a status are also for the HTTP port, and so have only the summary of a reason.
std::string reason_line(const std::string& whole) {
  return "    reason: " + shown(binary(whole)) + "\n";
}

std::string reason_line_of(const Term& failed) {
  const Term* const reason = field(failed, "reason");
  return reason == nullptr || reason->is_atom() ? "" : reason_line(whole_reason(*reason));
}

std::string failing_servers(const Term& servers) {
  std::string text;
  for (const Term& finding : list_of(servers, "failures"))
    if (const std::string whole = text_of(finding, "whole_reason", ""); !whole.empty())
      text += "  " + text_of(finding, "text") + "\n" + reason_line(whole);
  return text;
}

std::string ended_children(const Term& status) {
  std::string text;
  for (const Term& child : list_of(status, "stuck"))
    if (const std::string line = reason_line_of(child);
        !line.empty() && text_of(child, "callback", "").empty())
      text += text_of(child, "pid") + " has ended, but its code has not returned\n" + line;
  return text;
}

std::string failure(const Term& child) {
  const std::string state = text_of(child, "state");
  const std::string id = field(child, "id") ? to_text(child.at("id"), 200) : "?";
  if (state == "quarantined") return "  " + id + ": QUARANTINED: " + text_of(child, "text") + "\n";
  return "  " + id + (state == "backoff" ? ": CRASH LOOP: " : ": start failed: ") +
         text_of(child, "text") + "; next attempt in " + text_of(child, "next_attempt_ms") +
         " ms\n" + reason_line_of(child);
}

std::string supervisor(const Term& one, bool is_served) {
  std::string text = "\nsupervisor " + text_of(one, "name") + ": " + text_of(one, "state") + ", " +
                     std::to_string(number_of(one, "active")) + " children run here";
  // A member does not know which servers on demand are active on the others.
  if (is_served && text_of(one, "state") == "running" &&
      text_of(one, "servers", "false") == "false")
    text += " of " + std::to_string(number_of(one, "known")) + " in the cluster";
  text += counted(one, "waiting_to_start", "wait to start") +
          counted(one, "starting", "are starting") + counted(one, "asked_for", "are asked for") +
          counted(one, "waiting_to_move", "wait to move") +
          counted(one, "moving", "are moving away") + counted(one, "arriving", "are arriving") +
          counted(one, "restarting", "cannot start") +
          counted(one, "quarantined", "are quarantined") + "\n";
  if (const std::string set = text_of(one, "members", "all"); set != "all")
    text += "  members => " + set + "\n";
  if (const std::string note = text_of(one, "members_note", ""); !note.empty())
    text += "  " + note + "\n";
  if (const std::string progress = text_of(one, "progress", ""); !progress.empty())
    text += "  " + progress + "\n";
  if (const std::string why = text_of(one, "why", ""); !why.empty()) text += "  " + why + "\n";
  if (const Term* const servers = field(one, "servers")) {
    const std::string counts = counted(*servers, "pending_messages", "pending") +
                               counted(*servers, "overdue_messages", "OVERDUE") +
                               counted(*servers, "dead_letters", "DEAD");
    if (!counts.empty()) text += "  timers and messages in the cluster:" + counts.substr(1) + "\n";
    for (const Term& load : list_of(*servers, "slowest"))
      text += "  " + text_of(load, "id") + ": " + text_of(load, "state") + ": " +
              phrase::load(load) + "\n";
    text += failing_servers(*servers);
  }
  std::vector<Term> failing;
  for (const Term& child : list_of(one, "failures")) {
    text += failure(child);
    if (const Term* const id = field(child, "id")) failing.push_back(*id);
  }
  for (const Term& pending : list_of(one, "pending"))
    if (pending.is_tuple(2) && !std::ranges::contains(failing, pending[0]))
      text += "  " + shown(pending[0]) + ": " + shown(pending[1]) + "\n";
  return text;
}

std::string serverring_member(const Term& node, const Term& one) {
  const std::int64_t behind = number_of(one, "behind");
  const std::string heard = text_of(one, "heard");
  return "  " + shown(node) + (is_true(one, "up") ? "  up" : "  down") +
         (is_true(one, "forced_down") ? ", forced down" : "") +
         (behind == 0 ? ", has all changes" : ", may lack " + std::to_string(behind) + " changes") +
         (heard == "never" ? ", never heard" : ", heard " + heard + " s ago") + "\n";
}

std::string serverring(const Term& name, const Term& one) {
  const Term* members = field(one, "members");
  if (members == nullptr || !members->is_map())
    return "\nGenServerring " + shown(name) + ": busy\n";
  std::string text = "\nGenServerring " + shown(name) + ": " +
                     std::to_string(list_of(one, "up").size()) + " of " +
                     std::to_string(members->size() + 1) + " members up, " +
                     std::to_string(number_of(one, "payload_bytes")) + " bytes, " +
                     std::to_string(number_of(one, "clock_entries")) + " names in the clock\n";
  for (const auto& [node, member] : members->pairs()) text += serverring_member(node, member);
  return text;
}

}  // namespace

std::string status_text(const Term& status) {
  if (!status.is_map()) return to_text(status) + "\n";
  std::string text = head(status) + ended_children(status) + members(status);
  const bool is_served = text_of(status, "unavailable", "").empty();
  for (const Term& one : list_of(status, "supervisors")) text += supervisor(one, is_served);
  for (const Term& ring : list_of(status, "serverrings"))
    if (ring.is_tuple(2)) text += serverring(ring[0], ring[1]);
  return text;
}

}  // namespace supervisorring
