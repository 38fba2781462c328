#include "storage/specs/shared_map.h"

#include <algorithm>
#include <iterator>
#include <ranges>

#include "cluster/member/peer_messages.h"
#include "cluster/member/requests.h"
#include "storage/embedded/limits.h"

namespace supervisorring {

namespace {

// A member that is up has so long to say what it knows, before others go on without it.
constexpr Duration kReadyTimeout = std::chrono::seconds(5);
// When the disk here fails, and no other has had a change for so long, they all fail.
constexpr Duration kNoDiskWorks = std::chrono::seconds(1);

// An intact member answers within a tick, but it may only be starting.
constexpr int kTicksForAnOffer = 3, kTicksUntilRemedy = 10;

}  // namespace

// NOLINTNEXTLINE(cert-msc32-c,cert-msc51-cpp,bugprone-random-generator-seed): start() seeds it
SharedMap::SharedMap(const RingView& ring, const MemberSettings& settings, const Peers& peers,
                     CurrentView& views, const StoreCheck& check, const char* topic,
                     std::string name, std::size_t copies)
    : ring_(ring),
      settings_(settings),
      peers_(peers),
      views_(views),
      check_(check),
      topic_(atom(topic)),
      name_(std::move(name)),
      map_(ring.self(), copies, [this] { return random_(); }),
      copies_(copies) {}

Result<bool> SharedMap::start(const std::vector<replica::Row>& rows, Disk* disk,
                              std::uint64_t seed) {
  disk_ = disk;
  random_.seed(seed);
  const auto is_mark = [](const replica::Row& row) { return row.key.is_atom(kLostRow); };
  is_lost_ = std::ranges::any_of(rows, is_mark);
  std::vector<replica::Row> unmarked;
  if (is_lost_) std::ranges::remove_copy_if(rows, std::back_inserter(unmarked), is_mark);
  auto started = map_.start(is_lost_ ? unmarked : rows);
  if (started) return started;
  disk_ = nullptr;  // what it holds is left as it is
  failure_ = DiskFailure{name_ + " on disk is not used: " + started.error(), {}};
  return started;
}

bool SharedMap::has_spoken(const Term& node) const {
  const PeerInfo* const peer = peers_.find(node);
  return node == ring_.self() || (peer != nullptr && (peer->hello || peer->legacy));
}

bool SharedMap::ready() const {
  if (views_.is_active()) return true;
  return std::ranges::all_of(ring_.up(), [&](const Term& node) { return has_spoken(node); }) &&
         map_.up_to_date() && !awaits_copy();
}

// A member that is cut off stays connected for a minute. Nobody is to wait for it.
void SharedMap::refresh_ring() {
  map_.set_fenced(views_.identity().policy() == PartitionPolicy::quorum &&
                  !views_.has_older_members());
  map_.set_disk_copies(std::max<std::size_t>(sync_disks_, 1));
  if (const View* const view = views_.view()) {
    // A member that has been removed from the ring still hands its children off.
    std::vector<Term> members = view_members(), all;
    std::ranges::set_union(ring_.nodes(), members, std::back_inserter(all), precedes);
    map_.members(std::move(all));
    auto [voters, quorum] = view->write_quorum();
    map_.set_quorum({std::move(voters), quorum, quorum});
    return map_.set_copies(copies_, std::move(members));
  }
  map_.members(ring_.nodes());
  std::vector<Term> up = ring_.up();
  std::erase_if(up, [&](const Term& node) {  // those without this map
    return node != ring_.self() && has_spoken(node) && !map_.is_connected(node);
  });
  map_.set_quorum({});
  map_.set_copies(copies_, std::move(up));
}

std::vector<Term> SharedMap::view_members() const {
  return views_.view()->members | std::views::transform(&View::Member::node) |
         std::ranges::to<std::vector>();
}

void SharedMap::synchronize(ProcessContext& context) {
  if (settings_.has_database) return;
  has_had_view_ = true;
  refresh_ring();
  map_.synchronize(view_members());
  perform(context);
}

bool SharedMap::has_caught_up() const {
  return settings_.has_database || map_.has_all_of(view_members());
}

void SharedMap::fence(ProcessContext& context) {
  answer(context, waiting_.empty() ? 0 : waiting_.back().change, StoreError::not_replicated);
}

void SharedMap::when_ready(ProcessContext& context, Then then) {
  if (not_ready_.empty() && ready()) return then(context);
  if (not_ready_.empty()) waiting_since_ = context.time().now;
  not_ready_.push_back(std::move(then));
}

bool SharedMap::change(ProcessContext& context, const Term& key, const std::optional<Term>& value,
                       Answer then, const std::vector<replica::Dot>* replaces) {
  if (value && failure_ && !unsaved_.empty() &&
      context.time().now - unsaved_.front().since > kNoDiskWorks) {
    then(context, StoreResult::permanent("too few members can write: " + failure_->why));
    return true;
  }
  refresh_ring();
  const auto change = map_.write(key, value, replaces);
  if (change && *change == 0) return false;
  if (change && needs_disk(key)) last_for_disk_ = *change;
  if (change) await(context, *change, std::move(then));
  else then(context, StoreResult::permanent(change.error()));
  return true;
}

void SharedMap::confirm(ProcessContext& context, const Term& key, const Term& unused, Answer then) {
  refresh_ring();
  await(context, map_.confirm(key, unused), std::move(then));
}

void SharedMap::await(ProcessContext& context, std::int64_t change, Answer then) {
  const Instant now = context.time().now;
  waiting_.push_back({change, now + kSharedChangeTimeout, std::move(then)});
  unsaved_.push_back({change, now});
  // While an earlier change is under way, this one goes out when that is confirmed.
  perform(context, in_memory_ < change - 1 ? replica::Sending::later : replica::Sending::now);
}

std::int64_t SharedMap::may_acknowledge(Instant now) const {
  const bool disks_lag =
      !unsaved_.empty() && now - unsaved_.front().since >= store::kMaxUnsyncedTime;
  const bool awaits_disks = sync_disks_ > 0 || disks_lag || on_disk_ < last_for_disk_;
  return awaits_disks ? std::min(in_memory_, on_disk_) : in_memory_;
}

void SharedMap::check_disk(Instant now) {
  if (disk_ == nullptr) return;
  std::string why = disk_->failure();
  if (why.empty()) failure_.reset();
  else failure_ = DiskFailure{std::move(why), failure_ ? failure_->since : now};
}

void SharedMap::flush() {
  if (disk_ != nullptr) disk_->flush();
}

void SharedMap::answer(ProcessContext& context, std::int64_t up_to, const StoreResult& result) {
  while (!waiting_.empty() && waiting_.front().change <= up_to) {
    const auto then = std::move(waiting_.front().then);
    waiting_.pop_front();
    then(context, result);
  }
}

// ---- effects --------------------------------------------------------------------------------

void SharedMap::perform(ProcessContext& context, replica::Sending sending) {
  for (auto effects = map_.take_effects(sending); !effects.empty();
       effects = map_.take_effects(sending))
    for (replica::Effect& effect : effects) perform_one(context, effect);
  while (!unsaved_.empty() && unsaved_.front().change <= on_disk_) unsaved_.pop_front();
  acknowledged_ = std::max(acknowledged_, may_acknowledge(context.time().now));
  if (views_.identity().policy() != PartitionPolicy::quorum || views_.has_older_members() ||
      views_.is_active())
    answer(context, acknowledged_, StoreResult::ok());
  settled(context);
  if (not_ready_.empty() || !ready()) return;
  for (const auto& then : std::exchange(not_ready_, {})) then(context);
}

void SharedMap::perform_one(ProcessContext& context, replica::Effect& effect) {
  if (auto* store = std::get_if<replica::Store>(&effect)) {
    if (disk_ == nullptr) return map_.persisted(store->number);
    timer_.begin(context.time().now);
    disk_->write(given_ = store->number, std::move(store->rows));
    check_disk(context.time().now);
  } else if (const auto* send = std::get_if<replica::Send>(&effect)) {
    const Term body = tuple(topic_, send->message);
    context.send(tuple(kPeerName, send->member),
                 encode_peer_message({context.self(), PeerOther{body}}));
  } else if (const auto* changes = std::get_if<replica::Changed>(&effect)) {
    for (const Term& key : changes->keys) changed(context, key);
  } else if (const auto* known = std::get_if<replica::Acknowledged>(&effect)) {
    (known->on_disk ? on_disk_ : in_memory_) = known->up_to;
  } else {
    context.log(LogLevel::info, name_ + " is taken from the other members");
    unsaved_.clear();
    answer(context, INT64_MAX, StoreError::not_replicated);
  }
}

// ---- from the peer process and the disk -----------------------------------------------------

Result<bool> SharedMap::on_hello(ProcessContext& context, const Term& node, const Term& entries) {
  refresh_peer(context, node);
  note_loss(context, node, entries);
  return true;
}

void SharedMap::refresh_peer(ProcessContext& context, const Term& node) {
  // The maps of a member with a database are empty, and nothing is to be stored there.
  const bool shares = !settings_.has_database && check_.other_store(node).empty();
  if (views_.kinship_of(node) == Kinship::foreign) map_.disconnected(node);
  else if (shares && !map_.is_connected(node)) map_.connected(node);
  refresh_ring();
  perform(context);
}

void SharedMap::gone(ProcessContext& context, const Term& node) {
  lost_peers_.erase(node);
  intact_peers_.erase(node);
  map_.disconnected(node);
  refresh_ring();
  perform(context);
}

std::optional<Result<bool>> SharedMap::handle(ProcessContext& context, const Term& node,
                                              const Term& body) {
  if (!body.is_tuple(2) || body[0] != topic_) return std::nullopt;
  if (views_.kinship_of(node) == Kinship::foreign) return Result<bool>(true);
  Result<bool> taken = true;
  if (body[1].is_atom("intact")) intact_peers_.insert(node);
  else taken = map_.received(node, body[1]);
  perform(context);
  accept_copy(context);
  return taken;
}

void SharedMap::persisted(ProcessContext& context, std::int64_t number) {
  check_disk(context.time().now);
  timer_.end(context.time().now);
  if (number < given_) timer_.begin(context.time().now);
  map_.persisted(written_ = number);
  perform(context);
  views_.check_replicas(context);
}

void SharedMap::ring_changed(ProcessContext& context) {
  refresh_ring();
  perform(context);
}

void SharedMap::tick(ProcessContext& context) {
  const Instant now = context.time().now;
  check_disk(now);
  refresh_ring();
  if (!next_tick_ || *next_tick_ <= now) {
    next_tick_ = now + replica::kTick;
    map_.tick();
  }
  if (!waiting_.empty()) map_.remind();
  perform(context);
  check_losses(context);
  if (!waiting_.empty() && waiting_.front().until <= now) {
    context.log(LogLevel::warning, "a change to " + name_ +
                                       " has timed out while it waited for these members: " +
                                       to_text(Term::list(map_.awaited()), 500));
    const auto in_time =
        std::ranges::find_if(waiting_, [now](const Waiting& each) { return each.until > now; });
    answer(context, std::prev(in_time)->change, StoreError::not_replicated);
  }
  if (!not_ready_.empty() && now - waiting_since_ > kReadyTimeout)
    for (const auto& then : std::exchange(not_ready_, {})) then(context);
}

// ---- a lost file -----------------------------------------------------------------------------

// A lost map must not pass for an empty one.
//
// A member's map is in one of three states:
//   lost    Its file was corrupt. It says so in its hello, and a row keeps that across restarts.
//   new     The member has never had a view or an entry, so it knows nothing of the ring's map.
//   intact  Any other map. Its member tells that to those whose maps are lost.
// Invariant: a lost map becomes intact only when it has all that an intact one has.

bool SharedMap::is_new() const {
  return !has_had_view_ && map_.entries().empty() && !views_.has_older_members();
}

bool SharedMap::awaits_copy() const {
  const auto is_member = [this](const Term& node) {
    return ring_.is_up(node) && map_.is_connected(node);
  };
  return is_lost_ || (std::ranges::any_of(lost_peers_, is_member) && is_new());
}

bool SharedMap::lacks_source() const {
  return ticks_without_source_ >= kTicksForAnOffer && awaits_copy();
}

std::optional<Term::Pair> SharedMap::entry() const {
  return is_lost_ ? std::optional(Term::Pair{topic_, atom("lost")}) : std::nullopt;
}

void SharedMap::note_loss(ProcessContext& context, const Term& node, const Term& entries) {
  if (entries.find(topic_) != nullptr) {
    lost_peers_.insert(node);
    intact_peers_.erase(node);
    return offer_copy(context, node);
  }
  lost_peers_.erase(node);
}

// The clock comes first, since the member may know only one from before this map was copied.
void SharedMap::offer_copy(ProcessContext& context, const Term& node) {
  if (is_lost_ || is_new() || !map_.is_connected(node)) return;
  const replica::Message clock = replica::SayClock{map_.map().standing(map_.life())};
  for (const Term& message : {to_term(clock), atom("intact")}) {
    replica::Effect send = replica::Send{node, message};
    perform_one(context, send);
  }
}

// The disk writes in order, so the mark is not removed before the copy is stored.
void SharedMap::accept_copy(ProcessContext& context) {
  const auto is_copied = [this](const Term& node) {
    return is_source_(node) && map_.has_all_of({node});
  };
  if (!is_lost_ || std::ranges::none_of(intact_peers_, is_copied)) return;
  is_lost_ = false;
  if (disk_ != nullptr) disk_->write(given_, {{atom(kLostRow), std::nullopt}});
  context.log(LogLevel::warning, name_ + " was damaged here, and is repaired");
  context.send(kPeerName, atom("$announce"));
}

void SharedMap::check_losses(ProcessContext& context) {
  for (const Term& node : lost_peers_) offer_copy(context, node);
  const bool waits = awaits_copy() && !is_copying();
  ticks_without_source_ = waits ? ticks_without_source_ + 1 : 0;
  if (ticks_without_source_ == kTicksUntilRemedy) context.log(LogLevel::error, kNoListRemedy);
  if (waits) views_.check_replicas(context);
}

}  // namespace supervisorring
