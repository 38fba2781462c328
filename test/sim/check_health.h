// Health: no member logs an error or halts unasked, and a converged cluster is quiet.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "sim_network.h"

namespace supervisorring::sim {

// Per member and second. Gossip, acks and probes of 30 members are below 20.
inline constexpr std::uint64_t kMostWritesAtRest = 60;
// How often a connection ticks (otp/dist/connection.h). Each tick may be answered by another one.
inline constexpr Duration kTickPause = std::chrono::seconds(15);

// Faults explain some errors: children that crash or stop too slowly, and a member that leaves
// while nobody can take its children. Without faults no state is dropped and no child runs twice.
enum class Faults : bool { no, yes };
// Checks the log from line `from` on, and moves `from` on.
std::optional<std::string> check_logs(const SimNetwork& network, std::size_t& from, Faults faults);
// `asked`: the member was asked to leave.
std::optional<std::string> check_halt(const std::string& name, const HaltNode& halt, bool asked,
                                      Faults faults);
// Once all faults and calls have ended, no member may go on saying that work fails.
std::optional<std::string> check_alarms(const std::map<std::string, Term>& statuses);
// `writes`: of all members together, within `time`.
std::optional<std::string> check_rest(std::uint64_t writes, std::size_t members, Duration time);

}  // namespace supervisorring::sim
