#include "storage/embedded/repairs.h"

namespace supervisorring::store {

namespace {

// Each attempt may bring 1 MiB from each member. Reads are not held to this limit.
constexpr std::size_t kMaxAttemptsUnasked = 64;
constexpr std::size_t kMaxRememberedKeys = 100'000;

}  // namespace

bool Repairs::is_good(const Key& key) {
  return !copy_.inspect(*copy_.table().find(key)).is_damaged();
}

void Repairs::begin(const Key& key, Instant now) {
  if (attempts_.contains(key)) return;
  Attempt attempt{now + kAwaitRepair, {}, !is_good(key)};
  for (const auto& [member, peer] : peers_.all)
    if (attempt.was_damaged && peer.is_whole()) {
      attempt.awaited.insert(member);
      peers_.send(member, Repair{key});
    }
  attempts_.emplace(key, std::move(attempt));
}

void Repairs::received(const Member& member, const Copy& copy) {
  const auto attempt = attempts_.find(copy.record.key);
  if (attempt == attempts_.end()) return;
  if (copy_.take(copy)) attempt->second.awaited.erase(member);
}

void Repairs::changed(const Key& key) {
  const auto attempt = attempts_.find(key);
  const bool is_awaited = attempt != attempts_.end() && attempt->second.was_damaged;
  if (!(is_awaited || damaged_.contains(key)) || !is_good(key)) return;
  damaged_.erase(key);
  if (is_awaited) attempt->second.awaited.clear();
}

void Repairs::step(Instant now) {
  for (const Key& key : copy_.take_suspects()) {
    if (damaged_.contains(key)) continue;
    if (attempts_.size() < kMaxAttemptsUnasked) begin(key, now);
    else if (!attempts_.contains(key) && damaged_.size() < kMaxRememberedKeys) damaged_.insert(key);
  }
  for (auto next = attempts_.begin(); next != attempts_.end();) {
    const auto attempt = next++;
    std::erase_if(attempt->second.awaited, [&](const Member& each) { return !peers_.heard(each); });
    if (peers_.bring_copy_of(attempt->first)) attempt->second.until = now + kAwaitRepair;
    if (!attempt->second.awaited.empty() && now < attempt->second.until) continue;
    const auto over = attempts_.extract(attempt);
    RepairEnded& ended = ended_.emplace_back(RepairEnded{over.key(), false, false});
    ended.is_good = is_good(ended.key);
    if (ended.is_good) {
      damaged_.erase(ended.key);
      ended.is_news = over.mapped().was_damaged;
      repaired_ += ended.is_news ? 1 : 0;
    } else if (damaged_.size() < kMaxRememberedKeys) {
      ended.is_news = damaged_.insert(ended.key).second;
    }
  }
}

void Repairs::tick(Instant now) {
  for (const auto& [key, attempt] : attempts_) {
    if (peers_.bring_copy_of(key)) continue;
    for (const Member& member : attempt.awaited) peers_.send(member, Repair{key});
  }
  for (std::size_t left = std::min(damaged_.size(), kMaxAttemptsUnasked / 8); left > 0; --left) {
    const auto next = damaged_.upper_bound(retried_);
    retried_ = next == damaged_.end() ? *damaged_.begin() : *next;
    begin(retried_, now);
  }
}

}  // namespace supervisorring::store
