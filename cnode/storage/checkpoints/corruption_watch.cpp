#include "storage/checkpoints/corruption_watch.h"

namespace supervisorring {

bool CorruptionWatch::check(ProcessContext& context, store::Replica& replica, store::Disk& disk) {
  // They take some seconds, in which a device may recover.
  constexpr int kChecksUntilCorrupt = 3;
  const std::optional<std::string> why = replica.corruption();
  if (!why) return false;
  // A member that connects later has to confirm a later round.
  const store::Round round = replica.ping();
  if (state_ == State::trusted) {
    state_ = State::doubted;
    clock_ = replica.clock();
    context.log(LogLevel::warning, *why + "; the file is being checked");
  }
  const store::Soundness result = disk.verify();
  if (result == store::Soundness::sound) {
    *this = {};
    replica.trust_disk();
    context.log(LogLevel::notice, "states.db has been read in full, and is sound");
  }
  if (result != store::Soundness::corrupt) return false;
  if (state_ == State::doubted && ++failed_checks_ == kChecksUntilCorrupt) {
    state_ = State::corrupt;
    // The reads of another member may have failed during the checks, so it is asked afterwards.
    round_ = round;
    context.log(LogLevel::error, *why +
                                     ". It is replaced once another member has the data. Without "
                                     "one, put back a copy of the file, or restore a backup");
  }
  return state_ == State::corrupt;
}

}  // namespace supervisorring
