// PostBox: work that one process of this node hands to another.
//
// The owner calls open() when it starts and handle() for each message. Others put() closures, which
// run in the owner's context, in the order of puts. A closure never runs when the owner is gone.
#pragma once

#include <deque>
#include <type_traits>
#include <utility>

#include "otp/node/process.h"
#include "otp/util/shared_function.h"

namespace supervisorring {

class PostBox {
 public:
  using Work = SharedFunction<void(ProcessContext&)>;

  // ---- the owner ------------------------------------------------------------------------------
  void open(const Term& pid) { pid_ = pid, work_.clear(), is_signalled_ = false; }
  void close() { pid_ = Term(), work_.clear(), is_signalled_ = false; }
  // True: `message` said that something is in the box, and that has been done. Each piece of
  // work is a turn of `owner`, if that is given.
  bool handle(ProcessContext& context, const Term& message, Process* owner = nullptr) {
    if (!message.is_atom(kPost) && !message.is_tagged(kEvent, 2)) return false;
    std::deque<Work> work;
    work.swap(work_);
    is_signalled_ = false;
    for (Work& each : work) {
      each(context);
      if (owner != nullptr) owner->turn_ended(context);
    }
    return true;
  }

  // ---- the others -----------------------------------------------------------------------------
  bool is_open() const { return pid_.is_pid(); }
  const Term& pid() const { return pid_; }
  void put(ProcessContext& from, Work work) {
    if (!is_open()) return;
    work_.push_back(std::move(work));
    if (!std::exchange(is_signalled_, true)) from.send(pid_, atom(kPost));
  }
  // Sends the owner {'$supervisorring_event', Name}. The owner reads the current state itself, so
  // nothing is sent while an earlier message of this box is still in its mailbox.
  template <class Event>
  requires std::is_enum_v<Event>
  void notify(ProcessContext& from, Event event) {
    if (is_open() && !std::exchange(is_signalled_, true))
      from.send(pid_, tuple(atom(kEvent), atom(event_name(event))));
  }

 private:
  static constexpr const char* kPost = "$supervisorring_post";
  static constexpr const char* kEvent = "$supervisorring_event";

  Term pid_;
  bool is_signalled_ = false;
  std::deque<Work> work_;
};

}  // namespace supervisorring
