// Response<T>: the outcome of a request that a Client (client.h) has sent.
#pragma once

#include <coroutine>
#include <functional>
#include <memory>
#include <type_traits>
#include <utility>

#include "supervisorring/child_ref.h"

namespace supervisorring {
namespace detail {

class ResponseState;
const Answer& wait_for(ResponseState&);
void when_answered(ResponseState&, std::function<void()> then);
// Returns false, and does nothing, if the answer is there already.
bool resume_when_answered(ResponseState&, std::coroutine_handle<>);
// Calls `start`, and resumes the coroutines of this thread until `is_done`.
void run_coroutines(const std::function<void()>& start, const std::function<bool()>& is_done);

}  // namespace detail

// The request goes on if this is destroyed. Copies share the outcome, on any thread.
template <class T>
class [[nodiscard]] Response {
 public:
  explicit Response(std::shared_ptr<detail::ResponseState> state) : state_(std::move(state)) {}

  // Blocks until the request has ended, and returns its result. Throws std::logic_error if it would
  // block a client's own thread. Throws RequestFailed with the reason of Elixir's exit
  // (guides/reference/errors.md), or with one of these:
  //
  // - {bad_request, Text}: no handler of the server takes the request.
  // - {bad_reply, Text}: the reply is not a `T`.
  // - {no_member, Text}: the client has reached none of its members.
  // - `not_on_demand`: only a server on demand supports an option of the call.
  // - `closed`: the client has been destroyed.
  T get() const {
    return detail::result_of<T>(detail::failing_bad_request(detail::wait_for(*state_)));
  }

  // Calls the function when get() no longer blocks: at once, or on the client's thread. It must
  // neither block nor throw.
  //
  //     void print_later(const Response<int>& count) {
  //       count.then([](const Response<int>& done) {
  //         try {
  //           std::printf("%d\n", done.get());
  //         } catch (const RequestFailed& failure) { std::puts(failure.what()); }
  //       });
  //     }
  void then(std::function<void(const Response&)> function) const {
    detail::when_answered(*state_,
                          [self = *this, function = std::move(function)] { function(self); });
  }

  // `co_await` returns get(). The coroutine resumes in its sync_wait() or its Actor. One of another
  // library resumes on the client's thread, where it must not block.
  bool await_ready() const { return false; }
  bool await_suspend(std::coroutine_handle<> caller) const {
    return detail::resume_when_answered(*state_, caller);
  }
  T await_resume() const { return get(); }

 private:
  std::shared_ptr<detail::ResponseState> state_;
};

// Runs a coroutine on the calling thread, and returns its result. It may await Responses and Tasks.
//
//     Task<int> doubled(Response<int> count) { co_return 2 * co_await count; }
//     int ask(const ServerRef<>& counter) { return sync_wait(doubled(counter.call<int>("get"))); }
template <class T>
T sync_wait(Task<T> task) {
  detail::run_coroutines([&] { task.await_ready(); }, [&] { return task.is_done(); });
  return task.await_resume();
}

}  // namespace supervisorring
