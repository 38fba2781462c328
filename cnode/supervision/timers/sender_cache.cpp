#include "supervision/timers/sender_cache.h"

#include <algorithm>
#include <cstddef>
#include <unordered_map>
#include <vector>

namespace supervisorring {
namespace {

// It bounds the memory in a burst of receipts. A busy sender is then read once among so many.
constexpr std::size_t kMaxCachedSenders = 8'192;

}  // namespace

struct SenderCache::Reading {
  enum class Phase : std::uint8_t { open, done, failed };

  void take(const std::vector<MessageRow>& messages) {
    for (const MessageRow& row : messages) {
      const std::int64_t counter = row.id.counter;
      std::int64_t& known =
          lowest.try_emplace(tuple(row.queue.target(), row.id.origin), counter).first->second;
      known = std::min(known, counter);
    }
  }
  bool needs(const Receipt& receipt) const {
    const auto found = lowest.find(tuple(receipt.target, receipt.origin));
    return phase == Phase::failed || (found != lowest.end() && found->second <= receipt.counter);
  }

  Instant expires{};
  Phase phase = Phase::open;
  std::unordered_map<Term, std::int64_t> lowest;  // counters, by {Target, Origin}
  std::vector<std::pair<Receipt, Then>> waiting;
};

void SenderCache::check(ProcessContext& context, const Receipt& receipt, const Then& then) {
  expire(context.time().now);
  if (const auto found = readings_.find(receipt.sender); found != readings_.end()) {
    Reading& reading = *found->second;
    if (reading.phase == Reading::Phase::open) reading.waiting.emplace_back(receipt, then);
    else then(context, reading.needs(receipt));
    return;
  }
  const auto reading = std::make_shared<Reading>();
  reading->expires = context.time().now + kMaxAge;
  reading->waiting.emplace_back(receipt, then);
  readings_[receipt.sender] = reading;
  read_(context, receipt.sender, [reading](ProcessContext& own, const auto& messages) {
    reading->phase = messages ? Reading::Phase::done : Reading::Phase::failed;
    if (messages) reading->take(*messages);
    for (const auto& [asked, answer] : std::exchange(reading->waiting, {}))
      answer(own, reading->needs(asked));
  });
}

void SenderCache::expire(Instant now) {
  while (!readings_.empty() &&
         (readings_.size() > kMaxCachedSenders || readings_.begin()->second->expires <= now))
    readings_.erase(Term(readings_.begin()->first));
}

}  // namespace supervisorring
