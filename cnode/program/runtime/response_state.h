// ResponseState: what the copies of a Response (supervisorring/response.h) share with the client.
#pragma once

#include <condition_variable>
#include <functional>
#include <mutex>
#include <optional>
#include <vector>

#include "supervisorring/gen_server.h"

namespace supervisorring::detail {

// Any thread may use it. Invariant: the answer is set once, and then never changes.
class ResponseState {
 public:
  // Runs the functions that wait, on this thread.
  void answer(Answer);
  const Answer& wait();
  // Returns false, and drops the function, if the answer is there already.
  bool add_waiter(std::function<void()>);

 private:
  std::mutex mutex_;
  std::condition_variable answered_;
  std::optional<Answer> answer_;
  std::vector<std::function<void()>> waiters_;
};

}  // namespace supervisorring::detail
