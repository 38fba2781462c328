#include <algorithm>

#include "storage/replica/limits.h"
#include "storage/replica/mutation.h"
#include "storage/replica/replica.h"

namespace supervisorring {

using namespace replica;

// Whether who has done these rounds was not there when the others forgot lives. It may hold what
// they wrote, and what nobody remembers to have removed.
static bool missed_rounds(const Rounds& rounds, const Rounds& others) {
  if (left_out(Rule::missed_rounds)) return false;
  if (rounds.cluster == others.cluster) return others.forgotten > rounds.marked;
  // Two clusters have met. Who has forgotten nothing can be merged, else one joins the other.
  return others.forgotten > 0 && (rounds.forgotten == 0 || others.cluster < rounds.cluster);
}

bool Replica::is_behind(const Peer& peer) const {
  return missed_rounds(map_.rounds(), peer.said.rounds);
}

bool Replica::left_behind(const Peer& peer) const {
  return missed_rounds(peer.said.rounds, map_.rounds());
}

// ---- getting -----------------------------------------------------------------------------------

void Replica::pull() {
  const Peers::value_type* source = nullptr;
  for (const auto& item : peers_) {
    const Peer& peer = item.second;
    if (!peer.heard || left_behind(peer)) continue;
    if (!is_behind(peer) && !map_.lacks(peer.said)) map_.follow(peer.said);
    else if (!source || peer.said.rounds.forgotten > source->second.said.rounds.forgotten)
      source = &item;
  }
  if (map_.life(life_).over) new_life();  // it was out of the ring, and taken for over
  if (source == nullptr || filling_) return;
  filling_ = Filling{source->first, {}};
  send(source->first, Want{++fill_number_, map_.standing(life_)});
}

// Until it says its standing again.
void Replica::give_up(const Term& member) {
  filling_.reset();
  if (const auto peer = peers_.find(member); peer != peers_.end()) peer->second.heard = false;
  pull();
}

Result<bool> Replica::handle(const Term& member, Peer& peer, const Missed& message) {
  if (!filling_ || filling_->from != member || message.fill != fill_number_) return true;
  std::unordered_set<std::int64_t> lives;
  for (const Change& change : message.changes) {
    if (map_.covers(change.dot)) continue;
    const auto taken = take(change, Kills::in_order);
    if (!taken || !*taken) {
      give_up(member);
      return taken ? Error{"expected changes in order, got " + to_text(to_term(change), 120)}
                   : taken;
    }
    lives.insert(change.dot.life);
  }
  if (lives.empty() && map_.lacks(peer.said)) {
    give_up(member);
    return true;
  }
  filling_.reset();
  say_got(lives);  // who wrote them may wait for this member
  pull();
  return true;
}

Result<bool> Replica::handle(const Term& member, Peer& peer, const Part& part) {
  if (!filling_ || filling_->from != member || part.fill != fill_number_) return true;
  for (const auto& [key, versions] : part.entries) {
    filling_->bytes += external_size(key) + external_size(to_term(versions));
    filling_->entries.set(key, versions);
  }
  if (part.standing) return take_fill(member, peer, *part.standing);
  if (part.entries.empty() || filling_->bytes > kMaxFillBytes) {
    const std::size_t bytes = filling_->bytes;
    give_up(member);
    return Error{"expected parts of a map of at most " + std::to_string(kMaxFillBytes) +
                 " bytes, got " + (part.entries.empty() ? "an empty one" : std::to_string(bytes))};
  }
  if (left_out(Rule::at_once)) map_.merge(filling_->entries, {});
  filling_->moved = true;
  send(member, More{part.fill});
  return true;
}

Result<bool> Replica::take_fill(const Term& member, Peer& peer, const Standing& standing) {
  for (const auto& [key, versions] : filling_->entries.all())
    for (const Version& version : versions)
      if (!standing.covers(version.dot) && !left_out(Rule::clock_of_end)) {
        Error error{"expected a clock that covers each entry, got " + to_text(key, 120)};
        give_up(member);
        return error;
      }
  const Filling filling = std::move(*filling_);
  filling_.reset();
  if (const auto heard = hear(peer, standing); !heard) return heard;
  const bool behind = is_behind(peer);
  if (behind || !left_behind(peer)) {
    if (behind) start_anew(filling.entries, standing);
    else map_.merge(filling.entries, standing);
    ++fills_;
    say_clock();
  }
  pull();
  return true;
}

// What the others cannot know is written again. That is what this life wrote, and all where they
// never were in one cluster with this member. They may have forgotten this life as well, after
// removing all that they knew of it.
void Replica::start_anew(const Entries& theirs, const Standing& standing) {
  const bool related = map_.rounds().cluster == standing.rounds.cluster;
  const auto is_news = [&](const Dot& dot) {
    return !related || (!is_fenced_ && dot.life == life_ && dot.number > with_all_);
  };
  std::vector<Term::Pair> again;
  for (const auto& [key, versions] : entries())
    for (const Version& version : versions) {
      if (standing.covers(version.dot) || !is_news(version.dot)) continue;
      again.emplace_back(key, version.value);
    }
  new_life();
  told_ = told_on_disk_ = before_;
  map_.replace(theirs, standing);
  recent_.clear();
  recent_sizes_.clear();
  recent_bytes_ = 0;
  unsaved_.clear();
  unsent_.clear();
  say_clock();  // whose changes follow
  for (const auto& [key, value] : again) {
    const Versions theirs_now = map_.find(key);
    if (std::ranges::find(theirs_now, value, &Version::value) == theirs_now.end())
      commit(key, {}, value);
  }
  effects_.push_back(StartedAnew{});
}

// ---- giving ------------------------------------------------------------------------------------

Result<bool> Replica::handle(const Term& member, Peer& peer, const Want& want) {
  if (const auto heard = hear(peer, want.standing); !heard) return heard;
  peer.fill.reset();
  if (!left_behind(peer)) {
    if (auto changes = missed_by(want.standing)) {
      send(member, Missed{want.fill, std::move(*changes)});
      return true;
    }
  }
  peer.fill = Fill{want.fill, entries().size(), {}, map_.standing(life_)};
  return send_part(member, peer);
}

// The oldest of what it lacks, in the order in which it was worked in here. nullopt: not all is at
// hand, or it lacks no change.
std::optional<std::vector<Change>> Replica::missed_by(const Standing& standing) const {
  std::size_t lacking = 0;
  for (const auto& [life, known] : map_.lives()) {
    const auto theirs = standing.clock.find(life);
    const std::int64_t number = theirs == standing.clock.end() ? 0 : theirs->second.number;
    if (standing.covers({life, known.number})) continue;
    lacking += static_cast<std::size_t>(known.number - number);
    if (lacking > recent_.size()) return std::nullopt;
  }
  std::vector<Change> changes;
  std::size_t found = 0, bytes = 0;
  for (std::size_t i = 0; i < recent_.size(); ++i) {
    if (standing.covers(recent_[i].dot) || !map_.lives().contains(recent_[i].dot.life)) continue;
    ++found;
    if (bytes >= limits_.part_bytes) continue;
    bytes += recent_sizes_[i];
    changes.push_back(recent_[i]);
  }
  if (found == 0 || found != lacking) return std::nullopt;
  return changes;
}

Result<bool> Replica::handle(const Term& member, Peer& peer, const More& more) {
  return peer.fill && peer.fill->number == more.fill ? send_part(member, peer) : true;
}

// Entries go from the last to the first: when one is erased, the last takes its place, and is sent
// twice at worst.
Result<bool> Replica::send_part(const Term& member, Peer& peer) {
  Fill& fill = *peer.fill;
  fill.left = std::min(fill.left, map_.entries().size());
  Part part{fill.number, {}, std::nullopt};
  std::size_t bytes = 0;
  while (bytes < limits_.part_bytes && (fill.left > 0 || !fill.changed.empty())) {
    if (fill.left > 0) part.entries.push_back(map_.entries().at(--fill.left));
    else part.entries.emplace_back(*fill.changed.begin(), map_.find(*fill.changed.begin()));
    const auto& [key, versions] = part.entries.back();
    fill.changed.erase(key);
    bytes += external_size(key) + external_size(to_term(versions));
  }
  if (fill.left == 0 && fill.changed.empty()) {
    part.standing = left_out(Rule::clock_of_end) ? fill.began : map_.standing(life_);
    peer.fill.reset();
  }
  send(member, part);
  return true;
}

}  // namespace supervisorring
