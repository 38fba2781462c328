#include "check_bank.h"

#include <algorithm>
#include <cstdint>
#include <vector>

#include "counter_state.h"

namespace supervisorring::sim {

std::optional<std::string> check_bank(const std::map<std::string, Term>& journals) {
  struct Flow {
    std::vector<std::int64_t> sent, received;
  };
  std::map<std::string, Flow> flows;
  for (const auto& [id, journal] : journals) {
    if (is_plain_server(id)) continue;
    Flow& timers = flows["the timers of " + id];
    Term latest;
    for (const Term& entry : journal.elements()) {
      if (entry.is_int64()) {
        flows[id + " to " + payee_of(entry.to_int64())].sent.push_back(entry.to_int64());
        timers.sent.push_back(entry.to_int64());
        latest = entry;
      } else if (entry.is_tagged("credit", 3)) {
        flows[to_text(entry[1]) + " to " + id].received.push_back(entry[2].to_int64());
      } else if (entry.is_tagged("fired", 2)) {
        timers.received.push_back(entry[1].to_int64());
      } else if (entry.is_tagged("latest", 2)) {
        if (entry[1] != latest) return id + " has got a replaced timer: " + to_text(entry);
        latest = Term();
      }
    }
    if (!latest.is_nil()) return id + " lacks the timer that increment " + to_text(latest) + " set";
    std::ranges::sort(timers.sent);
    std::ranges::sort(timers.received);
  }
  for (const auto& [name, flow] : flows) {
    if (flow.sent == flow.received) continue;
    const auto [sent, received] = std::ranges::mismatch(flow.sent, flow.received);
    return name + ": expected " + (sent == flow.sent.end() ? "no more" : std::to_string(*sent)) +
           ", got " + (received == flow.received.end() ? "no more" : std::to_string(*received));
  }
  return std::nullopt;
}

}  // namespace supervisorring::sim
