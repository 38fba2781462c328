#include "check_servers.h"

#include "check_bank.h"
#include "check_rows.h"
#include "describe.h"

namespace supervisorring::sim {
namespace {

using Journals = std::map<std::string, Term>;  // by id

std::optional<std::string> find_lost_imports(const Journals& journals, const Ledger& ledger) {
  std::vector<std::string> lost;
  for (const auto& [id, entry] : ledger.imported)
    if (journals.at(id).is_nil() || journals.at(id)[0] != entry) lost.push_back(id);
  if (lost.empty()) return std::nullopt;
  return std::to_string(lost.size()) + " of " + std::to_string(ledger.imported.size()) +
         " imported states are lost, such as that of " + lost.front();
}

// Covers the lost increments with periods of kMaxUnsyncedTime, one for each member and power cut.
class LossBudget {
 public:
  explicit LossBudget(const Ledger& ledger) : periods_(ledger.power_cuts) {}

  // REQUIRES: the increments come in the order in which they were asked for.
  bool allows(const Update& lost) {
    const auto cut = periods_.lower_bound(lost.answered);
    if (cut == periods_.end() || !lost.may_be_lost) return false;
    const Instant latest_end = lost.answered + store::kMaxUnsyncedTime;
    if (lost.asked <= end_) {
      end_ = std::min(end_, latest_end);
      return true;
    }
    end_ = latest_end;
    return cut->second-- > 0;
  }

 private:
  std::map<Instant, std::size_t> periods_;
  Instant end_{};
};

std::optional<std::string> find_miscount(const Journals& journals, const Ledger& ledger,
                                         Bank bank) {
  std::map<std::int64_t, std::int64_t> positions;  // from 1, by the increment's number
  for (const auto& [id, journal] : journals)
    for (std::size_t i = ledger.imported.count(id); i < journal.elements().size(); ++i) {
      if (bank != Bank::none && journal[i].is_tuple()) continue;
      const auto update = ledger.updates.find(journal[i].as_int64().value_or(0));
      if (update == ledger.updates.end() || update->second.id != id)
        return id + " has an entry that nobody sent to it: " + to_text(journal[i], 100);
      if (!positions.emplace(update->first, i + 1).second)
        return id + " has counted increment " + to_text(journal[i]) + " twice";
    }
  LossBudget budget(ledger);
  for (const auto& [number, update] : ledger.updates) {
    const std::int64_t position = positions[number];
    if (update.answer != Update::Answer::acknowledged || position == update.count) continue;
    if (position == 0 && budget.allows(update)) continue;
    return "increment " + std::to_string(number) + " of " + update.id + ", sent at " +
           stamp(update.asked) + ", was acknowledged as count " + std::to_string(update.count) +
           (position == 0 ? " and is lost" : " but is count " + std::to_string(position));
  }
  return std::nullopt;
}

std::optional<std::string> find_wrong_voucher(const Term& till, const Ledger& ledger) {
  std::set<std::int64_t> arrived;
  for (const Term& entry : till.elements())
    if (!arrived.insert(entry[0].to_int64()).second)
      return "voucher " + to_text(entry[0]) + " has counted twice";
  for (const std::int64_t number : ledger.vouchers)
    if (!arrived.contains(number)) return "voucher " + std::to_string(number) + " is lost";
  return std::nullopt;
}

std::optional<std::string> find_wrong_rows(SimCluster& cluster, const Journals& journals) {
  for (const auto& [id, journal] : journals) {
    // Most imported servers are never called.
    if (is_plain_server(id) || rows_of_journal(journal.elements()).empty()) continue;
    const Term read = cluster.rpc(cluster.running().front(), "store",
                                  {tuple(atom("read_with_rows"), atom("counters"), atom(id))});
    if (!read.is_tagged("ok", 2)) return "the rows of " + id + " cannot be read: " + to_text(read);
    if (const auto wrong = check_rows(journal, read[1])) return id + " " + *wrong;
  }
  return std::nullopt;
}

}  // namespace

std::optional<std::string> check_servers(SimCluster& cluster, const Ledger& ledger, Bank bank) {
  Journals journals;
  for (const auto& [id, entry] : ledger.imported) journals.try_emplace(id);
  for (const auto& [id, counter] : ledger.counters) journals.try_emplace(id);
  if (bank != Bank::none) journals.try_emplace(kTill);
  const std::vector<std::string> members = cluster.running();
  std::size_t turn = 0;
  for (auto& [id, journal] : journals) {
    const std::string& from = members[turn++ % members.size()];
    const auto answer = cluster.ask(from, id, atom("get_state"));
    if (!answer || !answer->is_proper_list()) return id + " does not answer " + short_name(from);
    journal = *answer;
  }
  if (auto lost = find_lost_imports(journals, ledger)) return lost;
  if (auto wrong = find_miscount(journals, ledger, bank)) return wrong;
  if (bank == Bank::none) return std::nullopt;
  if (auto wrong = check_bank(journals)) return wrong;
  if (cluster.options().has_rows)
    if (auto wrong = find_wrong_rows(cluster, journals)) return wrong;
  return find_wrong_voucher(journals.at(kTill), ledger);
}

}  // namespace supervisorring::sim
