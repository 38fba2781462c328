// The verdict on a node's health. Readiness, the status, the dashboard and the metrics all show
// what assess_health() returns, and guides/operate/runbook.md lists its causes.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "supervisorring/term.h"

namespace supervisorring {

// Only `not_serving` fails readiness.
enum class HealthLevel : std::uint8_t { ok, degraded, not_serving };
const char* name_of(HealthLevel);

struct HealthProblem {
  HealthLevel level;
  const char* cause;     // a stable name, for metrics and scripts
  std::string headline;  // a short sentence
  std::string detail;
  std::string command = {};  // a shell command that is the remedy or leads to it
  bool is_routine = false;   // It is a normal step of a start, a drain or a stop.
};

struct Health {
  std::vector<HealthProblem> problems;  // the worst first

  HealthLevel verdict() const { return problems.empty() ? HealthLevel::ok : problems[0].level; }
  // Returns #{verdict, problems => [#{level, cause, headline, detail, command, routine}]}.
  Term term() const;
};

// A problem of a higher rank tends to follow from one of a lower rank, and is listed after it.
int symptom_rank(std::string_view cause);

// Takes a status (api/admin/status.h) of any release.
Health assess_health(const Term& status);

}  // namespace supervisorring
