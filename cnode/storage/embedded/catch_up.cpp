#include "storage/embedded/catch_up.h"

#include "cluster/crdt/mutation.h"

namespace supervisorring::store {

namespace {

// It pauses only after a page during which the source has changed.
Duration pause_of_first_copy(bool has_changed, Duration page) {
  return has_changed ? std::min(kCopyPauseFactor * page, kLongestCopyPause) : Duration::zero();
}

// Pages grow for as long as that hardly makes them slower. So they fill a long link, and keep the
// nodes' threads busy for about a round trip at most.
std::size_t growth_of_snapshot(const Peer& peer, const Page& page, Duration took) {
  if (peer.quickest_page < kFarPage || peer.quickest_page > kAwaitPage) return 1;
  // On a narrow link, a larger page holds up all other messages, so it is seldom tried again.
  constexpr std::int64_t kPagesPerTrial = 16;
  if (peer.growth == 1 && page.from != Key{} && page.id % kPagesPerTrial != 0) return 1;

  return took < peer.quickest_page * 5 / 3 ? 2 * peer.growth : (peer.growth + 1) / 2;
}

// A source that is behind its own horizon has records that do not show which versions they have
// replaced. Its clock shows that only later, so the pages so far then have to be read again.
bool continues_delta(Peer& peer, const Page& page) {
  if (page.is_snapshot || peer.delta.position == Position::none) peer.behind_horizon.reset();
  if (peer.behind_horizon) return peer.behind_horizon->covers(page.clock.meet(page.horizon));
  if (!page.clock.covers(page.horizon)) peer.behind_horizon = page.clock;
  return true;
}

}  // namespace

// A partial copy cannot be completed from a store that has nothing to do with its first source.
bool CatchUp::is_source(const Peer& peer) const {
  const Header& header = copy_.header();
  if (!peer.is_whole()) return false;
  if (header.copy_state != CopyState::partial) return !peer.ahead.empty();
  if (!required_.are_in(*peer.status) && !mutated(Mutation::any_source)) return false;
  return !header.snapshot || !header.snapshot->base.meet(peer.clock).empty();
}

bool CatchUp::is_fetching() const {
  return std::ranges::any_of(peers_.all, [](const auto& each) {
    return each.second.request || each.second.has_more_pages;
  });
}

std::optional<CopyProgress> CatchUp::progress() const {
  if (progress_ || copy_.header().copy_state != CopyState::partial) return progress_;
  return CopyProgress{{}, copy_.header().records, copy_.header().records};
}

// Changes that keep arriving from their writers are not fetched.
void CatchUp::review(Peer& peer, Instant now) {
  const Clock& clock = copy_.clock();
  peer.ahead.erase_covered_by(clock);
  peer.at_first.erase_covered_by(disk_.failure() ? clock : disk_.synced());
  if (!peer.at_first.empty() && clock.covers(peer.at_first)) disk_.hurry();
  if (peer.request && now - peer.request->silent_since >= kPageIsLost) peer.request.reset();
  if (!is_source(peer)) {
    peer.fetch_at.reset();
    peer.has_more_pages = false;
    peer.overdue = {};
    return;
  }
  if (peer.has_more_pages || (peer.fetch_at && peer.overdue.empty())) return;
  if (peer.fetch_at && peer.overdue.meet(clock) == peer.had_of_overdue) return;
  if (clock.covers(peer.overdue)) peer.overdue = peer.ahead;
  peer.had_of_overdue = peer.overdue.meet(clock);
  peer.fetch_at = now + kAwaitChanges;
}

void CatchUp::step(Instant now) {
  next_.reset();
  // The writers' own messages have closed the gap, and will bring the rest.
  if (chase_ && !copy_.header().snapshot && copy_.clock().covers(chase_->goal)) {
    chase_.reset();
    for (auto& [member, peer] : peers_.all) {
      peer.request.reset();
      if (std::exchange(peer.has_more_pages, false)) peer.fetch_at.reset();
    }
  }
  const Duration patience = copy_.header().snapshot ? kAwaitPageOfSnapshot : kAwaitPage;
  Instant free_at = now;
  std::pair<const Member, Peer>* best = nullptr;
  const auto rank = [](const Peer& peer) {
    return std::pair(!peer.has_more_pages, *peer.fetch_at);
  };
  for (auto& each : peers_.all) {
    Peer& peer = each.second;
    review(peer, now);
    if (peer.request) free_at = std::max(free_at, peer.request->silent_since + patience);
    else if (peer.fetch_at && (!best || rank(peer) < rank(best->second))) best = &each;
  }
  if (best &&
      !disk_.is_behind_by(progress_ ? limits_.backlog_of_pages : limits_.backlog_of_changes)) {
    const Instant due =
        std::max(best->second.has_more_pages ? now : free_at, *best->second.fetch_at);
    if (due <= now) fetch(best->first, best->second, now);
    next_ = due <= now ? now + patience : due;
  }
  if (is_fetching()) return;
  progress_.reset();
  chase_.reset();
  // What was only in the memory of the source is gone with it.
  if (!best && disk_.state() == DiskState::none && copy_.header().copy_state == CopyState::partial)
    copy_.table().change_header().copy_state = CopyState::whole;
}

// A delta may waste as many pages as a snapshot would take: those for the heads of all records, and
// those that it has needed so far.
void CatchUp::begin_chase(const Page& page) {
  constexpr std::size_t kLeastPages = 4;
  const std::size_t pages = kLeastPages + copy_.header().records / limits_.page_records;
  chase_ = Chase{page.clock, static_cast<std::int64_t>(pages)};
}

void CatchUp::count_page(const Page& page, std::size_t growth) {
  if (!chase_) begin_chase(page);
  if (needs_snapshot()) return;
  const auto is_old = [this](const Record& record) { return chase_->goal.covers(record.seen); };
  const auto pages = static_cast<std::int64_t>(growth);
  chase_->pages_left += std::ranges::all_of(page.records, is_old) ? pages : -pages;
}

bool CatchUp::needs_snapshot() const {
  return copy_.header().copy_state == CopyState::partial ||
         (chase_ && chase_->pages_left < 0 && !mutated(Mutation::endless_delta));
}

void CatchUp::fetch(const Member& member, Peer& peer, Instant now) {
  const Header& header = copy_.header();
  if (!peer.has_more_pages) {
    peer.delta = {};
    peer.left = SIZE_MAX;
    peer.growth = 1;
    peer.quickest_page = kPageIsLost;
  }
  // The growth of a delta does not carry over to the snapshot that replaces it.
  if (needs_snapshot() && !header.snapshot) peer.growth = 1;
  peer.request = Peer::Request{++requests_, now};
  peers_.send(member, Fetch{requests_, header.clock, peer.delta,
                            header.snapshot ? header.snapshot->next : Key{}, needs_snapshot(),
                            peer.growth});
}

// Another source may be asked first.
void CatchUp::page_failed(Peer& peer, Instant now) {
  peer.request.reset();
  peer.has_more_pages = false;
  peer.overdue = {};
  peer.fetch_at = now + kAwaitPage;
}

void CatchUp::received(const Member& member, Peer& peer, const Page& page, const Fence& fence,
                       Instant now) {
  if (!peer.request || peer.request->id != page.id) return;
  const Duration took = now - peer.request->sent_at;
  peer.request.reset();
  peer.fetch_at.reset();
  peer.overdue = {};
  peer.has_more_pages = false;
  peer.has(page.clock);
  if (!continues_delta(peer, page)) return;
  if (!copy_.take(page, fence) || (page.is_last && copy_.clock().covers(page.clock))) return;

  // A delta follows a snapshot that could not replay all changes.
  if (!page.is_snapshot) count_page(page, peer.growth);
  else if (!copy_.header().snapshot) begin_chase(page);
  const bool has_changed = std::exchange(source_clock_, page.clock) != page.clock;
  for (auto& [name, other] : peers_.all) other.has_more_pages = false;
  peer.has_more_pages = true;
  peer.fetch_at = copy_.header().copy_state == CopyState::partial
                      ? now + pause_of_first_copy(has_changed && progress_, took)
                      : now;
  peer.delta = page.delta;
  if (!progress_) progress_.emplace();
  progress_->source = member;
  if (page.is_snapshot) {
    const auto& snapshot = copy_.header().snapshot;
    peer.quickest_page = std::min(peer.quickest_page, took);
    peer.growth =
        snapshot ? std::min(growth_of_snapshot(peer, page, took), limits_.max_snapshot_growth) : 1;
    progress_->copied = snapshot ? std::min(snapshot->records, page.total) : page.total;
    progress_->total = page.total;
    return;
  }
  progress_->copied += page.records.size();
  progress_->total = progress_->copied + page.total;
  if (std::exchange(peer.left, page.total) <= page.total)
    peer.growth = std::min(2 * peer.growth, limits_.max_page_growth);
}

}  // namespace supervisorring::store
