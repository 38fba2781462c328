// AmbiguousExits: the children whose exit reason reads as though a call had not reached them.
//
// A caller sees `noproc` if a process was gone before its call, and {shutdown, {moved, New}} if a
// C++ instance was handed off without taking it. It then sends the call again. But a child can also
// exit with these reasons while it handles the call, and only its supervisor can tell.
//
// So the caller first calls supervisorring:may_repeat(Sup, Pid) on the child's node. It fails on
// `false`, asks again on `not_yet`, and repeats the call on `true` or if that node has gone.
#pragma once

#include <algorithm>
#include <cstddef>
#include <deque>

#include "supervisorring/term.h"

namespace supervisorring {

inline bool reads_as_undelivered(const Term& reason) {
  return reason.is_atom("noproc") ||
         (reason.is_tagged("shutdown", 2) && reason[1].is_tagged("moved", 2));
}

class AmbiguousExits {
 public:
  // Callers ask at once, so only the newest are kept.
  static constexpr std::size_t kCapacity = 10'000;

  // For a child that was in its supervisor's table, which an instance that was handed off is not.
  void note(const Term& pid, const Term& reason) {
    if (!reads_as_undelivered(reason)) return;
    if (pids_.size() == kCapacity) pids_.pop_front();
    pids_.push_back(pid);
  }

  bool contains(const Term& pid) const { return std::ranges::find(pids_, pid) != pids_.end(); }

 private:
  std::deque<Term> pids_;
};

}  // namespace supervisorring
