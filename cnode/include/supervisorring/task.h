// Task<T>: the result type of a coroutine in an Actor (actor.h).
//
// A task starts when it is awaited and always runs in its worker, so it needs no locks. To destroy
// a suspended task cancels it: its local variables are destroyed, and it is never resumed.
#pragma once

#include <coroutine>
#include <exception>
#include <optional>
#include <utility>

namespace supervisorring {
namespace detail {

struct TaskPromiseBase {
  struct Final : std::suspend_always {
    template <class Promise>
    std::coroutine_handle<> await_suspend(std::coroutine_handle<Promise> task) const noexcept {
      return task.promise().awaiting;
    }
  };

  std::suspend_always initial_suspend() const noexcept { return {}; }
  Final final_suspend() const noexcept { return {}; }
  void unhandled_exception() { exception = std::current_exception(); }

  std::coroutine_handle<> awaiting = std::noop_coroutine();
  std::exception_ptr exception;
};

template <class T>
struct TaskPromise : TaskPromiseBase {
  template <class From = T>
  void return_value(From&& result) {
    value.emplace(std::forward<From>(result));
  }
  T take() { return *std::move(value); }

  std::optional<T> value;
};

template <>
struct TaskPromise<void> : TaskPromiseBase {
  void return_void() const {}
  void take() const {}
};

}  // namespace detail

template <class T = void>
class [[nodiscard]] Task {
 public:
  using Value = T;
  struct promise_type : detail::TaskPromise<T> {
    Task get_return_object() { return Task(Handle::from_promise(*this)); }
  };

  Task(Task&& other) noexcept : handle_(std::exchange(other.handle_, nullptr)) {}
  Task& operator=(Task&&) = delete;
  ~Task() {
    if (handle_) handle_.destroy();
  }

  // Runs the task up to its first suspension. One that finishes at once does not suspend its
  // caller, so a loop over such tasks does not grow the stack, even without optimization.
  bool await_ready() {
    handle_.resume();
    return is_done();
  }
  void await_suspend(std::coroutine_handle<> caller) { handle_.promise().awaiting = caller; }
  T await_resume() {
    if (handle_.promise().exception) std::rethrow_exception(handle_.promise().exception);
    return handle_.promise().take();
  }
  bool is_done() const { return handle_.done(); }

 private:
  using Handle = std::coroutine_handle<promise_type>;
  explicit Task(Handle handle) : handle_(handle) {}
  Handle handle_;
};

}  // namespace supervisorring
