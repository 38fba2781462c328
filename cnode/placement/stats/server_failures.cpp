#include "placement/stats/server_failures.h"

#include <algorithm>
#include <utility>

namespace supervisorring {
namespace {

constexpr Duration kCrashPeriod = ServerFailures::kRemembered / 2;
// One client that repeats a bad request does not reach these, but a broken kind of request does.
constexpr std::uint64_t kFewestCrashes = 10, kLowestCrashPercent = 5;
constexpr std::size_t kFewestCrashingIds = 3;
// The long good past of a server must not hide that it crashes now.
constexpr std::uint64_t kMostServedForEachCrash = 100;
constexpr std::size_t kNamedFailingIds = 5;

}  // namespace

void ServerFailures::note(ById& table, const Term& id, Last last) {
  table.erase(id);
  if (table.size() == kMaxIds) table.erase(table.begin());
  table.try_emplace(id, std::move(last));
}

ServerFailures::Counts& ServerFailures::counts_at(Instant now) {
  if (now - current_since_ >= kCrashPeriod) {
    previous_ = std::exchange(current_, {});
    if (now - std::exchange(current_since_, now) >= kRemembered) previous_ = {};
  }
  return current_;
}

void ServerFailures::activated(const Term& id, Instant now) {
  ++counts_at(now).activations;
  forget(id);
}

void ServerFailures::cannot_activate(const Term& id, std::string reason, Instant now) {
  note(unstarted_, id, {std::move(reason), now});
}

void ServerFailures::crashed(const Term& id, Crashes crashes, Instant now) {
  Counts& counts = counts_at(now);
  counts.crashes += crashes.count;
  counts.served += std::min(crashes.served, crashes.count * kMostServedForEachCrash);
  note(crashed_, id, {std::move(crashes.reason), now});
}

bool ServerFailures::crash_often(Instant now) const {
  const Duration age = now - current_since_;
  const auto sum = [&](std::uint64_t Counts::*count) {
    return (age < kRemembered ? current_.*count : 0) + (age < kCrashPeriod ? previous_.*count : 0);
  };
  const std::uint64_t crashes = sum(&Counts::crashes);
  const std::uint64_t others =
      std::max({sum(&Counts::served), sum(&Counts::saves), sum(&Counts::activations)});
  return crashes >= kFewestCrashes && 100 * crashes >= kLowestCrashPercent * (crashes + others);
}

// It names the latest ids that have the same reason as the very last one.
ServerFailures::Finding ServerFailures::recent(const ById& table, const char* kind,
                                               const char* predicate, Instant now) {
  std::vector<std::pair<const Term*, const std::string*>> failures;
  for (const auto& [id, last] : table)
    if (now - last.at < kRemembered) failures.emplace_back(&id, &last.reason);
  Finding finding{kind, failures.size()};
  if (failures.empty()) return finding;
  std::ranges::reverse(failures);
  const std::string& reason = *failures[0].second;
  for (const auto& [id, its_reason] : failures) {
    if (finding.ids.size() == kNamedFailingIds) break;
    if (*its_reason != reason) continue;
    finding.text += (finding.ids.empty() ? "" : ", ") + to_text(*id, 100);
    finding.ids.push_back(binary(to_text(*id, 100)));
  }
  finding.text = (finding.ids.size() == 1 ? "server " : "the servers ") + finding.text + " " +
                 predicate + ": " + reason;
  return finding;
}

std::vector<ServerFailures::Finding> ServerFailures::findings(Instant now) const {
  std::vector<Finding> all;
  if (Finding found = recent(unstarted_, "activation", "cannot activate", now); found.count > 0)
    all.push_back(std::move(found));
  if (!crash_often(now)) return all;
  if (Finding found = recent(crashed_, "crash", "crashed", now); found.count >= kFewestCrashingIds)
    all.push_back(std::move(found));
  return all;
}

std::optional<std::string> ServerFailures::take_warning(Instant now) {
  if (now < quiet_until_) return std::nullopt;
  std::string line;
  for (const Finding& finding : findings(now)) line += (line.empty() ? "" : "; ") + finding.text;
  if (line.empty()) return std::nullopt;
  quiet_until_ = now + kCrashPeriod;
  return line;
}

std::string ServerFailures::failure_of(const Term& id, Instant now) const {
  for (const auto& [table, opening] :
       {std::pair(&unstarted_, "it cannot activate: "), std::pair(&crashed_, "it has crashed: ")})
    if (const auto found = table->find(id);
        found != table->end() && now - found->second.at < kRemembered)
      return opening + found->second.reason;
  return "";
}

std::vector<Term::Pair> ServerFailures::figures(Instant now) const {
  std::vector<Term> listed;
  std::size_t failing = 0;
  for (const Finding& finding : findings(now)) {
    failing += finding.count;
    listed.push_back(Term::map({{atom("kind"), atom(finding.kind)},
                                {atom("count"), Term::unsigned_integer(finding.count)},
                                {atom("ids"), Term::list(finding.ids)},
                                {atom("text"), binary(finding.text)}}));
  }
  return {{atom("failing"), Term::unsigned_integer(failing)},
          {atom("failures"), Term::list(std::move(listed))}};
}

}  // namespace supervisorring
