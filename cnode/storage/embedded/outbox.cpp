#include "storage/embedded/outbox.h"

#include <utility>

#include "cluster/crdt/mutation.h"
#include "storage/reached_by.h"

namespace supervisorring::store {

namespace {

// Without this, empty messages to a member that hangs would never fill its window.
constexpr std::size_t kMessageOverhead = 256;
// A write that takes so much longer than the one that chose the spares needs them after all.
constexpr int kPatienceFactor = 3;
constexpr Duration kLeastPatience = std::chrono::milliseconds(10);

}  // namespace

void Outbox::require_sync(Sequence write) {
  if (group_.voter_disks > 0 && group_.sync_disks == 0 && !mutated(Mutation::unsynced_messages))
    needing_sync_.push_back(write);
}

void Outbox::add(Change change, Instant now) {
  last_ = change.dot.sequence;
  // While a member or a disk hangs, the writes that follow need no time of their own.
  for (std::deque<Made>* const times : {&unconfirmed_, &unsynced_}) {
    const bool is_stuck = times->size() > 1 && now - times->front().at > 10 * kLagTime;
    if (is_stuck && now - times->back().at < kLagTime) times->back().last = last_;
    else times->push_back({last_, now});
  }
  if (!gathered_since_) gathered_since_ = now;
  gathered_bytes_ += change.size();
  gathered_.push_back(std::move(change));
  if (gathered_bytes_ >= limits_.page_bytes) cut();
}

Round Outbox::add_barrier(Instant now) {
  // Without voters, a write commits only when all members have it, so no read can be behind.
  if (group_.voters.empty()) return passed_;
  end_sparing();
  if (!gathered_since_) gathered_since_ = now;
  // Only the answer to a message that is sent after the request proves anything.
  if (barriers_.empty() || barriers_.back().round <= round_) barriers_.push_back({round_ + 1});
  return round_ + 1;
}

void Outbox::view_changed() {
  send_now();
  barriers_.clear();
  passed_ = round_;
}

// ---- sending ---------------------------------------------------------------------------------

void Outbox::cut() {
  gathered_since_.reset();
  // Disks normally gather writes, but here a caller waits for the sync.
  const bool hurries = lags_ || group_.sync_disks > 0 || !needing_sync_.empty();
  if (hurries) disk_.hurry();
  Changes changes{writer_, ++round_, hurries, std::exchange(gathered_, {})};
  bursts_.push_back({std::make_shared<const Message>(std::move(changes)),
                     {round_, last_, kMessageOverhead + std::exchange(gathered_bytes_, 0)}});
  burst_bytes_ += bursts_.back().facts.bytes;
}

void Outbox::send_now() {
  if (gathered_since_) cut();
  end_sparing();
  transmit();
}

Round Outbox::ping() {
  cut();
  end_sparing();
  transmit();
  return round_;
}

void Outbox::remind(Instant now) {
  // A spare may have become the quicker one.
  end_sparing();
  if (!barriers_.empty() && !gathered_since_) gathered_since_ = now;
}

// The disks of a majority take the place of the memory of all if the write waits for them anyway,
// or if a member that hangs would stop it.
bool Outbox::majority_suffices() const {
  return !group_.voters.empty() && (lags_ || group_.sync_disks > 0);
}

// Tells whether those on whom a write waits have answered the last message.
bool Outbox::is_answered() const {
  if (majority_suffices())
    return of_majorities(round_, [](const Peer& peer) { return peer.confirmed; }) == round_;
  return std::ranges::all_of(group_.others, [this](const Member& member) {
    const Peer* const peer = peers_.heard(member);
    return !peer || peer->in_flight.empty();
  });
}

void Outbox::transmit() {
  Round sent_to_all = round_;
  const Round first = round_ + 1 - std::ssize(bursts_);
  for (auto& [member, peer] : peers_.all) {
    if (!peer.status) continue;
    // A member whose messages have been dropped below notices the gap, and fetches the changes.
    peer.sent = std::max(peer.sent, first - 1);
    while (!peer.is_spare && peer.sent < round_ && peer.bytes_in_flight < limits_.window_bytes) {
      const Burst& burst = bursts_[static_cast<std::size_t>(++peer.sent - first)];
      peers_.sends.push_back({member, burst.message});
      peer.in_flight.push_back(burst.facts);
      peer.bytes_in_flight += burst.facts.bytes;
      peer.told = std::max(peer.told, burst.facts.last);
    }
    sent_to_all = std::min(sent_to_all, peer.sent);
  }
  // Uncommitted writes stay for longer, since their callers limit them.
  for (; !bursts_.empty(); bursts_.pop_front()) {
    const Peer::InFlight& oldest = bursts_.front().facts;
    const std::size_t room = limits_.outbox_bytes * (oldest.last <= committed_ ? 1 : 16);
    if (oldest.round > sent_to_all && burst_bytes_ <= room) break;
    burst_bytes_ -= oldest.bytes;
  }
}

void Outbox::step(const Clock& clock, Instant now) {
  for (auto& [member, peer] : peers_.all) {
    // A message that was lost is never confirmed, but its changes are fetched.
    const Sequence has = peer.clock.of(writer_);
    for (; !peer.in_flight.empty(); peer.in_flight.pop_front()) {
      const Peer::InFlight& oldest = peer.in_flight.front();
      if (oldest.round > peer.confirmed && oldest.last >= has) break;
      peer.bytes_in_flight -= oldest.bytes;
    }
  }
  commit(now);
  // Writes gather while a message is under way, so a batch grows with the load, and a single write
  // leaves at once.
  if (gathered_since_ && (is_answered() || now - *gathered_since_ >= kGatherChanges)) cut();
  serve_spares(now);
  transmit();
  pass_barriers(clock);
}

// ---- spares ----------------------------------------------------------------------------------

void Outbox::choose_spares(Duration commit_took) {
  // Slower writes form large batches by themselves, and gain from whichever member is quickest.
  if (group_.sync_disks == 0 || group_.voters.empty() || commit_took >= kGatherForSpare / 2) return;
  if (sparing_ || !barriers_.empty()) return;

  for (auto& [member, peer] : peers_.all) {
    peer.is_spare = peer.status && peer.synced < committed_ && peer.sent == round_;
    if (peer.is_spare) sparing_ = Sparing{std::max(kLeastPatience, kPatienceFactor * commit_took)};
  }
}

void Outbox::serve_spares(Instant now) {
  if (!sparing_) return;
  const bool is_slow = !unsynced_.empty() && now - unsynced_.front().at >= sparing_->patience;
  // Large writes gain nothing from a batch.
  if (is_slow || burst_bytes_ >= limits_.page_bytes) return end_sparing();

  std::optional<Instant>& held_since = sparing_->held_since;
  if (!held_since && !bursts_.empty()) held_since = now;
  if (!held_since || now - *held_since < kGatherForSpare) return;
  held_since.reset();
  for (auto& [member, peer] : peers_.all)
    if (peer.is_spare) send_batch(member, peer);
}

std::optional<Instant> Outbox::next_for_spares() const {
  if (!sparing_ || !sparing_->held_since) return std::nullopt;
  const Instant batch = *sparing_->held_since + kGatherForSpare;
  return unsynced_.empty() ? batch : std::min(batch, unsynced_.front().at + sparing_->patience);
}

// One message stands for all that the peer lacks, since an answer confirms the earlier rounds too.
void Outbox::send_batch(const Member& member, Peer& peer) {
  const Round first = round_ + 1 - std::ssize(bursts_);
  if (peer.sent < first - 1 || peer.bytes_in_flight >= limits_.window_bytes) {
    peer.is_spare = false;
    return;
  }
  if (peer.sent == round_) return;

  Changes batch{writer_, round_, false, {}};
  Peer::InFlight facts{round_, 0, 0};
  while (peer.sent < round_) {
    const Burst& burst = bursts_[static_cast<std::size_t>(++peer.sent - first)];
    const auto& changes = std::get<Changes>(*burst.message).changes;
    batch.changes.insert(batch.changes.end(), changes.begin(), changes.end());
    facts = {round_, burst.facts.last, facts.bytes + burst.facts.bytes};
  }
  peers_.send(member, std::move(batch));
  peer.in_flight.push_back(facts);
  peer.bytes_in_flight += facts.bytes;
  peer.told = std::max(peer.told, facts.last);
}

void Outbox::end_sparing() {
  if (!std::exchange(sparing_, std::nullopt)) return;
  for (auto& [member, peer] : peers_.all) peer.is_spare = false;
}

// ---- committing ------------------------------------------------------------------------------

// Returns the highest number that a majority of each set of voters has reached in this view.
template <class Progress>
std::int64_t Outbox::of_majorities(std::int64_t own, Progress progress) const {
  std::int64_t reached = INT64_MAX;
  for (const std::vector<Member>& voters : group_.voters) {
    std::vector<std::int64_t> numbers;
    for (const Member& voter : voters) {
      const Peer* const peer = peers_.heard(voter);
      // A voter in another view may already serve a successor of this member.
      const bool counts =
          peer && peer->view == group_.view && std::ranges::contains(group_.others, voter);
      numbers.push_back(voter == self_ ? own : counts ? progress(*peer) : 0);
    }
    reached = std::min(reached, reached_by(voters.size() / 2 + 1, numbers));
  }
  return reached;
}

// Returns the last write that enough disks have.
Sequence Outbox::on_disks() const {
  const auto synced_by = [this](const Member& member) -> Sequence {
    if (member == self_) return disk_.synced().of(writer_);
    const Peer* const peer = peers_.heard(member);
    return peer ? peer->synced : 0;
  };
  std::vector<Sequence> members{synced_by(self_)}, voters;
  std::ranges::transform(group_.others, std::back_inserter(members), synced_by);
  const Sequence synced = reached_by(std::max<std::size_t>(1, group_.sync_disks), members);
  if (group_.voter_disks == 0 || mutated(Mutation::best_disk)) return synced;
  // The next view needs only a quorum of the voters, so a learner's disk may be absent from it.
  std::ranges::transform(group_.present_voters, std::back_inserter(voters), synced_by);
  return std::min(synced, reached_by(group_.voter_disks, voters));
}

void Outbox::commit(Instant now) {
  if (committed_ == last_ && unconfirmed_.empty() && unsynced_.empty()) return;
  Sequence with_all = last_;
  for (const Member& member : group_.others) {
    const Peer* const peer = peers_.heard(member);
    with_all = std::min(with_all, peer ? peer->clock.of(writer_) : 0);
  }
  const Sequence synced = on_disks();
  const std::optional<Instant> oldest = unsynced_since();
  while (!unconfirmed_.empty() && unconfirmed_.front().last <= with_all) unconfirmed_.pop_front();
  while (!unsynced_.empty() && unsynced_.front().last <= synced) unsynced_.pop_front();
  while (!needing_sync_.empty() && needing_sync_.front() <= synced) needing_sync_.pop_front();

  // Without sync, this bounds what a power cut can lose.
  const bool disks_lag = !unsynced_.empty() && now - unsynced_.front().at >= kMaxUnsyncedTime;
  Sequence safe = group_.sync_disks > 0 || disks_lag ? std::min(with_all, synced) : with_all;
  // Writes commit in order, so one that needs a sync holds back those after it.
  if (!needing_sync_.empty()) safe = std::min(safe, needing_sync_.front() - 1);
  const Sequence own = disk_.synced().of(writer_);
  lags_ =
      !group_.voters.empty() && !unconfirmed_.empty() && now - unconfirmed_.front().at >= kLagTime;
  if (majority_suffices()) {
    const Sequence by_majority = of_majorities(
        disk_.state() == DiskState::none ? 0 : own,
        [](const Peer& peer) { return peer.status->disk == DiskState::none ? 0 : peer.synced; });
    safe = std::max(safe, std::min({by_majority, synced, last_}));
  }
  // Unwritten changes stay in memory, so the callers are slowed to the pace of the disk.
  if (disk_.is_behind_by(limits_.backlog_of_changes)) safe = std::min(safe, own);
  if (safe <= committed_) return;
  committed_ = safe;
  if (oldest) choose_spares(now - *oldest);
}

// It also waits for the writes that a member has only announced. Its successor as a key's holder
// must not write concurrently with them.
void Outbox::pass_barriers(const Clock& clock) {
  if (barriers_.empty()) return;
  const Round answered = of_majorities(round_, [](const Peer& peer) { return peer.confirmed; });
  bool lacks_writes = false;
  for (Barrier& barrier : barriers_) {
    if (barrier.needs || barrier.round > answered) continue;
    barrier.needs.emplace();
    for (const Member& member : group_.others)
      if (const Peer* const peer = peers_.heard(member)) barrier.needs->raise(peer->ahead);
    lacks_writes = lacks_writes || !clock.covers(*barrier.needs);
  }
  // This member may be a spare. Only a message without changes has their writer send them now.
  if (lacks_writes && group_.sync_disks > 0) {
    send_now();
    ping();
  }

  for (; !barriers_.empty(); barriers_.pop_front()) {
    const Barrier& first = barriers_.front();
    if (!first.needs || !clock.covers(*first.needs)) break;
    passed_ = first.round;
  }
}

std::optional<Instant> Outbox::unsynced_since() const {
  return unsynced_.empty() ? std::nullopt : std::optional(unsynced_.front().at);
}

std::vector<Member> Outbox::awaited() const {
  std::vector<Member> members = group_.others;
  std::erase_if(members, [this](const Member& member) {
    const Peer* const peer = peers_.heard(member);
    return peer && peer->clock.of(writer_) >= last_;
  });
  return members;
}

std::optional<Instant> Outbox::next_timeout() const {
  const std::optional<Instant> for_spares = next_for_spares();
  if (gathered_since_)
    return std::min(*gathered_since_ + kGatherChanges, for_spares.value_or(Instant::max()));
  if (for_spares) return for_spares;
  if (majority_suffices() || group_.voters.empty() || unconfirmed_.empty()) return std::nullopt;
  return unconfirmed_.front().at + kLagTime;
}

BrokenInvariant Outbox::check_invariants() const {
  if (committed_ > last_) return "a write has committed before it was made";
  if (!needing_sync_.empty() && needing_sync_.front() <= committed_)
    return "a write that needs a sync has committed without one";
  if (!gathered_.empty() && !gathered_since_) return "a gathered write would never be sent";
  if (passed_ > round_) return "a barrier has passed before its message was sent";
  if (!barriers_.empty() && barriers_.front().round <= passed_)
    return "a barrier has passed while it still waits";

  Round round = round_ - std::ssize(bursts_);
  std::size_t bytes = 0;
  for (const Burst& burst : bursts_) {
    if (burst.facts.round != ++round) return "the rounds of the unsent messages have a gap";
    bytes += burst.facts.bytes;
  }
  if (bytes != burst_bytes_) return "the bytes of the unsent messages are miscounted";

  const auto is_spare = [](const auto& each) { return each.second.is_spare; };
  if (!sparing_ && std::ranges::any_of(peers_.all, is_spare)) return "a spare would get no batch";
  return std::nullopt;
}

}  // namespace supervisorring::store
