// PostBox: work that one process of this node hands to another.
//
// The owner calls open() when it starts and handle() for each message. Others put() closures, which
// run in the owner's context, in the order of puts. A closure never runs when the owner is gone.
#pragma once

#include <deque>
#include <functional>

#include "otp/node/process.h"

namespace supervisorring {

class PostBox {
 public:
  using Work = std::function<void(ProcessContext&)>;

  // ---- the owner ------------------------------------------------------------------------------
  void open(const Term& pid) { pid_ = pid, work_.clear(); }
  void close() { pid_ = Term(), work_.clear(); }
  // True: `message` said that something is in the box, and that has been done.
  bool handle(ProcessContext& context, const Term& message) {
    if (!message.is_atom("$supervisorring_post")) return false;
    std::deque<Work> work;
    work.swap(work_);
    for (Work& each : work) each(context);
    return true;
  }

  // ---- the others -----------------------------------------------------------------------------
  bool is_open() const { return pid_.is_pid(); }
  const Term& pid() const { return pid_; }
  void put(ProcessContext& from, Work work) {
    if (!is_open()) return;
    work_.push_back(std::move(work));
    if (work_.size() == 1) from.send(pid_, atom("$supervisorring_post"));
  }

 private:
  Term pid_;
  std::deque<Work> work_;
};

}  // namespace supervisorring
