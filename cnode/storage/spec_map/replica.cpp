#include "storage/spec_map/replica.h"

#include <algorithm>

#include "otp/term/extent.h"
#include "storage/reached_by.h"
#include "storage/spec_map/limits.h"
#include "storage/spec_map/mutation.h"

namespace supervisorring {

using namespace replica;

// Release 0.2 gave this number to every cluster, so that two rings took each other for one.
constexpr std::int64_t kClusterOfAll = 0x016d'191c'f6f6'aea7;

Replica::Replica(Term self, std::size_t copies, SharedFunction<std::uint64_t()> random,
                 const Limits& limits)
    : self_(std::move(self)),
      copies_(std::max<std::size_t>(1, copies)),
      random_(std::move(random)),
      limits_(limits),
      map_(
          [this](const Term& key) {
            changed_keys_.insert(key);
            note_for_fills(key);
          },
          [this](std::int64_t life) { changed_lives_.insert(life); }) {
  new_life();
  map_.load(Rounds{life_});
}

// ---- the disk ----------------------------------------------------------------------------------

// Rows: {Key} => Versions, Life => N or -N, rounds => Rounds.
Result<bool> Replica::start(const std::vector<Row>& rows) {
  std::vector<Entry> entries;
  Standing standing;
  for (const auto& [key, value] : rows) {
    const Term row = value.value_or(Term());
    const auto number = row.as_int64();
    std::int64_t life = 0;
    Versions versions;
    if (key.is_tuple(1) && read(row, versions)) entries.emplace_back(key[0], std::move(versions));
    else if (number && read(key, life)) standing.clock[life] = {std::abs(*number), *number < 0};
    else if (!key.is_atom("rounds") || !read(row, standing.rounds))
      return Error{"expected a row of a replicated map, got " + to_text(tuple(key, row), 120)};
  }
  for (const auto& [key, versions] : entries)
    for (const Version& version : versions)
      if (!standing.covers(version.dot))
        return Error{"expected a clock that covers each entry, got " + to_text(key, 120)};
  for (const auto& [life, known] : standing.clock) map_.load(life, known);
  for (const auto& [key, versions] : entries) map_.load(key, versions);
  stored_rounds_ = standing.rounds;
  new_life();
  const Rounds& stored = standing.rounds;
  const bool is_new =
      stored.cluster == 0 || (stored.cluster == kClusterOfAll && stored.marked == 0);
  map_.load(is_new ? Rounds{life_} : stored);
  return true;
}

void Replica::new_life() {
  before_ += map_.life(life_).number;
  with_all_ = 0;
  for (auto& [member, peer] : peers_) peer.saved = 0;
  life_ = static_cast<std::int64_t>(random_() & kMaxNumber) | 1;
  if (left_out(Rule::new_life)) life_ = static_cast<std::int64_t>(self_.hash() & kMaxNumber) | 1;
}

void Replica::store_changes(replica::Effects& effects) {
  const bool new_rounds = stored_rounds_ != map_.rounds();
  if (added_.empty() && changed_keys_.empty() && changed_lives_.empty() && !new_rounds) return;
  Store store{++stored_, {}};
  store.rows.reserve(added_.size() + changed_keys_.size() + changed_lives_.size() + 1);
  Changed changed{{changed_keys_.begin(), changed_keys_.end()}};
  for (Snapshot::Added& each : std::exchange(added_, {})) {
    if (changed_keys_.contains(each.key)) continue;
    store.rows.push_back(std::move(each.row));
    changed.keys.push_back(std::move(each.key));
  }
  for (const Term& key : changed_keys_) {
    const Versions versions = map_.find(key);
    store.rows.push_back(
        {tuple(key), versions.empty() ? std::nullopt : std::optional(to_term(versions))});
  }
  for (const std::int64_t life : changed_lives_) {
    const auto& [number, saved, entries, over] = map_.life(life);
    store.rows.push_back({integer(life), number == 0
                                             ? std::nullopt
                                             : std::optional(integer(over ? -number : number))});
    if (number > 0) unsaved_.push_back({stored_, {life, number}});
  }
  if (new_rounds) {
    store.rows.push_back({atom("rounds"), to_term(map_.rounds())});
    stored_rounds_ = map_.rounds();
    rounds_stored_in_ = stored_;
  }
  effects.push_back(std::move(store));
  if (!changed.keys.empty()) effects.push_back(std::move(changed));
  changed_keys_.clear();
  changed_lives_.clear();
}

void Replica::persisted(std::int64_t store) {
  persisted_ = std::max(persisted_, store);
  std::unordered_set<std::int64_t> lives;
  for (; !unsaved_.empty() && unsaved_.front().store <= store; unsaved_.pop_front()) {
    map_.saved(unsaved_.front().dot);
    lives.insert(unsaved_.front().dot.life);
  }
  say_got(lives);
}

void Replica::say_got(const std::unordered_set<std::int64_t>& lives) {
  for (const auto& [member, peer] : peers_)
    if (lives.contains(peer.said.life)) say_got(member, peer);
}

// ---- members -----------------------------------------------------------------------------------

void Replica::members(std::vector<Term> members) {
  std::ranges::sort(members, Order());
  if (members == members_) return;
  members_ = std::move(members);
  question_.reset();
  meet_members();
}

void Replica::connected(const Term& member) {
  disconnected(member);
  connected_.insert(member);
  meet_members();
}

void Replica::disconnected(const Term& member) {
  connected_.erase(member);
  meet_members();
}

void Replica::meet_members() {
  const auto is_member = [this](const Term& name) {
    return std::ranges::binary_search(members_, name, Order());
  };
  const std::size_t before = peers_.size();
  std::erase_if(peers_, [&](const auto& item) {
    return !connected_.contains(item.first) || !is_member(item.first) || !is_member(self_);
  });
  if (peers_.size() < before) question_.reset();
  for (const Term& member : connected_) {
    if (peers_.contains(member) || !is_member(member) || !is_member(self_) || member == self_)
      continue;
    peers_[member];
    send(member, Digest{life_, map_.hash()});
  }
  if (filling_ && !peers_.contains(filling_->from)) {
    filling_.reset();
    pull();
  }
}

void Replica::tick() {
  if (filling_ && !std::exchange(filling_->moved, false)) give_up(Term(filling_->from));
  for (const auto& [member, peer] : peers_) send(member, Digest{life_, map_.hash()});
  pull();
  ask_members();
}

void Replica::remind() {
  for (const Term& member : awaited()) send(member, SayClock{map_.standing(life_)});
}

void Replica::synchronize(const std::vector<Term>& members) {
  for (auto& [member, peer] : peers_) {
    const bool takes_part = std::ranges::binary_search(members, member, precedes);
    if (takes_part) send(member, SayClock{map_.standing(life_)});
    else if (peer.heard && map_.lacks(peer.said)) peer.heard = false;
    if (!takes_part && filling_ && filling_->from == member) filling_.reset();
  }
  pull();
}

Result<bool> Replica::received(const Term& member, const Term& term) {
  const auto peer = peers_.find(member);
  if (peer == peers_.end()) return true;
  auto message = read_message(term);
  Result<bool> taken =
      message
          ? std::visit([&](const auto& body) { return handle(peer->first, peer->second, body); },
                       *message)
          : Result<bool>(Error{message.error()});
  if (taken) return taken;
  return Error{"replicated map, from " + to_text(member, 120) + ": " + taken.error()};
}

Result<bool> Replica::hear(Peer& peer, const Standing& standing) const {
  const auto own = standing.clock.find(life_);
  const std::int64_t written = map_.life(life_).number;
  if (standing.life == life_ || (own != standing.clock.end() && own->second.number > written))
    return Error{"expected at most " + std::to_string(written) + " changes of life " +
                 std::to_string(life_) + ", and another life there"};
  peer.said = standing;
  peer.heard = true;
  return true;
}

Result<bool> Replica::handle(const Term& member, Peer& peer, const Digest& digest) {
  if (peer.heard && digest.life != peer.said.life) {  // a successor, beside a BEAM that stayed
    // `member` may stand in the entry that connected() replaces.
    // NOLINTNEXTLINE(performance-unnecessary-copy-initialization)
    const Term same = member;
    connected(same);
    return handle(same, peers_.at(same), digest);
  }
  if (digest.hash == map_.hash()) {
    const bool first = !peer.heard;
    const auto heard = hear(peer, map_.standing(digest.life));
    // What was said before that member had this one in its ring was not heard there.
    if (heard && first) send(member, Digest{life_, map_.hash()});
    return heard;
  }
  send(member, SayClock{map_.standing(life_)});
  if (!peer.heard) send(member, Digest{life_, map_.hash()});  // it says its own then
  return true;
}

// What it wrote may have come here by another member, and it may wait to hear that.
Result<bool> Replica::handle(const Term& member, Peer& peer, const SayClock& message) {
  const bool first = !peer.heard;
  const auto heard = hear(peer, message.standing);
  if (!heard) return heard;
  say_got(member, peer);
  pull();
  // The digest that follows may be equal by now, and would then get no answer.
  if (first) send(member, Digest{life_, map_.hash()});
  return heard;
}

void Replica::say_clock() {
  for (const auto& [member, peer] : peers_) send(member, SayClock{map_.standing(life_)});
}

void Replica::send(const Term& member, const Message& message) {
  send_changes();
  effects_.push_back(Send{member, to_term(message)});
}

// ---- changes -----------------------------------------------------------------------------------

Result<std::int64_t> Replica::write(const Term& key, const std::optional<Term>& value,
                                    const std::vector<Dot>* replaces) {
  const Versions versions = map_.find(key);
  if (!value && versions.empty()) return std::int64_t{0};
  if (value) {
    const std::size_t size = external_size(key) + external_size(*value);
    if (size > kMaxEntryBytes)
      return Error{"expected an entry of at most " + std::to_string(kMaxEntryBytes) +
                   " bytes, got " + std::to_string(size) + " for " + to_text(key, 120)};
    const std::size_t before =
        versions.empty() ? 0 : external_size(key) + external_size(versions.front().value);
    if (size > before && map_.bytes() + size > kMaxMapBytes)
      return Error{"the replicated map is full: " + std::to_string(map_.bytes()) + " of " +
                   std::to_string(kMaxMapBytes) + " bytes"};
  }
  std::vector<Dot> kills;
  for (const Version& version : versions)
    if (!replaces || std::ranges::count(*replaces, version.dot) > 0) kills.push_back(version.dot);
  commit(key, std::move(kills), value);
  return before_ + map_.life(life_).number;
}

std::int64_t Replica::confirm(const Term& key, const Term& unused) {
  std::vector<Dot> seen;
  for (const Version& version : map_.find(key)) seen.push_back(version.dot);
  commit(unused, std::move(seen), std::nullopt);
  return before_ + map_.life(life_).number;
}

std::int64_t Replica::change_of(const Term& key) const {
  for (const Version& version : map_.find(key))
    if (version.dot.life == life_) return before_ + version.dot.number;
  return 0;
}

void Replica::commit(const Term& key, std::vector<Dot> kills, const std::optional<Term>& value) {
  unsent_.push_back({{life_, map_.life(life_).number + 1}, key, std::move(kills), value});
  work_in(unsent_.back());
}

static std::size_t size_of(const Change& change) {  // nearly
  return 32 + external_size(change.key) + (change.value ? external_size(*change.value) : 0);
}

void Replica::work_in(const Change& change) {
  // A member on another release of OTP must be able to join once such a value has been removed.
  const auto is_unportable = [](const Version& old) {
    return beyond_some_otp(measure(old.value)).has_value();
  };
  if (!change.kills.empty() && std::ranges::any_of(map_.find(change.key), is_unportable)) {
    recent_.clear();
    recent_sizes_.clear();
    recent_bytes_ = 0;
  }
  map_.apply(change);
  recent_.push_back(change);
  recent_sizes_.push_back(size_of(change));
  recent_bytes_ += recent_sizes_.back();
  while (recent_.size() > limits_.recent_changes || recent_bytes_ > limits_.recent_bytes) {
    recent_bytes_ -= recent_sizes_.front();
    recent_sizes_.pop_front();
    recent_.pop_front();
  }
}

Result<bool> Replica::take(const Change& change, Kills kills) {
  if (map_.covers(change.dot)) return true;
  if (map_.life(change.dot.life).number + 1 != change.dot.number && !left_out(Rule::order))
    return false;
  if (kills == Kills::known && !left_out(Rule::kills) &&
      !std::ranges::all_of(change.kills, [&](const Dot& dot) { return map_.covers(dot); }))
    return false;
  if (map_.lives().size() >= kMaxLives && !map_.lives().contains(change.dot.life))
    return Error{"expected at most " + std::to_string(kMaxLives) + " lives, got another"};
  if (map_.bytes() > 2 * kMaxMapBytes)
    return Error{"expected a map of at most " + std::to_string(2 * kMaxMapBytes) + " bytes"};
  if (map_.find(change.key).size() >= kMaxVersions && change.kills.empty())
    return Error{"expected at most " + std::to_string(kMaxVersions) +
                 " values of a key, got another of " + to_text(change.key, 120)};
  work_in(change);
  return true;
}

Result<bool> Replica::handle(const Term& member, Peer& peer, const Changes& message) {
  if (!peer.heard) return true;  // its standing comes, and has them
  bool all = true;
  for (const Change& change : message.changes) {
    if (change.dot.life != peer.said.life)
      return Error{"expected changes of its own life, got " + to_text(to_term(change), 120)};
    Known& known = peer.said.clock[change.dot.life];
    known.number = std::max(known.number, change.dot.number);
    if (is_behind(peer) || left_behind(peer)) continue;
    const auto taken = take(change, Kills::known);
    if (!taken) return taken;
    all = all && *taken;
  }
  if (!all) pull();
  // The writer did not know of a value here: it hears that before its change is confirmed.
  const auto parted = [this](const Change& change) { return map_.find(change.key).size() > 1; };
  if (std::ranges::any_of(message.changes, parted)) send(member, SayClock{map_.standing(life_)});
  say_got(member, peer);
  return true;
}

void Replica::say_got(const Term& member, const Peer& peer) {
  const DottedMap::Life& life = map_.life(peer.said.life);
  if (life.number > 0 && !is_behind(peer) && !left_behind(peer))
    send(member, Got{peer.said.life, life.number, std::min(life.saved, life.number)});
}

Result<bool> Replica::handle(const Term&, Peer& peer, const Got& got) {
  if (got.life != life_) return true;
  Known& known = peer.said.clock[life_];
  known.number = std::max(known.number, got.number);
  peer.saved = std::max(peer.saved, got.saved);
  return true;
}

// ---- effects -----------------------------------------------------------------------------------

replica::Effects Replica::take_effects(Sending sending) {
  replica::Effects effects;
  store_changes(effects);
  if (sending == Sending::now) send_changes();
  std::ranges::move(effects_, std::back_inserter(effects));
  effects_.clear();
  note_what_all_have();
  acknowledge(false, told_, effects);
  acknowledge(true, told_on_disk_, effects);
  return effects;
}

void Replica::note_what_all_have() {
  if (peers_.empty() || peers_.size() + 1 < members_.size()) return;
  std::int64_t least = map_.life(life_).number;
  for (const auto& [member, peer] : peers_) {
    const auto known = peer.said.clock.find(life_);
    least = std::min(least, known == peer.said.clock.end() ? 0 : known->second.number);
  }
  with_all_ = std::max(with_all_, least);
}

// Before whatever else is said, so that nobody asks for what is on its way.
void Replica::send_changes() {
  Changes message;
  std::size_t bytes = 0;
  for (std::size_t i = 0; i < unsent_.size(); ++i) {
    if (!peers_.empty()) bytes += size_of(unsent_[i]);
    message.changes.push_back(std::move(unsent_[i]));
    if (bytes < limits_.part_bytes && i + 1 < unsent_.size()) continue;
    const Term term = to_term(Message(std::move(message)));
    for (const auto& [member, peer] : peers_) effects_.push_back(Send{member, term});
    message = {};
    bytes = 0;
  }
  unsent_.clear();
}

void Replica::set_copies(std::size_t copies, std::vector<Term> among) {
  copies_ = std::max<std::size_t>(1, copies);
  among_ = std::move(among);
}

void Replica::acknowledge(bool on_disk, std::int64_t& told, replica::Effects& effects) const {
  const DottedMap::Life& own = map_.life(life_);
  const auto last_with = [&](const Term& member) -> std::int64_t {
    if (member == self_) return on_disk ? own.saved : own.number;
    const auto found = peers_.find(member);
    if (found == peers_.end()) return 0;
    const Peer& peer = found->second;
    const auto known = peer.said.clock.find(life_);
    const bool counts = known != peer.said.clock.end() && !left_behind(peer);
    return !counts ? 0 : std::min(own.number, on_disk ? peer.saved : known->second.number);
  };
  std::vector<std::int64_t> have = {last_with(self_)}, voters_have;
  if (!among_)
    for (const auto& [member, peer] : peers_) have.push_back(last_with(member));
  else
    for (const Term& member : *among_)
      if (member != self_) have.push_back(last_with(member));
  std::ranges::transform(quorum_.voters, std::back_inserter(voters_have), last_with);
  const std::int64_t up_to =
      std::min(reached_by(on_disk ? disk_copies_.value_or(copies_) : copies_, have),
               reached_by(on_disk ? quorum_.on_disk : quorum_.in_memory, voters_have));
  if (before_ + up_to <= told) return;
  told = before_ + up_to;
  const auto members = std::ranges::count_if(have, [&](auto number) { return number >= up_to; });
  effects.push_back(Acknowledged{told, static_cast<std::size_t>(members), on_disk});
}

std::vector<Term> Replica::awaited() const {
  std::vector<Term> members;
  for (const auto& [member, peer] : peers_) {
    const auto known = peer.said.clock.find(life_);
    if (known == peer.said.clock.end() || known->second.number < map_.life(life_).number)
      members.push_back(member);
  }
  return members;
}

bool Replica::has_all_of(const std::vector<Term>& members) const {
  return std::ranges::all_of(members, [this](const Term& member) {
    const auto found = peers_.find(member);
    if (found == peers_.end()) return member == self_;
    const Peer& peer = found->second;
    return peer.heard && (left_behind(peer) || (!is_behind(peer) && !map_.lacks(peer.said)));
  });
}

bool Replica::is_fetching() const {
  const auto is_heard = [](const auto& item) { return item.second.heard; };
  return filling_ || (!peers_.empty() && std::ranges::none_of(peers_, is_heard));
}

bool Replica::up_to_date() const {
  return !filling_ && std::ranges::all_of(peers_, [this](const auto& item) {
    const Peer& peer = item.second;
    return peer.heard && (left_behind(peer) || (!is_behind(peer) && !map_.lacks(peer.said)));
  });
}

// ---- snapshot transfers ----------------------------------------------------------------------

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
    filling_->snapshot.take(key, versions, map_);
    if (left_out(Rule::at_once) && !part.standing)
      map_.merge(filling_->snapshot.entries(), {}, {&key, 1});
  }
  if (part.standing) return take_fill(member, peer, *part.standing);
  if (part.entries.empty() || filling_->snapshot.bytes() > kMaxFillBytes) {
    const std::size_t bytes = filling_->snapshot.bytes();
    give_up(member);
    return Error{"expected parts of a map of at most " + std::to_string(kMaxFillBytes) +
                 " bytes, got " + (part.entries.empty() ? "an empty one" : std::to_string(bytes))};
  }
  filling_->moved = true;
  send(member, More{part.fill});
  return true;
}

Result<bool> Replica::take_fill(const Term& member, Peer& peer, const Standing& standing) {
  const auto uncovered = filling_->snapshot.uncovered_key(standing);
  if (uncovered && !left_out(Rule::clock_of_end)) {
    give_up(member);
    return Error{"expected a clock that covers each entry, got " + to_text(*uncovered, 120)};
  }
  Snapshot snapshot = std::move(filling_->snapshot);
  filling_.reset();
  if (const auto heard = hear(peer, standing); !heard) return heard;
  const bool behind = is_behind(peer);
  if (behind || !left_behind(peer)) {
    if (behind) {
      start_anew(snapshot, standing);
    } else {
      Snapshot::Difference difference = snapshot.finish(map_);
      map_.merge(snapshot.entries(), standing, difference.open);
      add_all(std::move(difference.added));
    }
    ++fills_;
    say_clock();
  }
  pull();
  return true;
}

void Replica::add_all(std::vector<Snapshot::Added> added) {
  for (const Snapshot::Added& each : added) {
    map_.load(each.key, each.versions);
    note_for_fills(each.key);
  }
  for (const Snapshot::Added& unstored : added_) changed_keys_.insert(unstored.key);
  added_ = std::move(added);
}

void Replica::note_for_fills(const Term& changed_key) {
  if (is_filling()) filling_->snapshot.changed_here(changed_key);
  for (auto& [member, peer] : peers_)
    if (peer.fill && !left_out(Rule::changed_again)) peer.fill->changed.insert(changed_key);
}

// What the others cannot know is written again. That is what this life wrote, and all where they
// never were in one cluster with this member. They may have forgotten this life as well, after
// removing all that they knew of it.
void Replica::start_anew(Snapshot& theirs, const Standing& standing) {
  Snapshot::Difference difference = theirs.finish(map_);
  const bool related = map_.rounds().cluster == standing.rounds.cluster;
  const auto is_news = [&](const Dot& dot) {
    return !related || (!is_fenced_ && dot.life == life_ && dot.number > with_all_);
  };
  std::vector<Term::Pair> again;
  for (const Term& key : difference.open)
    for (const Version& version : map_.find(key)) {
      if (standing.covers(version.dot) || !is_news(version.dot)) continue;
      again.emplace_back(key, version.value);
    }
  new_life();
  told_ = told_on_disk_ = before_;
  map_.replace(theirs.entries(), standing, difference.open);
  add_all(std::move(difference.added));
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

// ---- rounds ----------------------------------------------------------------------------------

// The first of the members asks, when all are connected. What it proposes is as old as a tick, so
// that it is on every disk by now.
void Replica::ask_members() {
  question_.reset();
  const auto last = std::exchange(proposal_, std::nullopt);
  if (members_.size() < 2 || members_.front() != self_) return;
  if (peers_.size() + 1 < members_.size() && !left_out(Rule::all_members)) return;
  for (const auto& [member, peer] : peers_)
    if (!peer.heard || is_behind(peer) || left_behind(peer)) return;
  const Rounds& rounds = map_.rounds();
  if (rounds.marked > rounds.forgotten)
    return ask({rounds.cluster, rounds.marked, members_, {}, {}});
  if (last) ask(*last);
  proposal_ = proposal();
}

std::optional<Ask> Replica::proposal() const {
  Ask ask{map_.rounds().cluster, 0, members_, {}, map_.standing(life_).clock};
  for (const auto& [life, known] : map_.lives()) {
    const bool lives = life == life_ || std::ranges::any_of(peers_, [&](const auto& item) {
                         return item.second.said.life == life;
                       });
    if (known.entries == 0 && !lives) ask.lives.push_back(life);
  }
  if (ask.lives.empty()) return std::nullopt;
  return ask;
}

void Replica::ask(Ask ask) {
  if (!ask.lives.empty()) { ask.round = std::max(map_.rounds().marked, promised_round_) + 1; }
  if (!agrees(ask)) return;
  question_ = Question{ask, {}};
  for (const auto& [member, peer] : peers_) {
    question_->waiting.push_back(member);
    send(member, ask);
  }
}

// A member that agrees has on disk what the asking one knew. So it has no entry of these lives
// either, and never will.
bool Replica::agrees(const Ask& ask) {
  const Rounds& rounds = map_.rounds();
  if (ask.members != members_ && !left_out(Rule::all_members)) return false;
  if (ask.cluster != rounds.cluster) return false;
  if (ask.lives.empty())
    return ask.round == rounds.marked &&
           (rounds_stored_in_ <= persisted_ || left_out(Rule::from_disk));
  if (rounds.marked > rounds.forgotten || ask.round <= std::max(rounds.marked, promised_round_))
    return false;
  for (const auto& [life, known] : ask.clock) {
    const DottedMap::Life& mine = map_.life(life);
    if ((left_out(Rule::from_disk) ? mine.number : mine.saved) < known.number) return false;
  }
  for (const std::int64_t life : ask.lives) {
    const auto known = ask.clock.find(life);
    const DottedMap::Life& mine = map_.life(life);
    if (life == life_ || mine.entries > 0 || known == ask.clock.end() ||
        mine.number != known->second.number)
      return false;
  }
  promised_round_ = ask.round;
  return true;
}

Result<bool> Replica::handle(const Term& member, Peer& peer, const Ask& ask) {
  if (peer.heard && !is_behind(peer) && !left_behind(peer) && agrees(ask))
    send(member, Yes{ask.round});
  return true;
}

// The others learn the outcome from the clock.
Result<bool> Replica::handle(const Term& member, Peer&, const Yes& yes) {
  if (!question_ || question_->ask.round != yes.round) return true;
  std::erase(question_->waiting, member);
  if (!question_->waiting.empty()) return true;
  const Ask ask = std::move(question_->ask);
  question_.reset();
  if (!ask.lives.empty()) {
    std::vector<Dot> over;
    for (const std::int64_t life : ask.lives) over.push_back({life, ask.clock.at(life).number});
    map_.mark(over, {ask.cluster, ask.round, map_.rounds().forgotten});
  }
  if (ask.lives.empty() || left_out(Rule::two_rounds)) map_.forget_marked();
  say_clock();
  return true;
}

}  // namespace supervisorring
