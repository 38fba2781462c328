#include <limits>
#include <set>
#include "api/health/health.h"
#include "api/http/exposition.h"
#include "api/http/json.h"
#include "api/http/site.h"
#include "otp/term/failure_summary.h"

namespace supervisorring {
namespace {

using Labels = std::vector<Metric::Label>;

double number(const Term& map, const char* key) {
  const Term* const value = map.find(atom(key));
  if (value == nullptr) return 0;
  if (value->is_atom()) return value->is_atom("true") ? 1 : 0;
  if (value->is_list()) return static_cast<double>(value->size());
  if (value->is_map()) return number(*value, "count");
  return value->is_real() ? value->to_double() : static_cast<double>(value->as_int64().value_or(0));
}

struct OfNode {
  const char *key, *name, *help;
};
constexpr OfNode kOfNode[] = {
    {"members", "supervisorring_members", "Members of the ring"},
    {"up", "supervisorring_members_up", "Members that are up"},
    {"left", "supervisorring_members_left", "Members that left in order, and are not up"},
    {"settled", "supervisorring_settled", "1: the node knows the ring, and runs its children"},
    {"leaving", "supervisorring_leaving", "1: the node hands its children over and leaves"},
    {"minority", "supervisorring_minority",
     "1: the smaller side of a partition, which runs nothing"},
    {"unwritten", "supervisorring_unwritten_files", "Files that could not be written to disk"},
    {"uptime", "supervisorring_uptime_seconds", "Seconds since the program has started"},
    {"stuck", "supervisorring_stuck_callbacks", "Callbacks of C++ children that do not return"},
    {"last_backup", "supervisorring_last_backup_timestamp_seconds",
     "When a backup through this node was last completed, or 0"},
};

constexpr OfNode kOfCatchUp[] = {
    {"copied", "supervisorring_catch_up_copied_records", "Records that the node has copied so far"},
    {"total", "supervisorring_catch_up_records", "Records that it has to copy, with those"}};
constexpr OfNode kOfDisk[] = {
    {"seconds", "supervisorring_disk_write_seconds", "How long writes to the disk take at present"},
    {"slow", "supervisorring_disk_slow", "1: the disk is slow or hangs"}};
constexpr OfNode kOfStore[] = {
    {"states", "supervisorring_stored_records", "Records in the embedded store"},
    {"damaged", "supervisorring_damaged_records", "Damaged records without a good copy"},
    {"repaired", "supervisorring_repaired_records_total", "Records replaced by a good copy"}};

constexpr OfNode kOfResources[] = {
    {"used", "supervisorring_resource_used", "How much of a limited resource is in use"},
    {"limit", "supervisorring_resource_limit", "How much of that resource the node can use"}};

// Children are counted by state: those that run, and those on their way to or from this node.
constexpr OfNode kStates[] = {{"active", "running", ""},
                              {"waiting_to_start", "waiting_to_start", ""},
                              {"starting", "starting", ""},
                              {"asked_for", "asked_for", ""},
                              {"waiting_to_move", "waiting_to_move", ""},
                              {"moving", "moving", ""},
                              {"arriving", "arriving", ""},
                              {"restarting", "restarting", ""},
                              {"quarantined", "quarantined", ""}};

constexpr OfNode kHistory[] = {
    {"starts", "supervisorring_starts_total", "Starts of children that the ring ordered"},
    {"failed_starts", "supervisorring_failed_starts_total", "Of those, the ones that failed"},
    {"moves", "supervisorring_moves_total", "Children that moved from this node to another"}};

constexpr OfNode kDurations[] = {
    {"starts", "supervisorring_start_duration_seconds",
     "How long starts took, those that failed too"},
    {"moves", "supervisorring_move_duration_seconds", "How long children took to move away"}};

// Named as prometheus.erl names those of a BEAM.
constexpr OfNode kLinks[] = {
    {"received", "erlang_vm_dist_recv_bytes", "Bytes that came from the other node"},
    {"sent", "erlang_vm_dist_send_bytes", "Bytes sent to the other node"},
    {"waiting", "erlang_vm_dist_send_pend_bytes", "Of those, the ones it has not taken yet"}};

// `durations`: as status.h has them.
Metric histogram(Labels labels, const Term& durations) {
  Metric one{std::move(labels), number(durations, "count"), number(durations, "seconds")};
  if (const Term* const within = durations.find(atom("within")))
    for (const Term& bound : within->elements())
      one.buckets.push_back({.upper_bound = static_cast<double>(bound[0].to_int64()) / 1e6,
                             .cumulative_count = static_cast<double>(bound[1].to_int64())});
  return one;
}

// A reason is cut short, since the pids in it would make a new series at each attempt.
Metric next_attempt(Metric::Label supervisor, const Term& failure) {
  const Term* reason = &failure.at("reason");
  while (reason->is_tuple() && reason->size() > 0) reason = &(*reason)[0];
  if (const Term* const name = reason->is_map() ? reason->find("__struct__") : nullptr)
    reason = name;
  const auto ms = failure.at("next_attempt_ms").as_int64();
  return Metric{{std::move(supervisor),
                 {"id", to_text(failure.at("id"), 100)},
                 {"state", text_of(failure.at("state"))},
                 {"reason", reason->is_atom() || !ms ? text_of(*reason) : "other"}},
                ms ? static_cast<double>(*ms) / 1e3 : std::numeric_limits<double>::infinity()};
}

constexpr OfNode kOfServers[] = {
    {"activations", "supervisorring_server_activations_total", "Activations of servers on demand"},
    {"passivations", "supervisorring_server_passivations_total", "Passivations of servers"},
    {"retries", "supervisorring_server_retries_total", "Repeated calls that were deduplicated"},
    {"refusals", "supervisorring_server_refusals_total", "Calls that were late or refused"},
    {"crashes", "supervisorring_server_crashes_total", "Crashes of the callbacks of servers"},
    {"saved_bytes", "supervisorring_server_saved_bytes_total", "Bytes of the records saved"},
    {"open_calls", "supervisorring_server_open_calls", "Unanswered calls at servers with a queue"},
    {"failing", "supervisorring_servers_failing", "Servers that cannot activate or keep crashing"},
    {"stuck", "supervisorring_servers_stuck", "Servers whose callback does not return"},
    {"backlogged", "supervisorring_servers_backlogged", "Servers that cannot keep up"},
    {"pending_messages", "supervisorring_pending_messages",
     "Saved timers and messages in the ring"},
    {"overdue_messages", "supervisorring_overdue_messages", "Timers and messages that are late"},
    {"dead_letters", "supervisorring_dead_letters", "Messages that keep crashing their target"},
    {"saves", "supervisorring_server_save_duration_seconds", "How long the saves of servers took"}};

MetricFamily server_family(const OfNode& figure, std::span<const Term> supervisors) {
  const std::string_view name = figure.name;
  const MetricType type = name.ends_with("_total")     ? MetricType::counter
                          : name.ends_with("_seconds") ? MetricType::histogram
                                                       : MetricType::gauge;
  MetricFamily family{figure.name, figure.help, type, {}};
  for (const Term& sup : supervisors) {
    const Term* const servers = sup.find("servers");
    if (servers == nullptr || !servers->is_map() || !servers->find(figure.key)) continue;
    const Labels labels{{"supervisor", std::string(sup.at("name").atom_name())}};
    family.metrics.push_back(type == MetricType::histogram
                                 ? histogram(labels, servers->at(figure.key))
                                 : Metric{labels, number(*servers, figure.key)});
  }
  return family;
}

// The labels change with each failure, so only the text of an alert should depend on them.
MetricFamily failure_family(std::span<const Term> supervisors) {
  MetricFamily family{"supervisorring_server_failure_info",
                      "Some failing servers and their reason",
                      MetricType::gauge,
                      {}};
  for (const Term& sup : supervisors) {
    const Term* const servers = sup.find("servers");
    if (servers == nullptr || !servers->is_map() || !servers->find("failures")) continue;
    for (const Term& failure : servers->at("failures").elements())
      family.metrics.push_back(
          Metric{{{"supervisor", text_of(sup.at("name"))},
                  {"text", std::string(without_what(failure.at("text").bytes()))}},
                 1});
  }
  return family;
}

std::vector<MetricFamily> health_families(const Health& health) {
  const MetricType gauge = MetricType::gauge;
  MetricFamily verdict{"supervisorring_health", "1 for the node's current verdict", gauge, {}};
  for (const HealthLevel level : {HealthLevel::ok, HealthLevel::degraded, HealthLevel::not_serving})
    verdict.metrics.push_back(
        Metric{{{"verdict", name_of(level)}}, level == health.verdict() ? 1.0 : 0.0});
  MetricFamily causes{"supervisorring_health_problem", "1 for each current problem", gauge, {}};
  std::set<std::string_view> seen;
  for (const HealthProblem& problem : health.problems)
    if (seen.insert(problem.cause).second)
      causes.metrics.push_back(
          Metric{{{"cause", problem.cause}, {"level", name_of(problem.level)}}, 1});
  return {verdict, causes};
}

}  // namespace

std::string metrics_text(const Term& status) {
  std::vector<MetricFamily> families = health_families(assess_health(status));
  const auto add = [&](const char* name, const char* help, MetricType type) -> MetricFamily& {
    return families.emplace_back(MetricFamily{name, help, type, {}});
  };
  // A map that is missing has only zeros.
  const auto add_figure = [&](const Term* map, const OfNode& figure) {
    const bool counts = std::string_view(figure.name).ends_with("_total");
    add(figure.name, figure.help, counts ? MetricType::counter : MetricType::gauge)
        .metrics.push_back(Metric{{}, map ? number(*map, figure.key) : 0});
  };
  for (const OfNode& each : kOfNode) add_figure(&status, each);
  add_figure(status.find("drain"),
             {"self", "supervisorring_drained", "1: the node owns no children until undrain"});
  add_figure(&status, {"states_dropped", "supervisorring_states_dropped_total",
                       "States of children that this node has dropped"});
  add_figure(status.find("workers"), {"crashes", "supervisorring_worker_crashes_total",
                                      "Crashes of the C++ worker processes beside a BEAM"});

  const Term* const copy = status.find("catching_up");
  const bool copies = copy != nullptr && copy->is_map();
  add("supervisorring_catching_up", "1: the node lacks data, and is not ready", MetricType::gauge)
      .metrics.push_back(Metric{{}, copies ? 1.0 : 0.0});
  for (const OfNode& each : kOfCatchUp) add_figure(copies ? copy : nullptr, each);
  for (const OfNode& each : kOfDisk) add_figure(status.find("disk"), each);
  for (const OfNode& each : kOfResources) {
    MetricFamily& family = add(each.name, each.help, MetricType::gauge);
    if (const Term* const resources = status.find("resources"))
      for (const auto& [name, usage] : resources->pairs())
        family.metrics.push_back(Metric{{{"resource", text_of(name)}}, number(usage, each.key)});
  }
  for (const OfNode& each : kOfStore) add_figure(status.find("saved"), each);

  const Term* const all = status.find(atom("supervisors"));
  const auto supervisors = all ? all->elements() : std::span<const Term>();
  const auto name_of = [](const Term& sup) {
    const Term* const name = sup.find(atom("name"));
    return Metric::Label{"supervisor", name ? std::string(name->atom_name()) : ""};
  };
  MetricFamily& children =
      add("supervisorring_children", "Children on this node, by state", MetricType::gauge);
  for (const Term& sup : supervisors)
    for (const OfNode& state : kStates)
      children.metrics.push_back(
          Metric{{name_of(sup), {"state", state.name}}, number(sup, state.key)});
  MetricFamily& attempts =
      add("supervisorring_child_next_attempt_seconds",
          "Time until a child that cannot start is tried again", MetricType::gauge);
  for (const Term& sup : supervisors)
    if (const Term* const failures = sup.find("failures"))
      for (const Term& failure : failures->elements())
        attempts.metrics.push_back(next_attempt(name_of(sup), failure));
  for (const OfNode& each : kHistory) {
    MetricFamily& family = add(each.name, each.help, MetricType::counter);
    for (const Term& sup : supervisors)
      if (const Term* const history = sup.find(atom("history")))
        family.metrics.push_back(Metric{{name_of(sup)}, number(*history, each.key)});
  }
  for (const OfNode& each : kDurations) {
    MetricFamily& family = add(each.name, each.help, MetricType::histogram);
    for (const Term& sup : supervisors)
      if (const Term* const history = sup.find(atom("history")))
        if (const Term* const durations = history->find(atom(each.key)))
          family.metrics.push_back(histogram({name_of(sup)}, *durations));
  }
  for (const OfNode& each : kOfServers) families.push_back(server_family(each, supervisors));
  families.push_back(failure_family(supervisors));
  MetricFamily& calls = add("supervisorring_call_duration_seconds",
                            "How long C++ children took for a call", MetricType::histogram);
  if (const Term* const durations = status.find(atom("calls")))
    calls.metrics.push_back(histogram({}, *durations));
  for (const OfNode& each : kLinks) {
    MetricFamily& family = add(each.name, each.help, MetricType::gauge);
    if (const Term* const links = status.find(atom("links")))
      for (const auto& [node, link] : links->pairs())
        family.metrics.push_back(
            Metric{{{"peer", std::string(node.atom_name())}}, number(link, each.key)});
  }
  return exposition(families);
}

}  // namespace supervisorring
