#include "compat/map_protocol.h"

#include "ownership/view.h"

namespace supervisorring::compat {

namespace {

constexpr std::size_t kPresentedRecords = 1'024;
// The replica returns this cursor for as long as it wants the transfer to go on.
constexpr store::DeltaCursor kGoesOn{store::Position::none, store::Position{1}};

// A writer that is marked as over has no entry, and is about to be forgotten.
store::Clock clock_of(const replica::Standing& standing) {
  store::Clock clock;
  for (const auto& [life, known] : standing.clock)
    if (!known.over) clock.raise(from_map(replica::Dot{life, known.number}));
  return clock;
}

}  // namespace

void MapProtocol::connected(const store::Member& member) {
  peers_.insert_or_assign(member, Peer{member});
  replica_.observe([this](const store::Change& change) { remember(change); });
}

void MapProtocol::disconnected(const store::Member& member) {
  if (peers_.erase(member) == 0 || !peers_.empty()) return;
  replica_.observe(nullptr);
  recent_.clear();
  recent_bytes_ = 0;
}

// ---- from the replica ------------------------------------------------------------------------

void MapProtocol::tell(const Peer& peer, const replica::Message& message) {
  sends_.push_back({peer.name, to_term(message)});
}

// They answer a digest that is not their own with their clock.
void MapProtocol::ask_for_clock(const Peer& peer) { tell(peer, replica::Digest{life(), 0}); }

replica::Standing MapProtocol::standing_for(const Peer& peer) const {
  replica::Standing standing{life(), peer.standing->rounds, {}};
  for (const store::Dot& dot : replica_.clock().dots())
    standing.clock[to_map(dot).life] = {dot.sequence, false};
  for (const auto& [other, known] : peer.standing->clock)
    if (known.over && standing.clock[other].number <= known.number) standing.clock[other] = known;
  return standing;
}

void MapProtocol::send(const store::Member& member, const store::Message& message) {
  Peer& peer = peers_.at(member);
  if (const auto* const status = std::get_if<store::Status>(&message)) {
    if (peer.standing) tell(peer, replica::SayClock{standing_for(peer)});
    if (!peer.standing || status->asks) ask_for_clock(peer);
  } else if (const auto* const changes = std::get_if<store::Changes>(&message)) {
    if (changes->changes.empty()) return;
    replica::Changes old;
    for (const store::Change& change : changes->changes) old.changes.push_back(to_map(change));
    peer.unconfirmed.emplace_back(changes->changes.back().dot.sequence, changes->round);
    tell(peer, std::move(old));
  } else if (const auto* const ack = std::get_if<store::Ack>(&message)) {
    const replica::Dot got = to_map(store::Dot{ack->writer, ack->recent.of(ack->writer)});
    tell(peer, replica::Got{got.life, got.number, ack->synced});
  } else if (const auto* const request = std::get_if<store::Fetch>(&message)) {
    if (peer.standing) fetch(peer, *request);
  }
}

void MapProtocol::fetch(Peer& peer, const store::Fetch& request) {
  const bool was_lost = std::exchange(peer.fetch, request).has_value();
  if (was_lost || !peer.incoming || request.delta.position != kGoesOn.position) {
    peer.incoming = Incoming{++transfers_};
    tell(peer, replica::Want{transfers_, standing_for(peer)});
  } else if (!peer.incoming->final_clock) {
    tell(peer, replica::More{peer.incoming->number});
  }
}

// ---- from them -------------------------------------------------------------------------------

Result<bool> MapProtocol::received(const store::Member& member, const Term& term, Instant now) {
  const auto message = replica::read_message(term);
  if (!message) return Error{message.error()};
  std::visit([&](const auto& body) { handle(peers_.at(member), body, now); }, *message);
  return true;
}

void MapProtocol::hear(Peer& peer, const replica::Standing& standing, Instant now) {
  if (peer.standing && peer.standing->life != standing.life) peer = Peer{peer.name};
  peer.standing = standing;
  peer.clock = clock_of(standing);
  // They tell only how much of this member's writes they have synced.
  const store::Writer own = replica_.next_dot().writer;
  store::Clock synced = peer.clock;
  synced.erase_if([own](const store::Dot& dot) { return dot.writer == own; });
  synced.raise(store::Dot{own, peer.synced});
  replica_.received(
      peer.name,
      store::Status{store::Writer{standing.life}, store::ViewId::none, store::Fill::whole,
                    store::DiskState::working, peer.clock, synced},
      now);
}

void MapProtocol::handle(Peer& peer, const replica::Digest& digest, Instant) {
  if (peer.standing && peer.standing->life != digest.life) {
    peer = Peer{peer.name};
    replica_.connected(peer.name);
  } else {
    replica_.ask_for_status(peer.name);
  }
}

void MapProtocol::handle(Peer& peer, const replica::SayClock& message, Instant now) {
  hear(peer, message.standing, now);
}

void MapProtocol::handle(Peer& peer, const replica::Changes& message, Instant now) {
  if (!peer.standing) return;
  store::Changes changes{store::Writer{peer.standing->life}};
  for (const replica::Change& old : message.changes) {
    auto change = from_map(old);
    if (!change) continue;
    peer.clock.raise(change->dot);
    // Release 38723a3 counts the epochs of a deleted child from 1 again.
    if (change->version && change->version->epoch < first_epoch(ViewNumber{1}))
      change->version->epoch = std::max(change->version->epoch, replica_.find(change->key)->floor);
    changes.changes.push_back(*std::move(change));
  }
  changes.hurries = syncs_;
  replica_.received(peer.name, std::move(changes), now);
}

void MapProtocol::handle(Peer& peer, const replica::Got& got, Instant now) {
  if (got.life != life()) return;
  peer.synced = std::max(peer.synced, got.saved);
  for (auto& open = peer.unconfirmed; !open.empty() && open.front().first <= got.number;
       open.pop_front())
    peer.confirmed = open.front().second;
  store::Ack ack{store::Writer{got.life}, store::ViewId::none, peer.confirmed, peer.synced};
  ack.recent.raise(from_map(replica::Dot{got.life, got.number}));
  replica_.received(peer.name, std::move(ack), now);
}

void MapProtocol::give_page(Peer& peer, store::Page page, Instant now) {
  page.id = std::exchange(peer.fetch, std::nullopt)->id;
  page.delta = kGoesOn;
  replica_.received(peer.name, std::move(page), now);
}

void MapProtocol::handle(Peer& peer, const replica::Missed& message, Instant now) {
  if (!peer.fetch || !peer.incoming || peer.incoming->number != message.fill) return;
  peer.incoming.reset();
  const store::Clock before = replica_.clock();
  for (const replica::Change& old : message.changes)
    if (const auto change = from_map(old)) replica_.replay(*change);
  const store::Clock& after = replica_.clock();
  give_page(peer, {.is_last = after == before || after.covers(peer.clock)}, now);
}

void MapProtocol::handle(Peer& peer, const replica::Part& part, Instant now) {
  if (!peer.fetch || !peer.incoming || peer.incoming->number != part.fill) return;
  store::Page page{.clock = peer.clock};
  for (const replica::Entry& entry : part.entries) {
    auto record = from_map(entry);
    if (!record) continue;
    std::vector<store::Dot>& dots = peer.incoming->dots[record->key] = {};
    for (const store::Version& version : record->versions) dots.push_back(version.dot);
    page.records.push_back(*std::move(record));
  }
  if (part.standing) peer.incoming->final_clock = clock_of(*part.standing);
  give_page(peer, std::move(page), now);
}

void MapProtocol::present_snapshot(Peer& peer, Instant now) {
  const auto& [number, dots, clock] = *peer.incoming;
  store::Page page{.is_snapshot = true,
                   .from = peer.fetch->snapshot_from,
                   .total = dots.size(),
                   .clock = *clock,
                   .horizon = *clock};
  auto entry = dots.lower_bound(page.from);
  for (; entry != dots.end() && page.records.size() < kPresentedRecords; ++entry) {
    store::Record& record = page.records.emplace_back(store::Record{entry->first});
    for (const store::Dot& dot : entry->second)
      record.versions.push_back({.dot = dot, .value = store::Value{}, .damaged = true});
  }
  page.is_last = entry == dots.end();
  if (!page.is_last) page.next = entry->first;
  give_page(peer, std::move(page), now);
  if (!replica_.header().snapshot) peer.incoming.reset();
}

bool MapProtocol::has_work() const {
  return std::ranges::any_of(peers_, [](const auto& each) { return each.second.presents(); });
}

void MapProtocol::work(Instant now) {
  for (auto& [name, peer] : peers_) {
    if (peer.presents()) present_snapshot(peer, now);
    if (peer.outgoing && peer.outgoing->is_due) send_part(peer, now);
    if (!replica_.catch_up().is_fetching()) peer.incoming.reset(), peer.fetch.reset();
  }
}

}  // namespace supervisorring::compat
