#include "worker/child/strand_home.h"

#include <utility>

#include "worker/child/child_strand.h"

namespace supervisorring {

void StrandHome::add_done(Done what) {
  std::lock_guard lock(mutex);
  if (over) return;
  done.push_back(std::move(what));
  if (done.size() == 1) pool.add_ready(janitor);
}

void StrandHome::hand_on_done() {
  std::vector<Done> taken;
  {
    std::lock_guard lock(mutex);
    taken.swap(done);
  }
  for (Done& each : taken)
    if (const auto child = each.child.lock())
      child->push(child_event::Succeeded{each.request, std::move(each.value)});
}

}  // namespace supervisorring
