// StuckCallbacks: finds the callbacks of one node's C++ children that do not return, and logs each.
// It tells the front of a server much sooner, so that a call needs no timer of its own.
#pragma once

#include <string>
#include <unordered_map>

#include "otp/node/process.h"
#include "worker/child/native_process.h"

namespace supervisorring {

struct StrandHome;

inline constexpr Duration kStuckAfter = std::chrono::seconds(5);

class StuckCallbacks {
 public:
  // Call it a few times in kStuckAfter, on the node's thread.
  void look(ProcessContext&, const StrandHome&);
  std::vector<StuckChild> stuck() const;

 private:
  struct Seen {
    const void* thread;
    std::uint64_t count;  // as RunningChild has it
    StuckChild child;
    std::string description;
    bool is_server;
    bool is_stuck = false;
  };

  std::unordered_map<Term, Seen> seen_;  // at the last look, by pid
};

}  // namespace supervisorring
