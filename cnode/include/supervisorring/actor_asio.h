// What a handler of an Actor can co_await on other threads: work on a pool, and Asio coroutines.
//
// The worker handles nothing else meanwhile, so that code may use the handler's variables and the
// worker's members. It must not use process() or the functions of durable.h. An exception there is
// thrown again in the handler. If the worker terminates, the code is asked to stop, and the
// worker's destruction waits for it.
//
// This header needs an installed Boost 1.78 or later.
#pragma once

#include <algorithm>
#include <boost/asio/awaitable.hpp>
#include <boost/asio/bind_cancellation_slot.hpp>
#include <boost/asio/cancellation_signal.hpp>
#include <boost/asio/co_spawn.hpp>
#include <boost/asio/post.hpp>
#include <boost/asio/thread_pool.hpp>
#include <boost/asio/use_awaitable.hpp>
#include <condition_variable>
#include <mutex>
#include <stop_token>
#include <thread>

#include "supervisorring/actor.h"

namespace supervisorring {
namespace detail {

// The pools are never destroyed: the end of the program must not wait for a job.
inline boost::asio::thread_pool& compute_pool() {
  static auto* const kPool = [] {
    auto* const pool = new boost::asio::thread_pool(0);
    start_offload_threads([pool] { pool->attach(); });
    return pool;
  }();
  return *kPool;
}
inline boost::asio::thread_pool& socket_pool() {
  static auto* const kPool = new boost::asio::thread_pool(1);
  return *kPool;
}

// One job, as the handler and the other thread share it. Its phases are queued, running and over,
// and a job that is cancelled while it is queued never runs.
template <class R>
class Job {
 public:
  // The other thread. False if the job has been cancelled.
  bool begin() {
    const std::lock_guard lock(mutex_);
    if (phase_ == Phase::queued) phase_ = Phase::running;
    return phase_ == Phase::running;
  }
  void finish() {
    {
      const std::lock_guard lock(mutex_);
      phase_ = Phase::over;
    }
    over_.notify_one();
    wake(Term());
  }

  // The handler. Returns when the other thread no longer uses anything of the handler.
  void cancel() {
    stop.request_stop();
    std::unique_lock lock(mutex_);
    over_.wait(lock, [this] { return phase_ != Phase::running; });
    phase_ = Phase::over;
  }

  TaskPromise<R> result;
  std::stop_source stop;
  std::function<void(Term)> wake;

 private:
  enum class Phase : std::uint8_t { queued, running, over };
  std::mutex mutex_;
  std::condition_variable over_;
  Phase phase_ = Phase::queued;
};

// `Start` posts the job to a pool.
template <class R, class Start>
class [[nodiscard]] Elsewhere {
 public:
  explicit Elsewhere(Start start) : start_(std::move(start)) {}
  Elsewhere(Elsewhere&&) noexcept = default;
  ~Elsewhere() {
    if (job_) job_->cancel();
  }

  bool await_ready() const { return false; }
  void await_suspend(std::coroutine_handle<> handler) {
    job_ = std::make_shared<Job<R>>();
    job_->wake =
        ActorBase::current().process().when_done([handler](const Answer&) { handler.resume(); });
    start_(job_);
  }
  R await_resume() {
    const auto job = std::move(job_);
    if (const auto exception = std::exchange(job->result.exception, nullptr))
      std::rethrow_exception(exception);
    return job->result.take();
  }

 private:
  Start start_;
  std::shared_ptr<Job<R>> job_;
};

template <class Function>
auto invoke_with(Function& function, const std::stop_token& stop) {
  if constexpr (std::is_invocable_v<Function&, std::stop_token>) return function(stop);
  else return function();
}

template <class R>
boost::asio::awaitable<void> keep_result(boost::asio::awaitable<R> work, TaskPromise<R>& result) {
  if constexpr (std::is_void_v<R>) co_await std::move(work);
  else result.return_value(co_await std::move(work));
}

// Runs on the thread of the socket pool, as every use of the signal does.
template <class R>
void spawn_cancellable(boost::asio::awaitable<R> work, const std::shared_ptr<Job<R>>& job) {
  namespace asio = boost::asio;
  const auto signal = std::make_shared<asio::cancellation_signal>();
  const auto on_stop =
      std::make_shared<std::stop_callback<std::function<void()>>>(job->stop.get_token(), [signal] {
        asio::post(socket_pool(), [signal] { signal->emit(asio::cancellation_type::terminal); });
      });
  auto done = [job, signal, on_stop](std::exception_ptr exception) {
    job->result.exception = std::move(exception);
    signal->slot().clear();
    // Asio destroys the frames of the coroutine after this handler.
    asio::post(socket_pool(), [job] { job->finish(); });
  };
  asio::co_spawn(socket_pool(), keep_result(std::move(work), job->result),
                 asio::bind_cancellation_slot(signal->slot(), std::move(done)));
}

}  // namespace detail

// Runs `function` on a pool with a thread for each usable core, and returns its result. A worker
// that terminates waits for it, so a long function should take a std::stop_token and check it.
//
//     #include <supervisorring/actor_asio.h>
//     using namespace supervisorring;
//
//     Task<double> harmonic_sum(int terms) {
//       co_return co_await offload([&](std::stop_token stop) {
//         double sum = 0;
//         for (int i = 1; i <= terms && !stop.stop_requested(); ++i) sum += 1.0 / i;
//         return sum;
//       });
//     }
template <class Function>
auto offload(Function function) {
  using R = decltype(detail::invoke_with(function, {}));
  auto start = [function = std::move(function)](std::shared_ptr<detail::Job<R>> job) mutable {
    auto run = detail::on_behalf_of_worker([&function, &own = *job] {
      if constexpr (std::is_void_v<R>) detail::invoke_with(function, own.stop.get_token());
      else own.result.return_value(detail::invoke_with(function, own.stop.get_token()));
    });
    boost::asio::post(detail::compute_pool(), [job = std::move(job), run = std::move(run)] {
      if (!job->begin()) return;
      try {
        run();
      } catch (...) { job->result.exception = std::current_exception(); }
      job->finish();
    });
  };
  return detail::Elsewhere<R, decltype(start)>(std::move(start));
}

// The executor for the sockets and timers of coroutines that on_asio() runs. All workers share its
// one thread, so that code must not block.
inline boost::asio::thread_pool::executor_type asio_executor() {
  return detail::socket_pool().get_executor();
}

// Runs an Asio coroutine on asio_executor(), and returns its result. If the worker terminates, the
// coroutine gets a terminal cancellation.
//
//     #include <boost/asio/ip/tcp.hpp>
//     #include <supervisorring/actor_asio.h>
//     using namespace supervisorring;
//     using boost::asio::ip::tcp;
//
//     boost::asio::awaitable<void> connect_to(tcp::endpoint peer) {
//       tcp::socket socket(asio_executor());
//       co_await socket.async_connect(peer, boost::asio::use_awaitable);
//     }
//     Task<> probe(tcp::endpoint peer) { co_await on_asio(connect_to(peer)); }
template <class R>
auto on_asio(boost::asio::awaitable<R> coroutine) {
  auto start = [coroutine = std::move(coroutine)](std::shared_ptr<detail::Job<R>> job) mutable {
    boost::asio::post(detail::socket_pool(), [job = std::move(job), work = &coroutine] {
      if (job->begin()) detail::spawn_cancellable(std::move(*work), job);
    });
  };
  return detail::Elsewhere<R, decltype(start)>(std::move(start));
}

}  // namespace supervisorring
