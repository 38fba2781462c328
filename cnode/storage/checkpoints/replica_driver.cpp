#include "storage/checkpoints/replica_driver.h"

#include <random>

#include "cluster/member/peer_messages.h"
#include "cluster/member/requests.h"
#include "storage/interface/keys.h"
#include "supervisorring/exit_status.h"

namespace supervisorring {

namespace {

const Term kRecordsTopic = atom("records");
const Term kStoreTimer = atom("$store_timer");
// The others may only be starting.
constexpr int kTicksUntilComplaint = 10;
// By then the requests that wait for this member's copy have failed.
constexpr int kTicksUntilFarBehind = kStoreTimeout / store::kTick;

std::string no_good_copy(const store::Key& key) {
  return describe_key(key) +
         " is damaged, and no member that is up has a good copy. Start one that has, or use "
         "ringnode restore --overwrite FILE SUPERVISOR ID, or delete the child";
}

store::Member member_of(const Term& node) { return store::Member(node.atom_name()); }

bool has_spoken(const PeerInfo* peer) { return peer != nullptr && (peer->hello || peer->legacy); }

}  // namespace

void ReplicaDriver::start(const EmbeddedOptions& options, std::uint64_t seed) {
  options_ = options;
  const store::Writer writer{static_cast<std::int64_t>(std::mt19937_64(seed)() >> 5) | 1};
  replica_ = std::make_unique<store::Replica>(member_of(ring_.self()), writer,
                                              has_disk() ? *options.disk : memory_, options.limits);
}

// ---- requests --------------------------------------------------------------------------------

Result<store::Dot> ReplicaDriver::write(ProcessContext& context, store::Write write) {
  if (!views_.view()) refresh_members();
  const store::Dot dot = replica_->next_dot();
  const auto written = replica_->write(std::move(write), context.time().now);
  step_soon(context);
  return written ? Result<store::Dot>(dot) : Error{written.error()};
}

Result<store::Dot> ReplicaDriver::write_for_holder(ProcessContext& context, store::Write change) {
  const store::Key key = change.key;
  auto dot = write(context, std::move(change));
  if (dot) listener_->changed(key);
  return dot;
}

void ReplicaDriver::await(ProcessContext& context, store::Sequence write, Answer then) {
  if (write <= replica_->outbox().committed() && may_acknowledge())
    return then(context, StoreResult::ok());
  waiting_.emplace_hint(waiting_.end(), write,
                        Waiting{context.time().now + kStoreTimeout, std::move(then)});
}

store::Round ReplicaDriver::barrier(ProcessContext& context) {
  step_soon(context);
  return replica_->barrier(context.time().now);
}

void ReplicaDriver::after_barrier(ProcessContext& context, Answer then) {
  reading_.emplace(may_lag() ? barrier(context) : 0,
                   Waiting{context.time().now + kStoreTimeout, std::move(then)});
  step_soon(context);
}

void ReplicaDriver::in_turn(ProcessContext& context, Condition is_due, ProcessWork work) {
  turns_.push_back({std::move(is_due), std::move(work)});
  step_soon(context);
}

std::deque<ReplicaDriver::Turn>::iterator ReplicaDriver::next_turn(Instant now) {
  return std::ranges::find_if(turns_,
                              [&](const Turn& turn) { return turn.is_due(*replica_, now); });
}

void ReplicaDriver::erase_all(ProcessContext& context, ProcessWork then) {
  erased_ = std::move(then);
  step_soon(context);
}

void ReplicaDriver::repair(ProcessContext& context, const store::Key& key, Answer then) {
  if (!replica_->repair(key, context.time().now))
    return then(context, StoreResult::permanent(no_good_copy(key)));
  repairing_.emplace(key, std::move(then));
  step_soon(context);
}

void ReplicaDriver::hold_answers(ProcessContext& context, bool holds) {
  if (std::exchange(holds_answers_, holds) && !holds) step_soon(context);
}

void ReplicaDriver::announce_writes(ProcessContext& context) {
  send(context, replica_->announce_writes());
}

void ReplicaDriver::pause_disk(ProcessContext& context, bool is_paused) {
  if (std::exchange(is_disk_paused_, is_paused) != is_paused) step_soon(context);
}

// ---- inputs ----------------------------------------------------------------------------------

std::optional<Term::Pair> ReplicaDriver::entry() const {
  if (settings_.has_database) return std::nullopt;
  const Term writer = integer(static_cast<std::int64_t>(replica_->next_dot().writer));
  return Term::Pair{kRecordsTopic, writer};
}

Result<bool> ReplicaDriver::on_hello(ProcessContext& context, const Term& node,
                                     const Term& entries) {
  if (settings_.has_database) return true;
  const Term* const writer = entries.find(kRecordsTopic);
  if (writer == nullptr) {
    gone(context, node);
    return true;
  }
  Connected& known = connected_[node];
  if (std::exchange(known.writer, *writer) != *writer) drop_peer(node, known);
  ring_changed(context);
  return true;
}

void ReplicaDriver::gone(ProcessContext& context, const Term& node) {
  if (auto known = connected_.extract(node)) drop_peer(node, known.mapped());
  ring_changed(context);
}

void ReplicaDriver::ring_changed(ProcessContext& context) {
  if (settings_.has_database) return;
  refresh_members();
  step(context);
}

std::optional<Result<bool>> ReplicaDriver::handle(ProcessContext& context, const Term& node,
                                                  const Term& body) {
  if (!body.is_tuple(2) || body[0] != kRecordsTopic) return std::nullopt;
  step_soon(context);
  auto message = store::decode_message(body[1].is_binary() ? body[1].bytes() : "");
  if (!message) return Result<bool>(Error{"from " + to_text(node, 120) + ": " + message.error()});
  replica_->received(member_of(node), std::move(*message), context.time().now);
  return Result<bool>(true);
}

void ReplicaDriver::written(ProcessContext& context, const std::optional<store::DiskError>& error) {
  const auto& before = replica_->disk().failure();
  if (error && (!before || before->error.text != error->text))
    context.log(LogLevel::warning, error->text + "; trying again");
  if (!error && before)
    context.log(LogLevel::warning, "saved states can be written to the disk again");
  replica_->written(error, context.time().now);
  step_soon(context);
}

void ReplicaDriver::fence(ProcessContext& context) {
  answer(context, replica_->outbox().last(), StoreError::not_replicated);
}

bool ReplicaDriver::handle_timer(ProcessContext& context, const Term& message) {
  if (message != kStoreTimer) return false;
  timer_at_.reset();
  if (const auto turn = next_turn(context.time().now); turn != turns_.end()) {
    const ProcessWork work = std::move(turn->work);
    turns_.erase(turn);
    work(context);
  }
  step_soon(context);
  return true;
}

void ReplicaDriver::tick(ProcessContext& context) {
  if (settings_.has_database) return;
  const Instant now = context.time().now;
  replica_->tick(now, store::Replica::Serves{may_acknowledge()});
  ring_changed(context);
  check_damage(context);
  ticks_behind_ = progress() ? std::min(ticks_behind_ + 1, kTicksUntilFarBehind) : 0;
  listener_->swept(context);
  std::optional<store::Sequence> late;
  for (const auto& [write, waiting] : waiting_)
    if (waiting.until <= now) late = write;
  if (!late) return;
  std::vector<Term> awaited;
  for (const store::Member& member : replica_->outbox().awaited()) awaited.push_back(atom(member));
  context.log(LogLevel::warning, "a save has timed out while it waited for these members: " +
                                     to_text(Term::list(std::move(awaited)), 500));
  answer(context, *late, StoreError::not_replicated);
}

// A corrupt file is given up only when another member has all that was in it.
void ReplicaDriver::check_damage(ProcessContext& context) {
  ticks_without_source_ = lacks_source() && !erased_ ? ticks_without_source_ + 1 : 0;
  if (ticks_without_source_ == kTicksUntilComplaint)
    context.log(LogLevel::error, set_aside_.note() + kNoSourceRemedy);
  if (!has_disk() || !corruption_.check(context, *replica_, *options_.disk)) return;
  const auto can_be_relied_on = [this](const Term& node) {
    const store::Peer* const peer = replica_->peers().heard(node.atom_name());
    return peer != nullptr && corruption_.has_heard_of_doubt(*peer);
  };
  const Successors others = successors(context, corruption_.clock(), Kept::on_disk);
  if (std::ranges::none_of(others.with_data, can_be_relied_on)) return;
  options_.disk->condemn();
  context.halt(to_int(ExitStatus::data_dir),
               "states.db is corrupt: the next start copies it from the other members");
}

// ---- effects ---------------------------------------------------------------------------------

// The inputs that are already queued share this step, and so their messages.
void ReplicaDriver::step_soon(ProcessContext& context) {
  if (!peer_box_.is_open() || std::exchange(step_is_due_, true)) return;
  context.run_in(peer_box_.pid(), [this](ProcessContext& own) {
    step_is_due_ = false;
    if (erased_) go_on_erasing(own);
    step(own);
    views_.check_replicas(own);
  });
}

void ReplicaDriver::step(ProcessContext& context) {
  if (const View* const view = views_.view(); view && view->voters.exist() && views_.is_active())
    replica_->activated(first_epoch(view->number));
  replica_->pause_disk(is_disk_paused_);
  const store::Effects effects = replica_->step(context.time().now);
  send(context, effects.sends);
  for (const store::Key& key : effects.changed) listener_->changed(key);
  for (const store::RepairEnded& ended : effects.repairs) conclude(context, ended);
  if (may_acknowledge()) answer(context, replica_->outbox().committed(), StoreResult::ok());
  listener_->stepped(context);
  answer_readers(context);
  set_timer(context);
}

void ReplicaDriver::answer_readers(ProcessContext& context) {
  while (!reading_.empty()) {
    const auto& [round, first] = *reading_.begin();
    const bool may_read = views_.is_active() && round <= replica_->outbox().passed();
    if (!may_read && context.time().now < first.until) return;
    reading_.extract(reading_.begin())
        .mapped()
        .then(context, may_read ? StoreResult::ok() : StoreError::no_quorum);
  }
}

void ReplicaDriver::go_on_erasing(ProcessContext& context) {
  if (!replica_->erase_some()) return;
  fence(context);
  group_ = {};
  start(options_, context.random());
  std::exchange(erased_, nullptr)(context);
}

void ReplicaDriver::send(ProcessContext& context, const std::vector<store::Send>& sends) {
  std::map<const store::Message*, Term> encoded;
  for (const auto& [member, message] : sends) {
    Term& body = encoded[message.get()];
    if (body.is_nil()) {
      const auto bytes = std::make_shared<const std::string>(encode(*message));
      body = tuple(kRecordsTopic, Term::binary_view(*bytes, bytes));
    }
    context.send_noconnect(tuple(kPeerName, atom(member)), peer_message(peer_box_.pid(), body));
  }
}

bool ReplicaDriver::may_acknowledge() const {
  if (holds_answers_) return false;
  return views_.identity().policy() != PartitionPolicy::quorum || views_.is_active();
}

void ReplicaDriver::answer(ProcessContext& context, store::Sequence up_to,
                           const StoreResult& result) {
  while (!waiting_.empty() && waiting_.begin()->first <= up_to)
    waiting_.extract(waiting_.begin()).mapped().then(context, result);
}

void ReplicaDriver::conclude(ProcessContext& context, const store::RepairEnded& ended) {
  if (ended.is_news && ended.is_good)
    context.log(LogLevel::warning, describe_key(ended.key) + " was damaged here, and is repaired");
  else if (ended.is_news) context.log(LogLevel::error, no_good_copy(ended.key));
  for (std::size_t left = repairing_.count(ended.key); left > 0; --left)
    repairing_.extract(repairing_.lower_bound(ended.key))
        .mapped()(context, ended.is_good ? StoreResult::ok()
                                         : StoreResult::permanent(no_good_copy(ended.key)));
}

void ReplicaDriver::set_timer(ProcessContext& context) {
  const Instant soon = context.time().now + std::chrono::milliseconds(1);
  const bool has_work = erased_ || next_turn(context.time().now) != turns_.end();
  const auto at = has_work ? soon : replica_->next_timeout();
  if (!at || (timer_at_ && *timer_at_ <= std::max(*at, soon))) return;
  if (timer_at_) context.cancel_timer(timer_);
  timer_at_ = std::max(*at, soon);
  timer_ = context.send_after(*timer_at_ - context.time().now, kPeerName, kStoreTimer);
}

// ---- members ---------------------------------------------------------------------------------

void ReplicaDriver::drop_peer(const Term& node, Connected& known) {
  known.is_peer = false;
  replica_->disconnected(member_of(node));
}

// A member that has been removed from the ring still hands its children and its data over.
void ReplicaDriver::refresh_members() {
  const View* const view = views_.view();
  const auto belongs = [&](const Term& node) {
    return ring_.is_member(node) || (view && view->find(node));
  };
  for (auto& [node, known] : connected_) {
    if (known.is_peer || !belongs(node) || !(belongs(ring_.self()) || ring_.leaving()) ||
        !check_.other_store(node).empty() || views_.kinship_of(node) != Kinship::same)
      continue;
    known.is_peer = true;
    replica_->connected(member_of(node));
  }
  for (auto& [node, known] : connected_) {
    const PeerInfo* const peer = peers_.find(node);
    const bool hands_over = peer && peer->leaving && replica_->catch_up().is_fetching();
    if (known.is_peer &&
        ((!belongs(node) && !hands_over) || views_.kinship_of(node) == Kinship::foreign))
      drop_peer(node, known);
  }
  if (store::Group group = wanted_group(); group != group_) replica_->set_group(group_ = group);
}

store::Group ReplicaDriver::wanted_group() const {
  const Term& self = ring_.self();
  const auto is_connected = [&](const Term& node) {
    const auto known = connected_.find(node);
    return node == self || (known != connected_.end() && known->second.is_peer);
  };
  const View* const view = views_.view();
  const store::ViewId id{view ? static_cast<std::int64_t>(view->number) : 0};
  const bool is_known = view && id == group_.view;
  store::Group group =
      is_known ? group_ : store::Group{.view = id, .sync_disks = options_.sync_disks};
  group.has_absentees = !std::ranges::all_of(ring_.nodes(), is_connected);
  if (is_known) return group;
  if (!view) {
    for (const Term& node : ring_.up())
      if (node != self && (is_connected(node) || !has_spoken(peers_.find(node))))
        group.others.push_back(member_of(node));
    return group;
  }
  const NodeSet members = view->nodes();
  for (const Term& node : members)
    if (node != self) group.others.push_back(member_of(node));
  if (!view->voters.exist()) return group;

  const WriteQuorum quorum = view->write_quorum();
  std::ranges::transform(quorum.voters, std::back_inserter(group.present_voters), member_of);
  group.voter_disks = quorum.size;
  if (members.size() < 3) return group;
  // Half of the voters can be a quorum by the tie-break, but no barrier would pass among them.
  if (!view->voters.has_strict_majority(members)) return group;
  for (const NodeSet* const set : {&view->voters.current, &view->voters.previous})
    if (!set->empty())
      std::ranges::transform(*set, std::back_inserter(group.voters.emplace_back()), member_of);
  return group;
}

// ---- who has the data ------------------------------------------------------------------------

// A new member must not found an empty store beside one that has a part of the real one.
bool ReplicaDriver::lacks_source() const {
  const store::CopyState copy_state = replica_->header().copy_state;
  if (copy_state != store::CopyState::empty)
    return copy_state == store::CopyState::partial && !replica_->catch_up().is_fetching();
  const auto any_is = [this](store::CopyState wanted) {
    return std::ranges::any_of(replica_->peers().all, [wanted](const auto& each) {
      return each.second.status && each.second.status->copy_state == wanted;
    });
  };
  return any_is(store::CopyState::partial) && !any_is(store::CopyState::whole);
}

std::optional<store::CopyProgress> ReplicaDriver::progress() const {
  const auto progress = replica_->catch_up().progress();
  return progress || !lacks_source() ? progress : store::CopyProgress{};
}

bool ReplicaDriver::is_far_behind() const {
  return ticks_behind_ == kTicksUntilFarBehind && progress();
}

void ReplicaDriver::note_set_aside(SetAside file) {
  set_aside_ = std::move(file);
  replica_->require(set_aside_.writes);
}

bool ReplicaDriver::has_writes_set_aside(const Term& node) const {
  if (set_aside_.writes.epoch == Epoch::none) return true;
  const store::Peer* const peer = replica_->peers().heard(node.atom_name());
  return peer != nullptr && set_aside_.writes.are_in(*peer->status);
}

bool ReplicaDriver::is_learner() const {
  return progress() || std::ranges::any_of(connected_, [this](const auto& each) {
           const auto& [node, known] = each;
           const bool is_heard = replica_->peers().heard(node.atom_name()) != nullptr;
           const PeerInfo* const peer = peers_.find(node);
           return known.is_peer && !replica_->has_copied_from(node.atom_name()) &&
                  (ring_.is_up(node) || (is_heard && peer && peer->leaving));
         });
}

bool ReplicaDriver::has_heard_all() const {
  return std::ranges::all_of(ring_.up(), [this](const Term& node) {
    return node == ring_.self() || has_spoken(peers_.find(node));
  });
}

bool ReplicaDriver::has_all_of_group() const {
  return replica_->header().copy_state != store::CopyState::partial &&
         std::ranges::all_of(group_.others, [this](const store::Member& member) {
           return replica_->has_all_of(member);
         });
}

ReplicaDriver::Successors ReplicaDriver::successors(ProcessContext& context,
                                                    const store::Clock& clock, Kept kept) {
  Successors successors;
  for (const auto& [node, known] : connected_) {
    const PeerInfo* const info = peers_.find(node);
    if (!known.is_peer || !ring_.is_up(node) || !info || info->leaving) continue;
    const store::Peer* const peer = replica_->peers().heard(node.atom_name());
    if (peer && kept == Kept::on_disk && peer->status->disk == store::DiskState::failing) continue;
    const bool has_data =
        peer ? (kept == Kept::on_disk ? peer->status->synced : peer->clock).covers(clock)
             : clock.empty();
    (has_data ? successors.with_data : successors.without_data).insert(node);
    if (!has_data) replica_->ask_for_status(member_of(node));
  }
  step_soon(context);
  return successors;
}

}  // namespace supervisorring
