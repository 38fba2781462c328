#include "placement/manager/retries.h"

namespace supervisorring {

void Retries::later(Failure failure, Instant now) {
  auto [it, fresh] = retries_.try_emplace(failure.id);
  Retry& retry = it->second;
  if (fresh || retry.last.hopeless != failure.hopeless) retry.since = now;
  // Attempts that come early, as after a new view, must not make the pause outgrow the failure.
  const Duration lasted = std::max<Duration>(retry.pause, now - retry.since + kFirstRetry);
  if (!fresh) retry.pause = std::min({retry.pause * 2, lasted, longest_pause_});
  const bool by_store = failure.cause == Failure::Cause::store;
  retry.at = now + (by_store ? std::min(retry.pause, kLastRetryForStore) : retry.pause);
  // Children that fail for a common cause must not all come back at once.
  if (failure.cause == Failure::Cause::child && ++retry.failed_starts > 1)
    retry.at = now + with_jitter(retry.pause, ++jitters_);
  const bool worth_a_line = failure.tell == Failure::Tell::now
                                ? retry.last.why != failure.why
                                : retry.pause >= kQuietRetries && retry.pause < 2 * kQuietRetries;
  if (worth_a_line)
    effects_.report(SupReport::Level::notice, failure.id, ": " + failure.why + "; trying again");
  retry.last = std::move(failure);
}

}  // namespace supervisorring
