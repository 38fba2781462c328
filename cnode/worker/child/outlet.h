// Outlet: passes on what a C++ child casts by id or publishes, in its order and at most once.
//
// Each takes a request to a node, and requests may overtake each other. So only one is open at a
// time, and the child's other requests wait behind what it has emitted before them. The casts that
// have gathered meanwhile for the same child share a request, and so do messages to one topic.
#pragma once

#include <deque>
#include <variant>
#include <vector>

#include "otp/node/process.h"
#include "worker/child/child_actions.h"
#include "worker/child/native_process.h"

namespace supervisorring {

class Outlet {
 public:
  // `beams` outlives this object, which lives as long as the child's process. `emptied` runs there.
  Outlet(const NativeRuntime::Beams& beams, SupervisedChild child, ProcessWork emptied)
      : beams_(beams), child_(std::move(child)), emptied_(std::move(emptied)) {}

  using Item = std::variant<child_action::CastChild, child_action::Publish, ProcessWork>;
  void add(ProcessContext&, Item);
  bool is_busy() const { return is_busy_; }
  // The child is to handle no message until the outlet is empty.
  bool is_full() const;

 private:
  void go_on(ProcessContext&);
  void cast(ProcessContext&, const child_action::CastChild&);
  // After a success this node has cached the child's place, so the next casts can go together.
  void after_cast(ProcessContext&, const Term& child, const CallResult& last);
  std::vector<Term> next_casts_to(const Term& child) const;
  void publish(ProcessContext&, const Term& topic, const Term& messages, std::vector<Term> beams,
               const Term& why_not);
  void warn(ProcessContext&, const std::string& what, const Term& reason);

  const NativeRuntime::Beams& beams_;
  const SupervisedChild child_;
  const ProcessWork emptied_;
  std::deque<Item> waiting_;
  bool is_busy_ = false;     // A request is open. Nothing waits otherwise.
  std::size_t refused_ = 0;  // So many of the next casts go singly, since their batch was refused.
  Instant next_warning_{};
};

}  // namespace supervisorring
