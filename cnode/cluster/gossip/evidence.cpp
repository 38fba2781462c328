#include "cluster/gossip/evidence.h"

#include <algorithm>
#include <utility>

namespace supervisorring {

void Evidence::forget(const Term& node) {
  peers_.erase(node);
  pids_.erase(node);
  troubles_.erase(node);
  suspicions_.erase(node);
}

// ---- connections ----------------------------------------------------------------------------

void Evidence::connected(const Term& node) {
  Peer& peer = peers_[node];
  peer.connected = true;
  peer.reconnecting = false;
  connect_at_.erase(node);
}

bool Evidence::disconnected(const Term& node) {
  Peer* const peer = peers_.find(node);
  if (!peer) return false;
  peer->is_ours = false;
  pids_.erase(node);
  const bool was_connected = std::exchange(peer->connected, false);
  if (was_connected) end_life(node);
  return was_connected;
}

// A closed connection proves nothing. Connections also close when two that were opened at once
// resolve, and when anybody calls Node.disconnect/1.
Evidence::Next Evidence::after_disconnect(const Term& node, bool was_connected, Instant now) {
  if (!was_connected && connect_at_.contains(node)) return Next::wait;
  const auto known = troubles_.find(node);
  const bool tried = known != troubles_.end() && known->second.reconnected > now - kRetryPause;
  if (!was_connected && (tried || !just_woke(now))) return Next::give_up;

  Trouble& trouble = troubles_[node];
  trouble.reconnected = now;
  if (!tried || !trouble.closing_since) trouble.closing_since = now;
  if (!tried) {
    peers_[node].reconnecting = true;
    return Next::reconnect;
  }

  // Each closure voids the awaited acks, so missing() would never name this member.
  if (now - *trouble.closing_since >= kSilenceAmidClosures) return Next::give_up;
  connect_at_[node] = now + kReopenPause;
  return Next::wait;
}

void Evidence::set_ours(const Term& node) {
  peers_[node].is_ours = true;
  if (const auto trouble = troubles_.find(node); trouble != troubles_.end())
    trouble->second.closing_since.reset();
}

bool Evidence::may_connect(const Term& node, Instant now) {
  const Peer& peer = peers_[node];
  if (peer.connected || peer.reconnecting) return false;
  const auto trouble = troubles_.find(node);
  if (trouble == troubles_.end()) return true;
  const Duration pause = patience(node, kRetryPause);
  if (trouble->second.failed <= now - pause) return true;
  connect_at_[node] = trouble->second.failed + pause;
  return false;
}

std::vector<Term> Evidence::due_connects(Instant now) {
  std::vector<Term> due;
  for (const auto& [node, at] : connect_at_)
    if (at <= now) due.push_back(node);
  for (const Term& node : due) connect_at_.erase(node);
  return due;
}

// ---- signs of life --------------------------------------------------------------------------

bool Evidence::heard(const Term& node, Instant now) {
  peers_[node].heard = now;
  if (const auto trouble = troubles_.find(node); trouble != troubles_.end()) {
    trouble->second.failures = 0;
    trouble->second.closing_since.reset();
  }
  return suspicions_.erase(node) > 0;
}

void Evidence::gossiped(const Term& pid, const MapSetForm& form) {
  const Term& node = pid.node();
  const Term* known = pids_.find(node);
  if (known && known->creation() != pid.creation()) end_life(node);
  peers_[node].form = form;
  pids_[node] = pid;
}

// What was heard and awaited belongs to an earlier life of that name.
void Evidence::end_life(const Term& node) {
  peers_[node].heard = kNever;
  suspicions_.erase(node);
  std::erase_if(awaited_, [&](const Awaited& awaited) { return awaited.node == node; });
}

bool Evidence::is_heard(const Term& node, Instant now) const {
  return is_connected(node) && !is_suspected(node) &&
         (peer(node).heard >= now - kHeardRecently || peer(node).is_ours);
}

// ---- questions ------------------------------------------------------------------------------

bool Evidence::ask(const Term& node) {
  Peer& peer = peers_[node];
  if (peer.asked) return false;
  peer.asked = true;
  peer.removed_since = false;
  return true;
}

void Evidence::removed_elsewhere(const Term& node) {
  Peer* const peer = peers_.find(node);
  if (peer && peer->asked) peer->removed_since = true;
}

bool Evidence::answered(const Term& node) {
  Peer* const peer = peers_.find(node);
  if (!peer) return false;
  peer->asked = false;
  return std::exchange(peer->removed_since, false);
}

// ---- silence --------------------------------------------------------------------------------

void Evidence::await_ack(Term reference, const Term& node, Instant now) {
  if (awaited_.size() >= kMaxAwaitedAcks) awaited_.erase(awaited_.begin());
  awaited_.push_back({std::move(reference), node, now});
}

std::optional<Term> Evidence::acked(const Term& reference) {
  const auto found = std::ranges::find(awaited_, reference, &Awaited::reference);
  if (found == awaited_.end()) return std::nullopt;
  const Term node = found->node;
  awaited_.erase(found);
  return node;
}

std::vector<Term> Evidence::missing(const LwwSet& up, Instant now) {
  std::vector<Term> silent;
  for (Awaited& awaited : awaited_) {
    if (awaited.judged || now - awaited.at < kGossipInterval) continue;
    awaited.judged = true;
    if (peer(awaited.node).heard < awaited.at && up.is_member(awaited.node) &&
        !is_suspected(awaited.node) && std::ranges::find(silent, awaited.node) == silent.end())
      silent.push_back(awaited.node);
  }
  return silent;
}

void Evidence::suspect(const Term& node, Instant now) {
  suspicions_[node] = {now, now + patience(node, kGossipInterval)};
}

std::vector<Term> Evidence::given_up(const LwwSet& up, Instant now) {
  std::erase_if(suspicions_, [&](const auto& each) { return !up.is_member(each.first); });
  std::vector<Term> silent;
  for (const auto& [node, suspicion] : suspicions_)
    if (suspicion.until <= now) silent.push_back(node);
  return silent;
}

std::vector<Term> Evidence::also_removed(const Term& third, const std::vector<Term>& removed,
                                         const LwwSet& up) {
  std::vector<Term> gone;
  for (auto& [node, suspicion] : suspicions_) {
    if (node == third || !up.is_member(node)) continue;
    if (std::ranges::find(removed, node) != removed.end()) gone.push_back(node);
    else if (peer(node).heard >= suspicion.since - kHeardRecently)
      suspicion.until = std::max(suspicion.until, suspicion.since + 2 * kGossipInterval);
  }
  return gone;
}

void Evidence::failed(const Term& node, Instant now) {
  Trouble& trouble = troubles_[node];
  trouble.failed = now;
  trouble.closing_since.reset();
  trouble.failures = std::min(trouble.failures + 1, kMostDoublings + 1);
  suspicions_.erase(node);
  peers_[node].reconnecting = false;
  connect_at_.erase(node);
}

Duration Evidence::patience(const Term& node, Duration once) const {
  const auto trouble = troubles_.find(node);
  const int failures = trouble == troubles_.end() ? 0 : trouble->second.failures;
  return once * (1 << std::clamp(failures - 1, 0, kMostDoublings));
}

bool Evidence::woke(Instant now) {
  const bool is_new = std::exchange(woke_at_, now) != now;
  for (Awaited& awaited : awaited_) awaited.at = now;
  for (auto& [node, suspicion] : suspicions_)
    suspicion.until = std::max(suspicion.until, now + kGossipInterval + kLateTick);
  return is_new;
}

std::optional<Instant> Evidence::next_timeout() const {
  std::optional<Instant> next;
  for (const auto& [node, at] : connect_at_) next = std::min(next.value_or(at), at);
  return next;
}

}  // namespace supervisorring
