#include "placement/stats/server_failures.h"

#include <algorithm>
#include <array>
#include <utility>

namespace supervisorring {
namespace {

constexpr Duration kCrashPeriod = ServerFailures::kRemembered / 2;
// A burst of one client's bad requests does not reach these, but a broken kind of request does.
constexpr std::uint64_t kLowestCrashPercent = 5;
constexpr std::size_t kFewestCrashingIds = 3;
// The long good past of a server must not hide that it crashes now.
constexpr std::uint64_t kMostServedForEachCrash = 100;
constexpr std::size_t kNamedFailingIds = 5;
constexpr Duration kDeliveryAttemptTakes = std::chrono::seconds(3);

// A call is repeated through all other faults of the ring, and so ends with `timeout`. Any other
// reason is the child's own, which its member judges. `no_beam` is that of an exec, whose callers
// often ignore its result. A C node does not survive a `cpp_fault` to judge it.
constexpr std::array kUnservedCall{
    "timeout",     "cpp_fault",  "overloaded",   "too_many_requests",
    "expired",     "reply_lost", "mailbox_full", "too_many_waiting_calls",
    "no_beam",     "no_member",  "no_member_up", "nodedown",
    "system_limit"};

}  // namespace

// ---- outcomes --------------------------------------------------------------------------------

ServerFailures::Counts& ServerFailures::counts_at(Instant now) {
  if (now - current_since_ >= kCrashPeriod) {
    previous_ = std::exchange(current_, {});
    if (now - std::exchange(current_since_, now) >= kRemembered) previous_ = {};
  }
  return current_;
}

void ServerFailures::activated(const Term& id, Instant now) {
  ++counts_at(now).activations;
  unstarted_.forget(id);
  uninitialized_.forget(id);
}

void ServerFailures::cannot_activate(const Term& id, std::string reason, Instant now,
                                     std::string whole_reason) {
  unstarted_.failed({id, std::move(reason), std::move(whole_reason)}, 1, now);
}

void ServerFailures::cannot_initialize(const Term& id, std::string reason, Instant now,
                                       std::string whole_reason) {
  uninitialized_.failed({id, std::move(reason), std::move(whole_reason)}, 1, now);
}

void ServerFailures::crashed(const Term& id, Crashes crashes, Instant now) {
  Counts& counts = counts_at(now);
  counts.crashes += crashes.count;
  counts.served += std::min(crashes.served, crashes.count * kMostServedForEachCrash);

  if (crashes.served > 0) crashed_.end_streak_of(id);
  crashed_.failed({id, std::move(crashes.reason), std::move(crashes.whole_reason)}, crashes.count,
                  now);
}

void ServerFailures::saved(const Term& id, Instant now) {
  ++counts_at(now).saves;
  saves_.count_successes(1);
  saves_.end_streak_of(id);
}

void ServerFailures::not_saved(const Term& id, std::string reason, std::uint64_t count,
                               Instant now) {
  saves_.failed({id, std::move(reason)}, count, now);
}

void ServerFailures::calls_failed(const Term& id, const Term& reason, std::uint64_t count,
                                  Instant now) {
  for (const char* const name : kUnservedCall)
    if (reason.is_atom(name) || reason.is_tagged(name, 2)) calls_.failed({id, name}, count, now);
}

void ServerFailures::calls_answered(std::uint64_t count, Instant now) {
  counts_at(now).calls += count;
  calls_.count_successes(count);
}

// An operator may drop the message during a long pause, of which nobody tells this member.
void ServerFailures::delivery_failed(std::string sentence, Duration pause, Instant now) {
  delivery_error_ = std::move(sentence);
  delivery_fails_until_ =
      std::max(delivery_fails_until_, now + std::min(pause, kRemembered) + kDeliveryAttemptTakes);
}

void ServerFailures::forget(const Term& id) {
  for (FailureStreaks* const each : {&unstarted_, &uninitialized_, &crashed_, &saves_, &calls_})
    each->forget(id);
}

void ServerFailures::add_ids_to(std::unordered_set<Term>& ids) const {
  for (const FailureStreaks* const each :
       {&unstarted_, &uninitialized_, &crashed_, &saves_, &calls_})
    each->add_ids_to(ids);
}

// ---- findings --------------------------------------------------------------------------------

bool ServerFailures::crash_often(Instant now) const {
  const Duration age = now - current_since_;
  const auto sum = [&](std::uint64_t Counts::*count) {
    return (age < kRemembered ? current_.*count : 0) + (age < kCrashPeriod ? previous_.*count : 0);
  };
  const std::uint64_t crashes = sum(&Counts::crashes);
  const std::uint64_t others = std::max(
      {sum(&Counts::served), sum(&Counts::saves), sum(&Counts::activations), sum(&Counts::calls)});
  return crashes >= kFewestBadRequests && 100 * crashes >= kLowestCrashPercent * (crashes + others);
}

// A server that has a saved state, or for which the member lacks the capacity or the module, counts
// for a minute after one failure, or until it is activated or deleted. It does not count if another
// member could load the state. Ids without a saved state count once ten of them have raised in that
// minute, or one has failed ten times in a row.
ServerFailures::Finding ServerFailures::activations(Instant now) const {
  Finding finding{"activation", "cannot activate", unstarted_.remembered(now)};
  const bool has_certain_failure = !finding.failures.empty();
  for (FailureStreaks::Failure& each : uninitialized_.remembered(now))
    if (!unstarted_.last_reason_of(each.id, now)) finding.failures.push_back(std::move(each));

  finding.is_lasting = has_certain_failure || finding.failures.size() >= kFewestBadRequests ||
                       !uninitialized_.of_failing_ids(now).empty();
  return finding;
}

// Crashes count if, in the last 30 to 60 s, ten requests to three or more ids have crashed, and
// they are an estimated 5% of the supervisor's requests here. Otherwise one id needs ten in a row.
ServerFailures::Finding ServerFailures::crashes(Instant now) const {
  Finding finding{"crash", "crashed", {}};
  if (crash_often(now)) finding.failures = crashed_.remembered(now);
  if (finding.failures.size() < kFewestCrashingIds) finding.failures = crashed_.of_failing_ids(now);
  return finding;
}

std::vector<ServerFailures::Finding> ServerFailures::of_servers(Instant now) const {
  std::vector<Finding> all{activations(now), crashes(now)};
  std::erase_if(all, [](const Finding& each) { return each.failures.empty(); });
  return all;
}

std::vector<ServerFailures::Finding> ServerFailures::of_work(Instant now) const {
  std::vector<Finding> all{{"save", "cannot save", saves_.lasting(now)},
                           {"call", "did not answer", calls_.lasting(now)}};
  std::erase_if(all, [](const Finding& each) { return each.failures.empty(); });
  return all;
}

// These are the latest ids that have the same reason as the very last one.
std::vector<std::string> ServerFailures::Finding::named_ids() const {
  std::vector<std::string> ids;
  for (const FailureStreaks::Failure& each : failures)
    if (ids.size() < kNamedFailingIds && each.reason == failures.front().reason)
      ids.push_back(to_text(each.id, 100));
  return ids;
}

std::string ServerFailures::Finding::text(const std::string& noun) const {
  const std::vector<std::string> ids = named_ids();
  std::string listed;
  for (const std::string& id : ids) listed += (listed.empty() ? "" : ", ") + id;
  return (ids.size() == 1 ? noun + " " : "the " + noun + "s ") + listed + " " + predicate + ": " +
         failures.front().reason;
}

Term ServerFailures::Finding::term(const std::string& noun) const {
  std::vector<Term> ids;
  for (const std::string& id : named_ids()) ids.push_back(binary(id));
  std::vector<Term::Pair> fields{{atom("kind"), atom(kind)},
                                 {atom("count"), Term::unsigned_integer(failures.size())},
                                 {atom("ids"), Term::list(std::move(ids))},
                                 {atom("text"), binary(text(noun))},
                                 {atom("lasting"), Term::boolean(is_lasting)}};

  const FailureStreaks::Failure& last = failures.front();
  if (!last.whole_reason.empty() && last.whole_reason != last.reason)
    fields.emplace_back(atom("whole_reason"), binary(last.whole_reason));
  return Term::map(std::move(fields));
}

// ---- reports ---------------------------------------------------------------------------------

std::optional<std::string> ServerFailures::take_warning(Instant now) {
  if (now < quiet_until_) return std::nullopt;

  std::string line;
  for (const Finding& each : of_servers(now))
    line += (line.empty() ? "" : "; ") + each.text("server");
  for (const Finding& each : of_work(now)) line += (line.empty() ? "" : "; ") + each.text("id");
  if (line.empty()) return std::nullopt;

  quiet_until_ = now + kCrashPeriod;
  return line;
}

std::string ServerFailures::failure_of(const Term& id, Instant now) const {
  for (const auto& [streaks, opening] :
       {std::pair(&unstarted_, "it cannot activate: "),
        std::pair(&uninitialized_, "it cannot activate: "),
        std::pair(&crashed_, "it has crashed: "), std::pair(&saves_, "a save has failed: "),
        std::pair(&calls_, "a call has failed: ")})
    if (const auto reason = streaks->last_reason_of(id, now)) return opening + *reason;
  return "";
}

std::vector<Term::Pair> ServerFailures::figures(Instant now) const {
  std::vector<Term> listed;
  std::size_t failing = 0;
  for (const Finding& finding : of_servers(now)) {
    if (finding.is_lasting) failing += finding.failures.size();
    listed.push_back(finding.term("server"));
  }
  return {{atom("failing"), Term::unsigned_integer(failing)},
          {atom("failures"), Term::list(std::move(listed))},
          {atom("delivery_error"), binary(now < delivery_fails_until_ ? delivery_error_ : "")}};
}

Term ServerFailures::failing_work(Instant now) const {
  std::vector<Term> listed;
  for (const Finding& finding : of_work(now)) listed.push_back(finding.term("id"));
  return Term::list(std::move(listed));
}

}  // namespace supervisorring
