// The death of all C nodes, which the BEAM members of a Scenario have to survive.
#include <algorithm>

#include "check_converged.h"
#include "describe.h"
#include "scenario.h"

namespace supervisorring::sim {

using std::chrono::milliseconds;
using std::chrono::seconds;

bool Scenario::can_lose_c_nodes() const {
  const auto beams = std::ranges::count_if(names_, is_beam);
  return options_.quorum && 2 * beams > options_.cluster_size && beams < std::ssize(names_);
}

// C nodes vote in place of BEAM members that are cut off, so the network is healed first. Where the
// BEAM members are a whole cluster, one of them may go with the C nodes, or shortly before.
void Scenario::kill_c_nodes() {
  const bool were_paused = std::exchange(disturbances_paused_, true);
  await("converged", [this]() -> std::optional<std::string> {
    if (!cuts_.empty() || able() != cluster_.running()) return "a disturbance goes on";
    return check_converged(cluster_);
  });
  await_ready();
  if (result_.failure) return;
  std::vector<std::string> beams, victims;
  for (const std::string& name : names_) (is_beam(name) ? beams : victims).push_back(name);
  if (std::ssize(beams) >= std::max(3, options_.cluster_size) && random_.percent(50)) {
    victims.insert(victims.begin(), random_.one_of(beams));
    std::erase(beams, victims.front());
  }
  burst_of_increments();
  const bool at_once = random_.percent(50);
  for (const std::string& name : victims) {
    if (!at_once || name == victims.front())
      pass(random_.between(milliseconds(1), milliseconds(80)));
    note("kill " + short_name(name));
    cluster_.crash(name);
  }

  const auto before = std::ssize(ledger_->updates);
  await("c nodes", [&]() -> std::optional<std::string> {
    std::set<std::string> silent;
    for (int i = 0; i < kCalledServers; ++i) silent.insert(payee_of(i));
    for (const auto& [number, update] : ledger_->updates)
      if (number > before && update.answer == Update::Answer::acknowledged) silent.erase(update.id);
    if (silent.empty()) return std::nullopt;
    for (const std::string& id : silent) increment(random_.one_of(beams), id);
    pass(seconds(1));
    return *silent.begin() + " is not served without the C nodes";
  });
  for (const std::string& name : victims)
    restart_later(name, Files::kept, milliseconds(1), seconds(3));
  disturbances_paused_ = were_paused;
}

// This is the table of guides/reference/membership.md. REQUIRES: all members run.
std::optional<std::string> Scenario::find_wrong_voters() {
  const std::ptrdiff_t beams = std::ranges::count_if(names_, is_beam);
  const std::ptrdiff_t size = options_.cluster_size > 0 ? options_.cluster_size : 3;
  std::ptrdiff_t wanted = std::ssize(names_);
  if (2 * beams > size) wanted = std::min(wanted, beams < 3 ? 2 * beams : std::max(beams, size));
  for (const auto& [member, status] : statuses()) {
    const NodeSet voters = read_nodes(status.at("voters"));
    const auto votes = [&](const std::string& name) { return voters.contains(atom(name)); };
    const auto lacks_vote = [&](const std::string& name) { return is_beam(name) && !votes(name); };
    if (std::ssize(voters) != wanted || std::ranges::count_if(names_, votes) != wanted ||
        std::ranges::any_of(names_, lacks_vote))
      return short_name(member) + " has the voters " + to_text(status.at("voters"));
  }
  return std::nullopt;
}

}  // namespace supervisorring::sim
