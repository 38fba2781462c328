#include "check_updates.h"

#include "describe.h"

namespace supervisorring::sim {
namespace {

std::string about(const SimCluster& cluster, std::int64_t number, const Update& update) {
  std::string text = "increment " + std::to_string(number) + " of " + update.id + ", asked at " +
                     stamp(update.asked) + " and run on";
  if (const auto ran = cluster.executions().find(number); ran != cluster.executions().end())
    for (const std::string& member : ran->second) text += " " + short_name(member);
  return text + ",";
}

}  // namespace

std::optional<std::string> check_at_most_once(const SimCluster& cluster, const Ledger& ledger) {
  for (const auto& [number, members] : cluster.executions())
    if (members.size() > 1) return about(cluster, number, ledger.updates.at(number)) + " ran twice";
  return std::nullopt;
}

std::optional<std::string> check_updates(SimCluster& cluster, const Ledger& ledger) {
  // The workload goes on while the journals are read.
  const std::map<std::int64_t, Update> updates = ledger.updates;
  std::multiset<std::int64_t> applied;
  for (const std::string& id : cluster.ids()) {
    const auto journal = cluster.ask(cluster.running().front(), id, atom("get_state"));
    if (!journal) return id + " does not answer";
    for (const Term& number : journal->elements()) applied.insert(number.to_int64());
  }
  for (const auto& [number, update] : updates) {
    const std::size_t times = applied.count(number);
    if (times > 1) return about(cluster, number, update) + " is in the journal twice";
    if (times == 0 && update.answer == Update::Answer::acknowledged && !update.may_be_lost)
      return about(cluster, number, update) + " was acknowledged and is lost";
    if (times == 1 && update.answer == Update::Answer::not_written)
      return about(cluster, number, update) + " was refused as not written, and is in the journal";
  }
  return std::nullopt;
}

}  // namespace supervisorring::sim
