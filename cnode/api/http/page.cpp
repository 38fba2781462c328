#include "api/http/page.h"

#include <openssl/evp.h>

#include <algorithm>
#include <array>
#include <map>
#include <set>
#include <vector>

#include "api/health/health.h"
#include "api/health/phrases.h"
#include "api/http/json.h"

namespace supervisorring {
namespace {

using nlohmann::json;

constexpr std::size_t kMaxSlowServers = 20;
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

// Returns the statuses of this node and of the members that have answered, by name.
json statuses_of(const json& overview) {
  json statuses = overview.value("others", json::object());
  statuses[overview["status"]["node"].get<std::string>()] = overview["status"];
  return statuses;
}

bool has_servers(const json& sup) { return sup.contains("servers") && sup["servers"].is_object(); }

// Every member knows all listed children, but only its own servers on demand.
struct ChildCounts {
  std::map<std::string, std::int64_t> by_member, by_supervisor;
  std::set<std::string> listed;  // supervisors whose children this node knows
  std::set<std::string> silent;  // members whose count is unknown
};

ChildCounts child_counts(const json& overview, const json& statuses) {
  const json& status = overview["status"];
  ChildCounts counts;
  for (const auto& [node, count] : overview["owned"].items())
    counts.by_member[node] = count.get<std::int64_t>();
  for (const json& sup : status["supervisors"]) {
    if (has_servers(sup) || sup["state"] != "running") continue;
    counts.listed.insert(sup.value("name", ""));
    counts.by_supervisor[sup.value("name", "")] = sup.value("known", 0);
  }
  for (const auto& [node, each] : statuses.items())
    for (const json& sup : each.value("supervisors", json::array())) {
      if (counts.listed.contains(sup.value("name", ""))) continue;
      counts.by_member[node] += sup.value("active", 0);
      counts.by_supervisor[sup.value("name", "")] += sup.value("active", 0);
    }
  if (!counts.listed.empty() && counts.by_supervisor.size() == counts.listed.size()) return counts;
  for (const json& node : status[status["minority"] == true ? "members" : "up"])
    if (const std::string name = node; !statuses.contains(name)) counts.silent.insert(name);
  return counts;
}

json count_in(const std::map<std::string, std::int64_t>& counts, const std::string& name) {
  return counts.contains(name) ? counts.at(name) : 0;
}

json members_of(const json& overview, const ChildCounts& counts) {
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
    members.push_back(
        {{"name", name},
         {"kind", overview["kinds"].value(name, "unknown")},
         {"state", state},
         {"share", status["shares"].value(name, 0.0)},
         {"children", counts.silent.contains(name) ? json() : count_in(counts.by_member, name)}});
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

json supervisors_of(const json& status, const ChildCounts& counts) {
  json supervisors = json::array();
  for (const json& sup : status["supervisors"]) {
    const std::string name = sup["name"];
    const bool is_known = counts.silent.empty() || counts.listed.contains(name);
    supervisors.push_back({{"name", name},
                           {"members", sup["members"]},
                           {"children", is_known ? count_in(counts.by_supervisor, name) : json()},
                           {"state", sup["state"]}});
    if (has_servers(sup))
      for (const char* key :
           {"busiest", "largest", "pending_messages", "overdue_messages", "dead_letters"})
        supervisors.back()[key] = sup["servers"].value(key, json());
  }
  return supervisors;
}

json slow_servers_of(const json& statuses) {
  std::multimap<std::pair<bool, std::int64_t>, json, std::greater<>> ranked;
  for (const auto& [node, status] : statuses.items())
    for (const json& sup : status.value("supervisors", json::array())) {
      if (!has_servers(sup)) continue;
      for (json load : sup["servers"].value("slowest", json::array())) {
        load["node"] = node;
        load["supervisor"] = sup["name"];
        const auto ms = std::max(load["running_ms"], load["slowest_ms"]).get<std::int64_t>();
        ranked.emplace(std::pair(load["state"] != "slow", ms), load);
      }
    }
  json slow = json::array();
  for (const auto& [rank, load] : ranked)
    if (slow.size() < kMaxSlowServers) slow.push_back(load);
  return slow;
}

// Causes come before their symptoms, and then this node's problems before those of the others. One
// that all members see is listed once.
json problems_of(const json& overview, const Health& health) {
  json problems = to_json(health.term().at("problems"));
  for (json& problem : problems) problem["node"] = overview["status"]["node"];
  const json others = overview.value("others", json::object());
  for (const auto& [node, status] : others.items())
    for (json problem : status.value("/health/problems"_json_pointer, json::array())) {
      const std::string cause = problem["cause"];
      const bool is_of_the_ring = cause == "dead_letters" || cause == "overdue" ||
                                  cause == "member_down" || cause == "unowned_data" ||
                                  cause == "displaced_states" || cause == "shared_schema" ||
                                  cause == "broken_link" || cause == "paused";
      const auto repeats = [&](const json& seen) {
        return is_of_the_ring && seen["cause"] == cause && seen["node"] != node;
      };
      if (problem["routine"] == true || std::any_of(problems.begin(), problems.end(), repeats))
        continue;
      problem["node"] = node;
      problems.push_back(problem);
    }
  std::ranges::stable_sort(problems.get_ref<json::array_t&>(), {}, [](const json& problem) {
    return symptom_rank(problem["cause"].get<std::string>());
  });
  return problems;
}

// "300 children on 3 members. Drained: d@h."
std::string summary_of(const json& members, const ChildCounts& counts) {
  std::vector<std::string> drained, left;
  for (const json& member : members) {
    if (member["state"] == "drained") drained.push_back(member["name"]);
    if (member["state"] == "left") left.push_back(member["name"]);
  }
  std::int64_t children = 0;
  for (const auto& [node, count] : counts.by_member) children += count;
  return (counts.silent.empty() ? phrase::count(children, "child", "children") + " on " : "") +
         phrase::count(std::ssize(members) - std::ssize(drained) - std::ssize(left), "member",
                       "members") +
         (drained.empty() ? "." : ". Drained: " + phrase::names(drained) + ".") +
         (left.empty() ? "" : " Left: " + phrase::names(left) + ".");
}

json headline_of(const json& problems, const json& moves, const std::string& summary) {
  if (!problems.empty())
    return {{"level", problems[0]["routine"] == true ? "busy" : "wrong"},
            {"text", problems[0]["headline"]},
            {"more", problems[0]["detail"]}};
  return {{"level", moves.is_null() ? "well" : "busy"},
          {"text", moves.is_null() ? "All is well." : "All is well. Children are moving."},
          {"more", summary}};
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
  const Health health = assess_health(term.at("status"));
  const json statuses = statuses_of(overview), problems = problems_of(overview, health);
  const ChildCounts counts = child_counts(overview, statuses);
  const json members = members_of(overview, counts), moves = moves_of(overview);
  json events = json::array();
  for (const json& line : overview["log"])
    events.push_back({{"at", line[0]}, {"level", line[1]}, {"text", line[2]}});
  return text_of(json{{"seen_by", status["node"]},
                      {"health", name_of(health.verdict())},
                      {"verdict", headline_of(problems, moves, summary_of(members, counts))},
                      {"problems", problems},
                      {"slow", slow_servers_of(statuses)},
                      {"partitions", status["partitions"]},
                      {"members", members},
                      {"supervisors", supervisors_of(status, counts)},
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
