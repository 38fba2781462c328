#include "api/http/page.h"

#include <openssl/evp.h>

#include <algorithm>
#include <array>
#include <vector>

#include <optional>
#include "api/http/json.h"

namespace supervisorring {
namespace {

using nlohmann::json;

constexpr std::size_t kMaxNames = 5;   // in one sentence
constexpr std::size_t kMaxId = 2'000;  // bytes of an id that can be asked for

// 'sha256-…' of what stands between the tags, as the policy has it.
std::string hash_of(std::string_view tag) {
  const std::string begin = "<" + std::string(tag) + ">", end = "</" + std::string(tag) + ">";
  const std::size_t from = page_text().find(begin) + begin.size();
  const std::string_view inside = page_text().substr(from, page_text().find(end, from) - from);
  std::array<unsigned char, 32> digest{};
  EVP_Digest(inside.data(), inside.size(), digest.data(), nullptr, EVP_sha256(), nullptr);
  std::array<unsigned char, 45> text{};
  EVP_EncodeBlock(text.data(), digest.data(), digest.size());
  return "'sha256-" + std::string(text.begin(), text.end() - 1) + "'";
}

// "1,234 children"
std::string count(std::size_t n, const std::string& one, const std::string& more) {
  std::string digits = std::to_string(n);
  for (std::size_t at = digits.size(); at > 3;) digits.insert(at -= 3, ",");
  return digits + " " + (n == 1 ? one : more);
}

// "a, b and 3 more"
std::string names_of(const std::vector<std::string>& names) {
  std::string text;
  for (std::size_t i = 0; i < names.size() && i < kMaxNames; ++i)
    text += (i == 0 ? "" : i + 1 == names.size() ? " and " : ", ") + names[i];
  if (names.size() > kMaxNames)
    text += " and " + std::to_string(names.size() - kMaxNames) + " more";
  return text;
}

json members_of(const json& overview) {
  const json &status = overview["status"], &up = status["up"], &drained = status["drained"],
             &left = status["left"];
  const std::string self = status["node"];
  const auto has = [](const json& names, const json& name) {
    return std::find(names.begin(), names.end(), name) != names.end();
  };
  json members = json::array();
  for (const json& node : status["members"]) {
    const std::string name = node;
    const char* state = name == self && status["leaving"] == true ? "leaving"
                        : has(left, node)                         ? "left"
                        : !has(up, node)                          ? "down"
                        : has(drained, node)                      ? "drained"
                                                                  : "up";
    members.push_back({{"name", name},
                       {"kind", overview["kinds"].value(name, "unknown")},
                       {"state", state},
                       {"share", status["shares"].value(name, 0.0)},
                       {"children", overview["owned"].value(name, 0)}});
  }
  return members;
}

json moves_of(const json& overview) {
  const json& status = overview["status"];
  std::size_t left = 0;
  for (const json& sup : status["supervisors"])
    left += sup.value("waiting_to_move", 0) + sup.value("moving", 0);
  if (left == 0) return nullptr;
  json between = json::array();
  for (const auto& [node, count] : overview["moving"].items())
    between.push_back({{"from", status["node"]}, {"to", node}, {"count", count}});
  return {{"left", left}, {"rate", status["drain"]["rate"]}, {"between", between}};
}

json verdict(const char* level, const std::string& text, const std::string& more) {
  return {{"level", level}, {"text", text}, {"more", more}};
}

// Names the first child that cannot start, and counts the others.
std::optional<json> failure_verdict(const json& status) {
  std::size_t failing = 0;
  for (const json& sup : status["supervisors"])
    failing += sup.value("restarting", 0U) + sup.value("quarantined", 0U);
  for (const json& sup : status["supervisors"]) {
    if (sup.value("failures", json::array()).empty()) continue;
    const json& child = sup["failures"][0];
    const bool waits = child["next_attempt_ms"].is_number();
    return verdict(
        "wrong", count(failing, "child cannot", "children cannot") + " start.",
        "Child " +
            child["id"].dump(-1, ' ', false, json::error_handler_t::replace).substr(0, kMaxId) +
            " of " + sup["name"].get<std::string>() +
            (waits ? " has failed: " : " is quarantined: ") + child["text"].get<std::string>() +
            (waits ? ". The next attempt is in " +
                         std::to_string((child["next_attempt_ms"].get<int>() + 999) / 1000) + " s."
                   : ". Restart or delete it."));
  }
  return std::nullopt;
}

// The first that is true, the worst first.
json verdict_of(const json& overview, const json& members, const json& moves) {
  const json& status = overview["status"];
  const std::string self = status["node"];
  std::vector<std::string> down, drained, left;
  std::size_t children = 0;
  for (const json& member : members) {
    if (member["state"] == "down") down.push_back(member["name"]);
    if (member["state"] == "drained") drained.push_back(member["name"]);
    if (member["state"] == "left") left.push_back(member["name"]);
    children += member["children"].get<std::size_t>();
  }
  if (status["minority"] == true)
    return verdict("wrong", self + " is in a minority.",
                   "It reaches " + std::to_string(status["up"].size()) + " of " +
                       count(members.size(), "member", "members") +
                       ", and runs no children until it reaches more.");
  if (const std::string why = status["cannot_run"]; !why.empty())
    return verdict("wrong", self + " cannot run every supervisor.", why);
  for (const json& sup : status["supervisors"])
    if (const std::string state = sup["state"]; state == "down" || sup["why"] != "")
      return verdict("wrong", "A supervisor does not run on " + self + ".", sup["why"]);
  if (const auto failure = failure_verdict(status)) return *failure;
  if (const std::string damage = status.value("/saved/damage"_json_pointer, ""); !damage.empty())
    return verdict("wrong", self + " has damaged checkpoints.", damage);
  if (const json copy = status.value("catching_up", json()); copy.is_object())
    return verdict("busy", self + " is catching up.",
                   "It is not ready: " + copy.value("note", "") + ".");
  if (!down.empty())
    return verdict("wrong",
                   down.size() == 1 ? down[0] + " is down."
                                    : std::to_string(down.size()) + " members are down.",
                   (down.size() == 1 ? "It does not answer." : names_of(down) + " do not answer.") +
                       " The other members own all children.");
  if (const std::size_t failing = overview["failing"]; failing > 0)
    return verdict("wrong", count(failing, "child does", "children do") + " not start or move.",
                   self + " tries again. Its log says why.");
  if (!status["unwritten"].empty())
    return verdict("wrong", self + " cannot write its files.", status["unwritten"][0]["why"]);
  if (status.contains("disk") && status["disk"]["slow"] == true)
    return verdict("wrong", self + " has a slow disk.", status["disk"]["note"]);
  if (!status["stuck"].empty())
    return verdict("wrong", "Code of a child does not return.",
                   "For " + status["stuck"][0]["seconds"].dump() + " s, on " + self + ".");
  if (status["leaving"] == true)
    return verdict("busy", self + " leaves the ring.", "It hands its children over first.");
  if (status["settled"] != true)
    return verdict("busy", self + " does not know the ring yet.",
                   "It waits for another member to answer, and starts no child before.");
  if (!moves.is_null())
    return verdict(
        "busy", "All is well. Children are moving.",
        count(moves["left"], "child moves", "children move") + " away from " + self + ".");
  return verdict("well", "All is well.",
                 count(children, "child", "children") + " on " +
                     count(members.size() - drained.size() - left.size(), "member", "members") +
                     (drained.empty() ? "." : ". Drained: " + names_of(drained) + ".") +
                     (left.empty() ? "" : " Left: " + names_of(left) + "."));
}

}  // namespace

const std::string& page_policy() {
  static const std::string policy = "default-src 'none'; connect-src 'self'; script-src " +
                                    hash_of("script") + "; style-src " + hash_of("style") +
                                    "; base-uri 'none'; form-action 'none'; frame-ancestors 'none'";
  return policy;
}

std::string state_text(const Term& term) {
  const json overview = to_json(term);
  const json& status = overview["status"];
  const json members = members_of(overview), moves = moves_of(overview);
  json supervisors = json::array(), events = json::array();
  for (const json& sup : status["supervisors"]) {
    supervisors.push_back({{"name", sup["name"]},
                           {"members", sup["members"]},
                           {"children", sup["known"]},
                           {"state", sup["state"]}});
    if (const json servers = sup.value("servers", json()); servers.is_object())
      for (const char* key :
           {"busiest", "largest", "pending_messages", "overdue_messages", "dead_letters"})
        supervisors.back()[key] = servers.value(key, json());
  }
  for (const json& line : overview["log"])
    events.push_back({{"at", line[0]}, {"level", line[1]}, {"text", line[2]}});
  return text_of(json{{"seen_by", status["node"]},
                      {"verdict", verdict_of(overview, members, moves)},
                      {"partitions", status["partitions"]},
                      {"members", members},
                      {"supervisors", supervisors},
                      {"moves", moves},
                      {"events", events}},
                 -1);
}

std::string children_text(const Term& found) {
  json children = json::array();
  for (const Term& child : found.find(atom("children"))->elements())
    children.push_back({{"supervisor", text_of(child[0])},
                        {"id", to_text(child[1], kMaxId)},
                        {"name", text_of(child[1]).substr(0, kMaxId)},
                        {"owner", to_json(child[2])}});
  return text_of(json{{"total", to_json(*found.find(atom("total")))}, {"children", children}}, -1);
}

}  // namespace supervisorring
