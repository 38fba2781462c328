// CorruptionWatch: decides whether a copy of the store that seems corrupt is given up.
//
//   trusted    No read has failed, or a check has found the disk sound since.
//   doubted    The disk is checked again and again, and no other member relies on it.
//   corrupt    Several checks in a row have failed. The checks go on.
//
// Invariant: a corrupt copy is given up only for one whose member has heard of the doubt, and has
// still trusted its own disk then. So two members never rely on each other.
#pragma once

#include "otp/node/process.h"
#include "storage/embedded/replica.h"

namespace supervisorring {

class CorruptionWatch {
 public:
  // Call it twice a second. Returns true if a check has just confirmed that the disk is corrupt.
  bool check(ProcessContext&, store::Replica&, store::Disk&);

  // These say what a member must have and know to be relied on. REQUIRES: check() returned true.
  const store::Clock& clock() const { return clock_; }
  bool has_heard_of_doubt(const store::Peer& peer) const { return peer.confirmed >= round_; }

 private:
  enum class State : std::uint8_t { trusted, doubted, corrupt };
  State state_ = State::trusted;
  store::Clock clock_;
  store::Round round_ = 0;
  int failed_checks_ = 0;
};

}  // namespace supervisorring
