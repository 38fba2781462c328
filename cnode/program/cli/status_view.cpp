#include "program/cli/status_view.h"

#include <algorithm>
#include <array>
#include <cmath>
#include <cstdio>
#include <span>

#include "program/cli/fields.h"

namespace supervisorring {
namespace {

constexpr std::size_t kBar = 24;  // characters for a whole ring

bool is_true(const Term& map, std::string_view key) {
  const Term* value = field(map, key);
  return value != nullptr && value->is_atom("true");
}

std::span<const Term> list_of(const Term& map, std::string_view key) {
  const Term* value = field(map, key);
  return value != nullptr && value->is_list() ? value->elements() : std::span<const Term>{};
}

bool holds(std::span<const Term> list, const Term& element) {
  return std::find(list.begin(), list.end(), element) != list.end();
}

std::int64_t number_of(const Term& map, std::string_view key) {
  const Term* value = field(map, key);
  return value == nullptr ? 0 : value->as_int64().value_or(0);
}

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

// A node of an earlier release reports none of this.
std::string guarantees(const Term& status) {
  const std::string kind = text_of(status, "guarantees", "");
  std::string text;
  if (kind == "older") text = "holders are NOT RECORDED while older or legacy members are up\n";
  if (kind == "pending") text = "NO VIEW yet: no child starts or moves\n";
  if (kind == "fenced") {
    text = "holders are recorded, in view " + text_of(status, "view");
    const char* separator = ", with the voters ";
    for (const Term& voter : list_of(status, "voters"))
      text += std::exchange(separator, ", ") + shown(voter);
    text += '\n';
  }
  if (number_of(status, "states_dropped") > 0)
    text += "STATES DROPPED: " + text_of(status, "states_dropped") + ", see the log\n";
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
  if (const std::string why = text_of(status, "unavailable", ""); !why.empty())
    text += "NO CALL IS SERVED: " + why + "\n";
  text += guarantees(status);
  if (is_true(status, "displaced"))
    text += "DISPLACED STATES of another cluster are kept: see ringnode displaced\n";
  const Term* drain = field(status, "drain");
  if (drain != nullptr && is_true(*drain, "self")) {
    const std::string rate = text_of(*drain, "rate", "none");
    text += "DRAINED: it owns no children until undrain" +
            (rate == "none" ? "" : ", " + rate + " moves a second") + "\n";
  }
  if (const Term* cordon = field(status, "cordon"); cordon != nullptr && is_true(*cordon, "self"))
    text += "CORDONED: it keeps its children (" + text_of(*cordon, "children") +
            ") and gets no new ones until uncordon\n";
  if (drain != nullptr && !text_of(*drain, "note", "").empty())
    text += text_of(*drain, "note", "") + "\n";
  if (const Term* copy = field(status, "catching_up"); copy != nullptr && copy->is_map())
    text += "CATCHING UP: " + text_of(*copy, "note") + "\n";
  if (const Term* saved = field(status, "saved"); saved && !text_of(*saved, "damage", "").empty())
    text += "DAMAGED: " + text_of(*saved, "damage") + "\n";
  if (const Term* database = field(status, "database"); database && database->is_map()) {
    for (const Term& node : list_of(*database, "strangers"))
      text += "SHARED SCHEMA: " + shown(node) + " uses the same states, and is in another ring\n";
    if (number_of(*database, "rewinds") > 0)
      text += "REWOUND: PostgreSQL has gone back in time since this node started\n";
  }
  if (const Term* disk = field(status, "disk"); disk && is_true(*disk, "slow"))
    text += "SLOW DISK: " + text_of(*disk, "note") + "\n";
  for (const Term& file : list_of(status, "unwritten"))
    text += "NOT WRITTEN for " + duration(number_of(file, "seconds")) +
            ", tried again and again: " + text_of(file, "why") + "\n";
  for (const Term& member : list_of(status, "other_format"))
    text += "MIXED: " + shown(member) +
            " places children as another OTP does, so they run twice or nowhere\n";
  if (cannot_run.empty()) return text;
  return text +
         (is_true(status, "forced") ? "DEGRADED: " : "STANDING ASIDE, no child runs here: ") +
         cannot_run + "\n";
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
    const bool is_up = holds(up, member);
    text += "  " + pad(shown(member), width) +
            (is_up                                    ? "  up    "
             : holds(list_of(status, "left"), member) ? "  left"
                                                      : "  down");
    const Term* share = shares != nullptr && shares->is_map() ? shares->find(member) : nullptr;
    if (is_up && share != nullptr && share->is_real()) text += share_text(share->to_double());
    if (holds(list_of(status, "drained"), member)) text += "  drained";
    if (holds(list_of(status, "cordoned"), member)) text += "  cordoned";
    if (self != nullptr && member == *self) text += "  this node";
    else if (is_up && !holds(connected, member)) text += "  not connected";
    text += '\n';
  }
  return text;
}

// A count and what it counts, where it is not 0.
std::string counted(const Term& map, std::string_view key, std::string_view what) {
  const auto number = number_of(map, key);
  return number > 0 ? ", " + std::to_string(number) + " " + std::string(what) : "";
}

std::string failure(const Term& child) {
  const std::string state = text_of(child, "state");
  const std::string id = field(child, "id") ? to_text(child.at("id"), 200) : "?";
  if (state == "quarantined") return "  " + id + ": QUARANTINED: " + text_of(child, "text") + "\n";
  return "  " + id + (state == "backoff" ? ": CRASH LOOP: " : ": start failed: ") +
         text_of(child, "text") + "; next attempt in " + text_of(child, "next_attempt_ms") +
         " ms\n";
}

std::string supervisor(const Term& one) {
  std::string text = "\nsupervisor " + text_of(one, "name") + ": " + text_of(one, "state") + ", " +
                     std::to_string(number_of(one, "active")) + " children run here of " +
                     std::to_string(number_of(one, "known")) + " in the cluster";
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
  }
  std::vector<Term> failing;
  for (const Term& child : list_of(one, "failures")) {
    text += failure(child);
    if (const Term* const id = field(child, "id")) failing.push_back(*id);
  }
  for (const Term& pending : list_of(one, "pending"))
    if (pending.is_tuple(2) && !holds(failing, pending[0]))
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

std::string stuck(const Term& status) {
  std::string text;
  for (const Term& child : list_of(status, "stuck")) {
    text += "\nSTUCK " + text_of(child, "pid") + " " + text_of(child, "module") +
            (field(child, "name") != nullptr ? " " + text_of(child, "name") : "");
    if (const Term* const sup = field(child, "supervisor"); sup != nullptr && sup->is_atom())
      text += ", child " + text_of(child, "id") + " of " + shown(*sup);
    const std::string time = duration(number_of(child, "seconds"));
    const std::string callback = text_of(child, "callback", "");
    text += callback.empty() ? ": its code has not returned for " + time + " since it ended with " +
                                   text_of(child, "reason") + "\n"
                             : ": " + callback + " has not returned for " + time + "\n";
  }
  return text;
}

}  // namespace

std::string status_text(const Term& status) {
  if (!status.is_map()) return to_text(status) + "\n";
  std::string text = head(status) + members(status);
  for (const Term& one : list_of(status, "supervisors")) text += supervisor(one);
  for (const Term& ring : list_of(status, "serverrings"))
    if (ring.is_tuple(2)) text += serverring(ring[0], ring[1]);
  return text + stuck(status);
}

}  // namespace supervisorring
