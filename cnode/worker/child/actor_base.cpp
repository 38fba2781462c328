#include "supervisorring/actor_base.h"

#include <algorithm>
#include <stdexcept>

#include "worker/child/child_strand.h"
#include "worker/child/fault.h"
#include "worker/threads/running_child.h"
#include "worker/threads/thread_crew.h"
#include "worker/threads/usable_cores.h"

namespace supervisorring {

std::function<void()> detail::on_behalf_of_worker(std::function<void()> work) {
  return [&strand = ChildStrand::running(), work = std::move(work)] {
    const RunningChild::Turn turn(strand);
    const RunningChild::Callback callback(kOffloadCallback);
    work();
  };
}

// With one thread, a single long job would hold up all others.
void detail::start_offload_threads(const std::function<void()>& body) {
  ThreadCrew crew;  // It leaves its threads running.
  for (unsigned left = std::max(usable_cores_of_node().load(), 2U); left > 0; --left)
    crew.start(body);
}

ActorBase& ActorBase::current() {
  ActorBase* const actor = ChildStrand::running().actor();
  if (actor == nullptr) throw std::logic_error("co_await was used in a worker that is no Actor");
  return *actor;
}

void ActorBase::after_delay(detail::AnyDuration delay, Continuation then) {
  ChildStrand& strand = ChildStrand::running();
  strand.act(child_action::StartTimer{strand.await(std::move(then)), detail::saturated(delay)});
}

void ActorBase::after_checkpoint(Continuation then) {
  ChildStrand::running().checkpoint_now(std::move(then));
}

void ActorBase::reply_after_checkpoint(const std::optional<From>& from, Term value) {
  if (!from) return checkpoint();
  ChildStrand::running().runner().checkpoint(child_action::Reply{from->term, std::move(value)});
}

void ActorBase::note_handler(bool only_reads, bool is_coroutine) {
  ServerRunner* const runner =
      ChildStrand::runs_any() ? ChildStrand::running().server_runner() : nullptr;
  if (runner != nullptr) runner->note_handler(only_reads, is_coroutine);
}

bool ActorBase::refuse_delivery(std::string_view why) {
  if (!detail::is_delivery()) return false;
  ChildStrand::running().server_runner()->refuse_delivery(tuple(atom("bad_request"), binary(why)));
  return true;
}

void ActorBase::run(Task<> handler) {
  if (handler_) throw std::logic_error("a handler was started while another one is suspended");
  ChildStrand::running().before_coroutine();
  handler_.emplace(std::move(handler)).await_ready();
  continued();
}

void ActorBase::continued() {
  if (!handler_ || !handler_->is_done()) return;
  Task<> finished = *std::move(handler_);
  handler_.reset();
  finished.await_resume();
}

}  // namespace supervisorring
