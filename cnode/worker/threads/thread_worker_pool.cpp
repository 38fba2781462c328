#include "worker/threads/thread_worker_pool.h"

#include <algorithm>
#include <atomic>
#include <condition_variable>
#include <deque>
#include <iterator>
#include <list>
#include <map>
#include <span>
#include <utility>

namespace supervisorring {
namespace {

constexpr int kLooksBeforeSleep = 64;  // about 20 µs of yielding
constexpr std::chrono::milliseconds kLookoutInterval{1};

}  // namespace

// A thread of a queue.
struct ThreadWorkerPool::Seat {
  SystemThread thread;
  std::uint64_t turn = 0;     // the number of the one that it runs, or 0
  std::uint64_t seen = 0;     // the same at the lookout's last look
  std::uint64_t blocked = 0;  // the last turn in which it was found blocked
};

// Strands that wait for a turn, and the threads that take them.
struct ThreadWorkerPool::Queue {
  std::mutex mutex;
  std::condition_variable work_or_stop;
  std::deque<std::shared_ptr<Strand>> strands;
  std::atomic<std::size_t> size{0};
  unsigned sleeping = 0;
  bool for_one = false;  // for the strand `only`, with whom its thread ends
  std::weak_ptr<Strand> only;
  Strand* key = nullptr;                   // of `only` in own_queues
  std::condition_variable filled_or_stop;  // of the lookout
  bool lookout_sleeps = false;
  std::uint64_t taken = 0;  // turns begun
  unsigned in_turn = 0;     // threads that run one, or are held by it
  unsigned stand_ins = 0;   // threads beyond those that there should be
  std::list<Seat> seats;

  void push(std::shared_ptr<Strand> strand) { push(std::span(&strand, 1)); }
  void push(std::span<std::shared_ptr<Strand>> more) {
    bool wake, wake_lookout;
    {
      std::lock_guard lock(mutex);
      strands.insert(strands.end(), std::make_move_iterator(more.begin()),
                     std::make_move_iterator(more.end()));
      size.store(strands.size(), std::memory_order_release);
      wake = sleeping > 0;
      wake_lookout = std::exchange(lookout_sleeps, false);
    }
    if (wake && more.size() > 1) work_or_stop.notify_all();
    else if (wake) work_or_stop.notify_one();
    if (wake_lookout) filled_or_stop.notify_one();
  }
};

// Threads that are left behind may still use it, and keep it alive.
struct ThreadWorkerPool::Shared {
  ThreadProbe probe;
  std::atomic<bool> stopping{false};
  std::mutex mutex;
  std::map<Strand*, std::weak_ptr<Queue>> own_queues;
  std::vector<std::weak_ptr<Queue>> queues;
  bool shut_down_worked = true;
  bool shut_down = false;
};

ThreadWorkerPool::ThreadWorkerPool(unsigned threads, std::function<void()> wake, ThreadProbe probe)
    : StrandPool(std::move(wake)),
      shared_(std::make_shared<Shared>()),
      threads_(threads),
      common_(std::make_shared<Queue>()) {
  shared_->probe = probe;
  for (unsigned i = 0; i < threads; ++i) start_thread(common_);
  lookout_ = std::thread(&ThreadWorkerPool::look_out, this);
}

ThreadWorkerPool::~ThreadWorkerPool() { shut_down(std::chrono::seconds(1)); }

void ThreadWorkerPool::start_thread(const std::shared_ptr<Queue>& queue) {
  {
    std::lock_guard lock(shared_->mutex);
    if (shared_->stopping) return;
    std::erase_if(shared_->queues, [](const auto& known) { return known.expired(); });
    shared_->queues.push_back(queue);
  }
  crew_.start([shared = shared_, queue] { work(shared, queue); });
}

// Counts the threads that have been found blocked in their turn. Only one that has stayed in its
// turn since the last look is examined.
unsigned ThreadWorkerPool::count_blocked(Queue& queue, std::unique_lock<std::mutex>& lock) const {
  std::vector<Seat> suspects;
  for (Seat& seat : queue.seats)
    if (std::exchange(seat.seen, seat.turn) == seat.turn && seat.turn > seat.blocked)
      suspects.push_back(seat);
  if (!suspects.empty()) {
    lock.unlock();
    std::erase_if(suspects,
                  [this](const Seat& seat) { return !shared_->probe.is_blocked(seat.thread); });
    lock.lock();
  }
  unsigned blocked = 0;
  for (Seat& seat : queue.seats) {
    if (seat.turn == 0) continue;
    if (std::ranges::count(suspects, seat.turn, &Seat::turn) > 0) seat.blocked = seat.turn;
    if (seat.blocked == seat.turn) ++blocked;
  }
  return blocked;
}

// Starts threads that stand in. It wakes only while strands wait for a thread.
void ThreadWorkerPool::look_out() {
  Queue& queue = *common_;
  std::unique_lock lock(queue.mutex);
  std::uint64_t taken = 0;
  auto progress = std::chrono::steady_clock::now();
  while (!shared_->stopping) {
    while (queue.strands.empty() && !shared_->stopping) {
      queue.lookout_sleeps = true;
      queue.filled_or_stop.wait(lock);
    }
    queue.lookout_sleeps = false;
    if (queue.filled_or_stop.wait_for(lock, kLookoutInterval,
                                      [&] { return shared_->stopping.load(); }))
      return;
    const auto now = std::chrono::steady_clock::now();
    if (std::exchange(taken, queue.taken) != queue.taken) progress = now;
    const unsigned blocked = count_blocked(queue, lock);
    if (queue.in_turn < threads_ + queue.stand_ins) continue;
    // Those that wait may block too, so the number of threads doubles.
    const std::size_t wanted = queue.in_turn - blocked < threads_ ? blocked
                               : now - progress >= kPatience      ? 1
                                                                  : 0;
    const auto more = static_cast<unsigned>(
        std::min({wanted, queue.strands.size(), std::size_t{kMaxStandIns - queue.stand_ins}}));
    queue.stand_ins += more;
    lock.unlock();
    for (unsigned i = 0; i < more; ++i) start_thread(common_);
    lock.lock();
  }
}

void ThreadWorkerPool::schedule(std::shared_ptr<Strand> strand) {
  if (!strand->wants_own_thread()) {
    if (!keeps_quick_) return common_->push(std::move(strand));
    if (strand->is_quick()) return quick_.push_back(std::move(strand));
    scheduled_.push_back(std::move(strand));
    if (scheduled_.size() >= kHandedOver) hand_over();
    return;
  }
  std::shared_ptr<Queue> queue;
  bool fresh = false;
  {
    std::lock_guard lock(shared_->mutex);
    auto& known = shared_->own_queues[strand.get()];
    queue = known.lock();
    // There is none, or it is of an earlier strand at this address
    if (!queue || queue->only.lock() != strand) {
      fresh = true;
      queue = std::make_shared<Queue>();
      queue->for_one = true;
      queue->only = strand;
      queue->key = strand.get();
      known = queue;
    }
  }
  queue->push(strand);
  if (fresh) start_thread(queue);
}

void ThreadWorkerPool::work(const std::shared_ptr<Shared>& shared,
                            const std::shared_ptr<Queue>& queue) {
  const auto ended = [&] { return queue->for_one && queue->only.expired(); };
  std::shared_ptr<Strand> strand;
  std::unique_lock seating(queue->mutex);
  const auto seat = queue->seats.insert(queue->seats.end(), {shared->probe.self()});
  seating.unlock();
  for (bool is_new = true; !shared->stopping; is_new = false) {
    for (int i = 0; i < kLooksBeforeSleep && queue->size.load(std::memory_order_acquire) == 0; ++i)
      std::this_thread::yield();
    {
      std::unique_lock lock(queue->mutex);
      // Enough are free without this one.
      if (queue->stand_ins > queue->in_turn && (!is_new || queue->strands.empty())) {
        --queue->stand_ins;
        break;
      }
      while (queue->strands.empty() && !shared->stopping && !ended()) {
        ++queue->sleeping;
        // Nobody wakes this thread when the strand is gone
        if (queue->for_one) queue->work_or_stop.wait_for(lock, std::chrono::seconds(1));
        else queue->work_or_stop.wait(lock);
        --queue->sleeping;
      }
      if (queue->strands.empty() || shared->stopping) break;
      strand = std::move(queue->strands.front());
      queue->strands.pop_front();
      seat->turn = ++queue->taken;
      ++queue->in_turn;
      queue->size.store(queue->strands.size(), std::memory_order_release);
    }
    const auto start = std::chrono::steady_clock::now();
    const Strand::Next next = strand->run_turn();
    strand->note_turn(std::chrono::steady_clock::now() - start);
    if (next == Strand::Next::again) queue->push(std::move(strand));
    strand.reset();
    std::lock_guard lock(queue->mutex);
    --queue->in_turn;
    seat->turn = 0;
  }
  seating.lock();
  queue->seats.erase(seat);
  seating.unlock();
  std::lock_guard lock(shared->mutex);
  if (const auto known = shared->own_queues.find(queue->key);
      known != shared->own_queues.end() && known->second.lock() == queue) {
    shared->own_queues.erase(known);
  }
}

void ThreadWorkerPool::hand_over() {
  if (scheduled_.empty()) return;
  common_->push(std::span(scheduled_));
  scheduled_.clear();
}

std::shared_ptr<Strand> ThreadWorkerPool::take_quick() {
  if (quick_.empty()) return nullptr;
  std::shared_ptr<Strand> strand = std::move(quick_.front());
  quick_.pop_front();
  return strand;
}

std::chrono::steady_clock::time_point ThreadWorkerPool::run_quick(
    std::shared_ptr<Strand> strand, std::chrono::steady_clock::time_point now) {
  const Strand::Next next = strand->run_turn();
  const auto end = std::chrono::steady_clock::now();
  strand->note_turn(end - now);
  if (next == Strand::Next::again) common_->push(std::move(strand));
  return end;
}

void ThreadWorkerPool::give_up_quick() {
  for (auto& strand : std::exchange(quick_, {})) common_->push(std::move(strand));
}

unsigned ThreadWorkerPool::running_threads() const { return crew_.running(); }

bool ThreadWorkerPool::shut_down(std::chrono::milliseconds grace) {
  std::unique_lock lock(shared_->mutex);
  if (shared_->shut_down) return shared_->shut_down_worked;
  shared_->shut_down = true;
  shared_->stopping = true;
  const auto queues = shared_->queues;
  lock.unlock();
  for (const auto& known : queues) {
    if (const auto queue = known.lock()) {
      std::lock_guard queue_lock(queue->mutex);
      queue->work_or_stop.notify_all();
      queue->filled_or_stop.notify_all();
    }
  }
  lookout_.join();
  const bool all_ended = crew_.join(grace);
  lock.lock();
  return shared_->shut_down_worked = all_ended;
}

}  // namespace supervisorring
