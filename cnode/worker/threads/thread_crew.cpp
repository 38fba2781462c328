#include "worker/threads/thread_crew.h"

#include <pthread.h>
#include <sys/mman.h>

#include <algorithm>
#include <array>
#include <condition_variable>
#include <list>
#include <mutex>
#include <system_error>
#include <utility>
#include <vector>

namespace supervisorring {
namespace {

// This is the usual size with glibc. A thread gets 512 KiB on macOS, and 128 KiB with musl.
constexpr std::size_t kLeastStackBytes = std::size_t{8} << 20;

// The thread's own variables lie above its stack, and the fault handler needs them. An overrun of a
// buffer faults at these pages first. They stay readable for a leak checker.
class OverrunBarrier {
 public:
  OverrunBarrier() { protect(PROT_READ); }  // NOLINT(cppcoreguidelines-pro-type-member-init)
  ~OverrunBarrier() { protect(PROT_READ | PROT_WRITE); }
  OverrunBarrier(const OverrunBarrier&) = delete;
  OverrunBarrier& operator=(const OverrunBarrier&) = delete;

 private:
  static constexpr std::size_t kBytes = std::size_t{64} << 10;  // No system has larger pages.

  void protect(int access) {
    void* first = room_.data();
    std::size_t size = room_.size();
    ::mprotect(std::align(kBytes, kBytes, first, size), kBytes, access);
  }

  std::array<char, 2 * kBytes> room_;  // It is never touched, and so takes no memory.
};

void* run_thread_body(void* body) {
  const std::unique_ptr<std::function<void()>> owned(static_cast<std::function<void()>*>(body));
  OverrunBarrier barrier;  // NOLINT(misc-const-correctness): it has to be on the stack
  (*owned)();
  return nullptr;
}

// std::thread cannot set the size of a stack. This throws as its constructor does.
pthread_t start_with_large_stack(std::function<void()> body) {
  pthread_attr_t attributes;
  std::size_t usual_bytes = 0;
  ::pthread_attr_init(&attributes);
  ::pthread_attr_getstacksize(&attributes, &usual_bytes);
  ::pthread_attr_setstacksize(&attributes, std::max(usual_bytes, kLeastStackBytes));

  pthread_t thread{};
  auto* const passed = new std::function<void()>(std::move(body));
  const int error = ::pthread_create(&thread, &attributes, run_thread_body, passed);
  ::pthread_attr_destroy(&attributes);
  if (error == 0) return thread;

  delete passed;
  throw std::system_error(error, std::generic_category());
}

}  // namespace

struct ThreadCrew::Shared {
  std::mutex mutex;
  std::condition_variable one_ended;
  std::list<pthread_t> running;
  std::vector<pthread_t> ended;  // have nothing to do any more but to end
};

ThreadCrew::ThreadCrew() : shared_(std::make_shared<Shared>()) {}

ThreadCrew::~ThreadCrew() {
  join(std::chrono::milliseconds(0));
  std::lock_guard lock(shared_->mutex);
  for (pthread_t thread : shared_->running) ::pthread_detach(thread);
  for (pthread_t thread : shared_->ended) ::pthread_detach(thread);
}

void ThreadCrew::start(std::function<void()> what) {
  std::vector<pthread_t> ended;
  {
    std::lock_guard lock(shared_->mutex);
    std::list<pthread_t> added(1);  // It joins `running` only if the thread starts.
    const auto self = added.begin();
    *self = start_with_large_stack([shared = shared_, self, what = std::move(what)]() mutable {
      what();
      what = nullptr;
      std::lock_guard end(shared->mutex);
      shared->ended.push_back(*self);
      shared->running.erase(self);
      shared->one_ended.notify_all();
    });
    shared_->running.splice(shared_->running.end(), added);
    ended.swap(shared_->ended);
  }
  for (pthread_t thread : ended) ::pthread_join(thread, nullptr);
}

unsigned ThreadCrew::running() const {
  std::lock_guard lock(shared_->mutex);
  return static_cast<unsigned>(shared_->running.size());
}

bool ThreadCrew::join(std::chrono::milliseconds grace) {
  std::unique_lock lock(shared_->mutex);
  const bool all =
      shared_->one_ended.wait_for(lock, grace, [this] { return shared_->running.empty(); });
  std::vector<pthread_t> ended = std::exchange(shared_->ended, {});
  lock.unlock();
  for (pthread_t thread : ended) ::pthread_join(thread, nullptr);
  return all;
}

}  // namespace supervisorring
