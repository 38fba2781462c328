#include "check_health.h"

#include "api/health/health.h"
#include "counter_state.h"
#include "describe.h"
#include "sim_state_disk.h"
#include "supervisorring/exit_status.h"

namespace supervisorring::sim {

std::optional<std::string> check_logs(const SimNetwork& network, std::size_t& from, Faults faults) {
  for (; from < network.logs().size(); ++from) {
    const auto& line = network.logs()[from];
    const auto has = [&](const char* part) { return line.text.find(part) != std::string::npos; };
    // Scenario::check_drop() judges these.
    if (has("state dropped: ") && has("no migrate has run")) continue;
    if (faults == Faults::no && (has("state dropped: ") || has(" ran twice: ")))
      return short_name(line.node) + " logged, although nothing has failed: " + line.text;
    if (line.level != LogLevel::error || has(kStartRefused) || has(kReadFails)) continue;
    // A member that is cut off reaches no copy. The checkers "repair" and "ready" demand that it
    // gets one later.
    if (faults == Faults::yes && has("no member that is up has ")) continue;
    if (faults == Faults::yes &&
        (line.text.starts_with("shutdown_error: ") || line.text.starts_with("child_terminated: ") ||
         (line.text.starts_with("start_error: ") &&
          (has("no_quorum") || has("superseded") || has(": killed") || has("ended: noproc"))) ||
         line.text.ends_with(" ended: crashed") || line.text.ends_with(" ended: crash") ||
         line.text.starts_with("this node is leaving without having handed over") ||
         line.text.starts_with("not handed over: ")))
      continue;
    return short_name(line.node) + " logged an error: " + line.text;
  }
  return std::nullopt;
}

std::optional<std::string> check_halt(const std::string& name, const HaltNode& halt, bool asked,
                                      Faults faults) {
  const bool explained = faults == Faults::yes && halt.status == to_int(ExitStatus::handoff_failed);
  if (asked && (halt.status == 0 || explained)) return std::nullopt;
  return short_name(name) + " halted with status " + std::to_string(halt.status) + ": " + halt.why +
         (asked ? "" : "; nobody had asked it to leave");
}

std::optional<std::string> check_alarms(const std::map<std::string, Term>& statuses) {
  for (const auto& [name, status] : statuses)
    for (const HealthProblem& problem : assess_health(status).problems)
      for (const std::string_view cause : {"calls_failing", "saves_failing", "overdue", "stuck"})
        if (cause == problem.cause) return short_name(name) + " still says: " + problem.detail;
  return std::nullopt;
}

std::optional<std::string> check_rest(std::uint64_t writes, std::size_t members, Duration time) {
  // At most, of each connection in each direction.
  const auto ticks = static_cast<std::uint64_t>((time + kTickPause - Duration(1)) / kTickPause);
  const auto most =
      members * (kMostWritesAtRest * static_cast<std::uint64_t>(time / std::chrono::seconds(1)) +
                 2 * (members - 1) * ticks);
  if (writes <= most) return std::nullopt;
  return std::to_string(members) + " members that agree wrote " + std::to_string(writes) +
         " times; expected at most " + std::to_string(most);
}

}  // namespace supervisorring::sim
