#include "program/net/busy_connections.h"

#include <algorithm>
#include <chrono>
#include <thread>

namespace supervisorring {
namespace {

// With more connections the io_context serves many at once, and asking it costs little for each.
constexpr std::size_t kBusyConnections = 4;
constexpr unsigned kAllEvery = 32;  // batches; then all other connections have their turn
// This is about what a sleep and a wake-up cost. It is a time and not a number of reads, because
// fast system calls would otherwise end the wait before a caller's next request can arrive.
constexpr std::chrono::microseconds kLookBeforeSleep{50};
// So many bytes are no crowd of calls: whoever handles them needs the processor.
constexpr std::size_t kBulk = 128 * 1024;
// Measured with 16 to 256 callers on one BEAM.
constexpr std::size_t kGatherFrom = 300;  // bytes: some two calls
constexpr std::chrono::nanoseconds kGatherPerByte{15};
constexpr std::chrono::nanoseconds kGatherAtMost{120'000};
constexpr int kMostCredit = 16;
constexpr unsigned kTryEvery = 32;

}  // namespace

bool BusyConnections::Habit::now() { return credit_ > 0 || ++refusals_ % kTryEvery == 0; }
void BusyConnections::Habit::paid(bool did) {
  credit_ = did ? std::min(credit_ + 2, kMostCredit) : std::max(credit_ - 1, 0);
}

bool BusyConnections::look(const std::atomic<bool>& interrupted) {
  if (busy_.empty() || ++looks_ % kAllEvery == 0 || !looking_.now()) return false;

  const auto until = std::chrono::steady_clock::now() + kLookBeforeSleep;
  while (!interrupted.load(std::memory_order_relaxed)) {
    read();
    if (batch_bytes_ > 0) {
      looking_.paid(true);
      return true;
    }
    if (std::chrono::steady_clock::now() >= until) break;
    std::this_thread::yield();
  }
  looking_.paid(false);
  return false;
}

void BusyConnections::end_batch() {
  if (batch_bytes_ >= kBulk) {
    clear();
    std::this_thread::yield();
  } else if (batch_bytes_ >= kGatherFrom && gathering_.now()) {
    gather();
  }
}

// The more there was already, the longer.
void BusyConnections::gather() {
  const std::size_t before = batch_bytes_;
  std::this_thread::sleep_for(
      std::min(kGatherPerByte * static_cast<std::int64_t>(before), kGatherAtMost));
  read();
  gathering_.paid(batch_bytes_ >= before + before / 8);
}

void BusyConnections::read() {
  for (std::size_t i = 0; i < busy_.size(); ++i) {
    const auto connection = busy_[i];  // reading may take it out of the list
    connection->read_now();
  }
}

bool BusyConnections::has_room_for(ConnectionId id) const {
  return busy_.size() < kBusyConnections &&
         std::ranges::none_of(busy_, [id](const auto& each) { return each->id() == id; });
}

void BusyConnections::remove(ConnectionId id) {
  std::erase_if(busy_, [id](const auto& connection) { return connection->id() == id; });
}

}  // namespace supervisorring
