#include "supervision/servers/memory_watch.h"

#include <algorithm>
#include <chrono>
#include <cmath>

namespace supervisorring {

namespace {

// A look reads some files of the kernel, so an idle member with room takes few.
constexpr Duration kLookDuringActivations = std::chrono::milliseconds(50);
constexpr Duration kLookWithRoom = std::chrono::seconds(2);
constexpr double kShareWithRoom = 0.5;
// It aims below the mark, so that the health does not stay degraded.
constexpr double kWantedShare = kLowResourceShare - 0.05;
// The servers that would hold the excess go within this time.
constexpr std::chrono::duration<double> kShedsWithin(0.5);

}  // namespace

void MemoryWatch::note_activation(ProcessContext& context) {
  ++activations_;
  if (context.time().now - looked_at_ >= kLookDuringActivations) look(context);
}

void MemoryWatch::tick(ProcessContext& context) {
  if (share_ > kShareWithRoom || context.time().now - looked_at_ >= kLookWithRoom) look(context);
}

void MemoryWatch::look(ProcessContext& context) {
  const Duration elapsed = context.time().now - std::exchange(looked_at_, context.time().now);
  const auto activations = static_cast<double>(std::exchange(activations_, 0));
  const std::vector<Term> donors = budget_.donors();
  share_ = donors.empty() ? 0 : read_().share();
  if (share_ < kLowResourceShare) return;

  const auto size_of = [this](const Term& name) {
    return static_cast<double>(supervisors_.find(name)->local->size());
  };
  double servers = 0;
  for (const Term& name : donors) servers += size_of(name);

  // As many go as have come, and also those that would hold the excess if all were alike.
  const double excess = (1 - kWantedShare / share_) * std::min(elapsed / kShedsWithin, 1.0);
  const double part = std::min(activations / servers + excess, 1.0);
  for (const Term& name : donors) {
    const auto count = static_cast<std::int64_t>(std::ceil(part * size_of(name)));
    context.send(name, tuple(atom("$shed"), integer(count)));
  }
}

}  // namespace supervisorring
