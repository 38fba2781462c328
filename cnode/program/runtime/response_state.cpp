#include "program/runtime/response_state.h"

#include <deque>
#include <memory>
#include <stdexcept>
#include <utility>

#include "supervisorring/response.h"
#include "worker/child/child_strand.h"

namespace supervisorring::detail {
namespace {

// The coroutines of one sync_wait() whose responses have come.
class ReadyCoroutines {
 public:
  void push(std::coroutine_handle<> coroutine) {
    const std::lock_guard lock(mutex_);
    ready_.push_back(coroutine);
    pushed_.notify_one();
  }
  std::coroutine_handle<> pop() {
    std::unique_lock lock(mutex_);
    pushed_.wait(lock, [this] { return !ready_.empty(); });
    const std::coroutine_handle<> first = ready_.front();
    ready_.pop_front();
    return first;
  }

 private:
  std::mutex mutex_;
  std::condition_variable pushed_;
  std::deque<std::coroutine_handle<>> ready_;
};

thread_local std::shared_ptr<ReadyCoroutines> coroutines_of_thread;
thread_local bool thread_is_answering = false;

void refuse_to_block_client() {
  if (thread_is_answering)
    throw std::logic_error("a response was waited for on a client's own thread: use then()");
}

}  // namespace

void ResponseState::answer(Answer answer) {
  std::unique_lock lock(mutex_);
  answer_ = std::move(answer);
  const auto waiters = std::exchange(waiters_, {});
  lock.unlock();
  answered_.notify_all();
  const bool was_answering = std::exchange(thread_is_answering, true);
  std::invoke([&]() noexcept {
    for (const auto& waiter : waiters) waiter();
  });
  thread_is_answering = was_answering;
}

const Answer& ResponseState::wait() {
  std::unique_lock lock(mutex_);
  if (!answer_) refuse_to_block_client();
  answered_.wait(lock, [this] { return answer_.has_value(); });
  return *answer_;
}

bool ResponseState::add_waiter(std::function<void()> waiter) {
  const std::lock_guard lock(mutex_);
  if (!answer_) waiters_.push_back(std::move(waiter));
  return !answer_;
}

const Answer& wait_for(ResponseState& state) { return state.wait(); }

void when_answered(ResponseState& state, std::function<void()> then) {
  if (!state.add_waiter(then)) then();
}

bool resume_when_answered(ResponseState& state, std::coroutine_handle<> caller) {
  if (coroutines_of_thread)
    return state.add_waiter([ready = coroutines_of_thread, caller] { ready->push(caller); });
  if (!ChildStrand::runs_any()) return state.add_waiter([caller] { caller.resume(); });
  const auto done = ChildStrand::running().when_done([caller](const Answer&) { caller.resume(); });
  when_answered(state, [done] { done(Term()); });
  return true;
}

// A Task keeps its exception, so none passes through here.
void run_coroutines(const std::function<void()>& start, const std::function<bool()>& is_done) {
  refuse_to_block_client();
  const auto ready = std::make_shared<ReadyCoroutines>();
  const auto outer = std::exchange(coroutines_of_thread, ready);
  for (start(); !is_done();) ready->pop().resume();
  coroutines_of_thread = outer;
}

}  // namespace supervisorring::detail
