#include "placement/manager/activation_trials.h"

namespace supervisorring {

void ActivationTrials::begin(const Term& id, const Subject& subject, Instant now) {
  trials_.try_emplace(key_of(subject), Trial{now + kTrialPatience});
  moving_.insert_or_assign(id, key_of(subject));
}

void ActivationTrials::conclude(const handoff::Outcome& outcome) {
  const auto moved = moving_.extract(outcome.id);
  if (moved.empty()) return;
  Trial& trial = trials_.at(moved.mapped());
  trial.awaited_until = {};
  if (outcome.transient || outcome.purpose != handoff::Purpose::move) return;
  if (outcome.failure) trial.verdict = Verdict::failed;
  else if (trial.verdict == Verdict::open) trial.verdict = Verdict::passed;
}

}  // namespace supervisorring
