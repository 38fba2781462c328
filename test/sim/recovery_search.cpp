#include "recovery_search.h"

#include <sys/mman.h>

#include <cstdio>
#include <span>
#include <unordered_set>

#include "forked.h"
#include "random.h"

namespace supervisorring::sim {
namespace {

constexpr std::size_t kMostStepsOfState = 32;
// These are no fingerprints.
constexpr std::uint64_t kStepRefused = 0, kStepFailed = 1;

struct Successor {
  RecoveryStep step;
  std::uint64_t fingerprint = kStepRefused;
};
using Successors = std::array<Successor, kMostStepsOfState>;

std::string report(const RecoverySteps& steps, const std::string& failure) {
  return "FAILED: " + failure + "\n  replay: ringsim --recovery " + to_text(steps) + " --trace\n";
}

Forked::Told expand(Recovery& recovery, RecoverySteps steps, Successors& successors) {
  for (const RecoveryStep step : steps) recovery.take(step);
  bool is_good = true;
  auto* next = successors.begin();
  for (const RecoveryStep step : recovery.possible_steps()) {
    steps.push_back(step);
    const auto fingerprint = ask_child([&] {
      if (!recovery.take(step)) return kStepRefused;
      if (!recovery.failure()) return recovery.fingerprint();
      std::fputs(report(steps, *recovery.failure()).c_str(), stdout);
      return kStepFailed;
    });
    if (!fingerprint) std::fputs(report(steps, "the process has ended").c_str(), stdout);
    *next++ = {step, fingerprint.value_or(kStepFailed)};
    is_good = is_good && fingerprint.value_or(kStepFailed) != kStepFailed;
    steps.pop_back();
  }
  return {"", is_good};
}

Forked::Told walk_on(Recovery& recovery, RecoverySteps steps, std::uint64_t seed) {
  Random random(seed);
  for (const RecoveryStep step : steps) recovery.take(step);
  for (const std::size_t end = 2 * steps.size(); steps.size() < end && !recovery.failure();) {
    // A refused command also takes time, so it belongs to the sequence.
    steps.push_back(random.one_of(recovery.possible_steps()));
    recovery.take(steps.back());
  }
  return {recovery.failure() ? report(steps, *recovery.failure()) : "", !recovery.failure()};
}

}  // namespace

bool search_recoveries(const RecoverySearch& search) {
  Recovery founded;
  std::unordered_set<std::uint64_t> known{kStepRefused, kStepFailed, founded.fingerprint()};
  std::vector<RecoverySteps> states(1);
  Forked children(search.jobs);

  for (std::size_t depth = 1; depth <= search.depth; ++depth) {
    const std::size_t bytes = states.size() * sizeof(Successors);
    void* const shared =
        mmap(nullptr, bytes, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    const std::span found(static_cast<Successors*>(shared), states.size());
    for (std::size_t i = 0; i < states.size(); ++i)
      children.run(report(states[i], "a signal"),
                   [&] { return expand(founded, states[i], found[i]); });
    const bool is_good = children.finish() == 0;

    std::size_t sequences = 0;
    const std::vector<RecoverySteps> before = std::exchange(states, {});
    for (std::size_t i = 0; i < before.size(); ++i)
      for (const Successor& successor : found[i]) {
        sequences += successor.fingerprint != kStepRefused ? 1 : 0;
        if (known.insert(successor.fingerprint).second)
          states.emplace_back(before[i]).push_back(successor.step);
      }
    munmap(shared, bytes);
    std::printf("depth %zu: %zu sequences, %zu new states\n", depth, sequences, states.size());
    if (!is_good) return false;
  }

  Random random(search.seed);
  for (std::size_t i = 0; i < search.samples; ++i) {
    const RecoverySteps& from = random.one_of(states);
    children.run(report(from, "a signal"), [&] { return walk_on(founded, from, search.seed + i); });
  }
  const std::uint64_t failed = children.finish();
  std::printf("depth %zu: %zu samples\n", 2 * search.depth, search.samples);
  return failed == 0;
}

std::optional<std::string> replay_recovery(const RecoverySteps& steps, Recovery::Trace trace) {
  Recovery recovery(std::move(trace));
  for (const RecoveryStep step : steps) recovery.take(step);
  return recovery.failure();
}

}  // namespace supervisorring::sim
